import { useState } from 'preact/hooks';
import { OUTPUT, orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceRow } from '../../../model/types.ts';
import { queryString } from '../../api.ts';
import { MetricChart, type SpikeDeletion, WithNotes } from '../../chart/index.ts';
import { Card, Empty } from '../../components/index.ts';
import { nowMs } from '../../live.ts';
import { setParams, useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { useSite } from '../../site.ts';
import { AlarmButton, AlarmLimits } from '../alerts/device-alarms.tsx';
import { DownloadButton } from '../explore/download.tsx';
import { DeleteDataDialog } from '../explore/edit-history.tsx';
import { PinButton } from '../explore/pin-button.tsx';
import { RangeBar } from '../explore/range-picker.tsx';
import { firstRange, rangeParams, viewOf } from '../explore/view.ts';
import { RecordButton } from '../records/record.tsx';
import { RowValue, unitOf } from './row-parts.tsx';

const CHARTS_AT_FIRST = 8;
const COUNTER_DAYS = { spanMs: 14 * 86_400_000 };

interface Props extends Pick<DeviceRow, 'values' | 'roles' | 'units' | 'labels' | 'states'> {
  name: string;
  row: DeviceRow | undefined;
  kinds: Record<string, string>;
  isDiagnostics: boolean;
}

/** The value and a chart of each of a device's readings, or else of its diagnostics. The range is in the URL, as in Explore. */
export function HistoryCard({ name, row, kinds, isDiagnostics, ...current }: Props) {
  const { values, units, labels, states } = current;
  const { searchParams } = useUrl();
  const [isAll, setIsAll] = useState(false);
  const [spike, setSpike] = useState<SpikeDeletion>();
  const site = useSite();
  const isOperator = useIsOperator();
  const view = viewOf(
    searchParams,
    firstRange(row === undefined ? [] : [{ ...row, importedUntilMs: undefined }], nowMs()),
  );
  const endMs = row?.importedUntilMs;
  const ending = (range: typeof view.range) =>
    endMs !== undefined && 'spanMs' in range ? { fromMs: Math.max(0, endMs - range.spanMs), toMs: endMs + 1 } : range;
  // Until a range is chosen, a counter shows days, whatever suits the other metrics.
  const showsDays = (kind: string): boolean => kind === 'counter' && !view.isChosen;
  const rangeOf = (kind: string) => ending(showsDays(kind) ? COUNTER_DAYS : view.range);
  const all = orderMetrics(current);
  const metrics = all.filter(({ isDiagnostic }) => isDiagnostic === isDiagnostics);
  const first = metrics.filter(({ kind }, at) => at < CHARTS_AT_FIRST || kind === 'counter');
  if (metrics.length === 0)
    return (
      <Card>
        <Empty
          title={
            all.length === 0
              ? 'No readings yet.'
              : isDiagnostics
                ? 'This device reports no diagnostics.'
                : 'This device reports only diagnostics.'
          }
        />
      </Card>
    );
  const timeOf = (metric: string): number | undefined =>
    row?.values[metric] === undefined || row.older?.includes(metric)
      ? undefined
      : (row.tsMs ?? row.lastSeenMs ?? undefined);
  // A plug reports its relay apart from its measurements, and that state holds until it is switched.
  const isOlder = (metric: string) =>
    row?.older?.includes(metric) && !(OUTPUT.test(metric) && typeof row.values[metric] === 'boolean');
  const range = ending(view.range);
  const shownRange = 'spanMs' in range ? { range: view.preset } : rangeParams(range.fromMs, range.toMs + 1_000);
  const explore = `/explore${queryString({ site, device: name, metric: metrics[0]?.metric, ...shownRange })}`;
  return (
    <Card id="history">
      <h2 class="visually-hidden">Values and charts</h2>
      <div class="values">
        {(isAll ? metrics : first).map(({ metric }) => (
          <span key={metric}>
            <RowValue row={current} metric={metric} />
            {isOlder(metric) && <span class="hint"> (from an earlier reading)</span>}
          </span>
        ))}
      </div>
      <RangeBar
        view={{ ...view, range, preset: metrics.some(({ kind }) => showsDays(kind)) ? undefined : view.preset }}
      >
        {row && <RecordButton row={row} />}
        <a class="quiet" href={explore}>
          Open in Explore
        </a>
      </RangeBar>
      <div class="card-body">
        <WithNotes devices={[[name, name]]} range={range}>
          <div class="columns">
            {(isAll ? metrics : first).map(({ metric, kind }) => (
              <MetricChart
                key={`${metric} ${unitOf(kinds, metric)}`}
                device={name}
                metric={metric}
                kind={kind}
                range={rangeOf(kind)}
                period={showsDays(kind) ? 'these 14 days' : undefined}
                isCompared={view.isCompared}
                unit={unitOf(units, metric)}
                label={unitOf(labels, metric)}
                states={unitOf(states, metric)}
                value={values[metric]}
                atMs={timeOf(metric)}
                onZoom={(fromMs, toMs) => setParams(rangeParams(fromMs, toMs))}
                onSpike={isOperator ? setSpike : undefined}
                limits={row && kind !== 'gauge' && <AlarmLimits row={row} metric={metric} isOnly />}
                actions={
                  <>
                    {kind !== 'counter' && <AlarmButton device={name} metric={metric} />}
                    <PinButton item={{ kind: kind === 'counter' ? 'bars' : 'chart', device: name, metric }} />
                    <DownloadButton
                      view={{ devices: [name], metrics: [metric], range: rangeOf(kind) }}
                      known={new Map(row && [[name, row]])}
                      cost={kind === 'counter'}
                    />
                  </>
                }
              />
            ))}
          </div>
        </WithNotes>
        {metrics.length > first.length && (
          <div class="actions">
            <button type="button" class="quiet" onClick={() => setIsAll(!isAll)}>
              {isAll ? 'Show fewer charts' : `Show all ${metrics.length} charts`}
            </button>
          </div>
        )}
      </div>
      {spike && <DeleteDataDialog name={name} initial={spike} onClose={() => setSpike(undefined)} />}
    </Card>
  );
}
