import { useMemo, useState } from 'preact/hooks';
import { orderMetrics } from '../../../model/metric-order.ts';
import type { DeviceList, DeviceRow } from '../../../model/types.ts';
import { queryString } from '../../api.ts';
import { Bands, MetricChart, type SpikeDeletion, WithNotes } from '../../chart/index.ts';
import { Card, Empty, ErrorMessage, Page } from '../../components/index.ts';
import { statesIn } from '../../components/pickers.tsx';
import { shown } from '../../format.ts';
import { useApi } from '../../hooks.ts';
import { nowMs } from '../../live.ts';
import { setParams, useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { useSite } from '../../site.ts';
import { unitIn } from '../../units.ts';
import { AlarmButton } from '../alerts/device-alarms.tsx';
import { DownloadCard } from './download.tsx';
import { DeleteDataDialog } from './edit-history.tsx';
import { DevicePicker, MetricPicker } from './pickers.tsx';
import { RangeBar } from './range-picker.tsx';
import { Totals } from './totals.tsx';
import { firstRange, rangeParams, type View, viewOf } from './view.ts';

const REFRESH_MS = 10_000;

export function ExplorePage() {
  const site = useSite();
  const url = useUrl();
  const { devices, metrics } = viewOf(url.searchParams);
  const path = devices.length === 0 ? undefined : `/api/devices${queryString({ site, ids: devices.join() })}`;
  const { data, error } = useApi<DeviceList>(path, REFRESH_MS);
  // Rows are kept across changes of the selection, so that names do not flicker while the next ones load.
  const known = useMemo(() => new Map<string, DeviceRow>(), []);
  for (const row of data?.rows ?? []) known.set(row.id, row);
  const view = viewOf(
    url.searchParams,
    firstRange(
      devices.flatMap((id) => known.get(id) ?? []),
      nowMs(),
    ),
  );
  const isReady = devices.length > 0 && metrics.length > 0;
  // On a phone, the chart comes first unless the URL selects only half of one. This is decided once, so that the pickers do not move while in use.
  const [isChartFirst] = useState(isReady || devices.length + metrics.length === 0);
  // The kind of chart depends on the rows.
  const hasRows = data !== undefined || error !== undefined || devices.some((id) => known.has(id));
  return (
    <Page title="Explore">
      <ErrorMessage error={view.faults.length > 0 ? new Error(view.faults.join(' ')) : undefined} />
      <div class={isChartFirst ? 'explore chart-first' : 'explore'}>
        <div class="stack">
          <DevicePicker view={view} known={known} />
          {devices.length > 0 && <MetricPicker view={view} known={known} />}
        </div>
        <div class="stack">
          <Card>
            <RangeBar view={view} />
          </Card>
          {isReady ? (
            <WithNotes devices={devices.map((id) => [id, known.get(id)?.name ?? id])} range={view.range}>
              {hasRows &&
                metrics.map((metric) => <MetricCard key={metric} metric={metric} view={view} known={known} />)}
            </WithNotes>
          ) : (
            <Card>
              <Empty title={devices.length === 0 ? 'Choose devices to compare' : 'Choose a metric'}>
                <p>Each metric gets a chart, with a line for each device. Drag across a chart to zoom in.</p>
              </Empty>
            </Card>
          )}
          {isReady && <DownloadCard view={view} known={known} />}
        </div>
      </div>
    </Page>
  );
}

function MetricCard({ metric, view, known }: { metric: string; view: View; known: ReadonlyMap<string, DeviceRow> }) {
  const { range, isCompared } = view;
  const [spike, setSpike] = useState<SpikeDeletion>();
  const onSpike = useIsOperator() ? setSpike : undefined;
  const rows = view.devices.flatMap((id) => known.get(id) ?? []);
  const unit = rows.map((row) => unitIn(row, metric)).find(Boolean);
  const kinds = [...rows, { values: { [metric]: 0 } }].flatMap(orderMetrics);
  const kind = kinds.find((each) => each.metric === metric)?.kind ?? 'gauge';
  const { label, symbol } = shown(metric, 0, unit);
  const names = view.devices.map((id) => known.get(id)?.name ?? id);
  const devices = view.devices.map((id, index) => ({
    id,
    label: names.filter((name) => name === names[index]).length > 1 ? `${names[index]} (${id})` : names[index]!,
  }));
  const onZoom = (fromMs: number, toMs: number): void => setParams(rangeParams(fromMs, toMs));
  const props = { metric, range, unit, isCompared, onZoom };
  return (
    <Card title={label} hint={symbol}>
      <div class="card-body" data-metric={kind === 'gauge' ? metric : undefined}>
        {kind === 'gauge' ? (
          <Bands
            {...props}
            label={label}
            devices={devices}
            height={view.metrics.length === 1 ? 340 : 220}
            onSpike={onSpike}
            actions={onSpike && <AlarmButton device={view.devices.join(', ')} metric={metric} />}
          />
        ) : (
          devices.map(({ id, label }) => (
            <MetricChart
              key={id}
              {...props}
              device={id}
              kind={kind}
              states={statesIn(known.get(id), metric)}
              label={label}
            />
          ))
        )}
      </div>
      {kind === 'gauge' && <Totals metric={metric} view={view} known={known} />}
      {spike && <DeleteDataDialog name={spike.device} initial={spike} onClose={() => setSpike(undefined)} />}
    </Card>
  );
}
