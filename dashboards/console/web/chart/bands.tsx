import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { MetricAlerts } from '../../../../core/operations/alerts.ts';
import { api, queryString } from '../api.ts';
import { Menu } from '../components/menu.tsx';
import { dateAndTime, duration, withUnit } from '../format.ts';
import { useAction } from '../hooks.ts';
import { useSite } from '../site.ts';
import { display } from '../units.ts';
import { Chart, type Line } from './chart.tsx';
import type { Point } from './gaps.ts';
import { fetchHistories, type PlotProps, useChartData, useHistories } from './history.ts';
import { deletionOf, findSpike, type SpikeDeletion } from './spike.ts';
import { Problems } from './warnings.tsx';

const ALERTS_REFRESH_MS = 15_000;
const LIMITS_NAMED = 6;

export interface BandsProps extends PlotProps {
  devices: readonly { id: string; label: string }[];
  height?: number;
  /** The first device's newest value, which is drawn before the store has it. */
  latest?: Point | undefined;
  /** Adds a button that selects a spike for deletion. */
  onSpike?: ((deletion: SpikeDeletion) => void) | undefined;
  /** The items of the chart's menu. */
  actions?: ComponentChildren;
}

/** Each device's means within a band from minimum to maximum, with the limits and firings of its alert rules. */
export function Bands({ devices, metric, range, latest, onSpike, ...props }: BandsProps) {
  const site = useSite();
  const series = devices.map(({ id }) => ({ site, device: id, metric }));
  const { data, error } = useHistories(series, range, { points: 480, isCompared: props.isCompared });
  const alerts = useChartData(series, ALERTS_REFRESH_MS, (signal) =>
    Promise.all(series.map((each) => api<MetricAlerts>(`/api/history/alerts${queryString(each)}`, { signal }))),
  );
  const [picked, setPicked] = useState<{ fromMs: number; toMs: number; key: string }>();
  const action = useAction();
  const { fromMs = 0, toMs = 0, bucketMs = 0, histories = [], previous = [] } = data ?? {};
  const format = (value: number): string => withUnit(metric, value, props.unit);
  const { show } = display(metric, props.unit);
  const lines = devices.flatMap(({ label }, color): Line[] => {
    const { points = [], stats = [], overall } = histories[color] ?? {};
    const isNew = data && latest && 'spanMs' in range && latest[0] >= (points.at(-1)?.[0] ?? fromMs) + bucketMs;
    const own = { label, color, points: isNew ? [...points, latest] : points, stats, overall };
    if (previous[color] === undefined) return [own];
    const before = devices.length > 1 ? `${label}, previous period` : 'Previous period';
    return [own, { ...previous[color], label: before, color: devices.length > 1 ? color : 7, shiftMs: toMs - fromMs }];
  });
  const thresholds = alerts.data?.flatMap((each) => each.thresholds) ?? [];
  const limits = [
    ...new Set(thresholds.map(({ rule, label = rule, operator, value }) => `${label} ${operator} ${format(value)}`)),
  ];
  const firings = (alerts.data?.flatMap((each) => each.firings) ?? []).filter(
    (each) => each.fromMs < toMs && (each.toMs ?? toMs) > fromMs,
  );
  const ended = firings.filter((each) => typeof each.toMs === 'number').length;
  const key = JSON.stringify([series, range]);
  const selection = picked?.key === key ? picked : undefined;
  const [found] = (onSpike ? histories : [])
    .flatMap((history) =>
      [findSpike(history, selection?.fromMs, selection?.toMs) ?? []].flat().map((spike) => ({ ...spike, history })),
    )
    .sort((a, b) => Math.abs(b.excess) - Math.abs(a.excess));
  const remove = async (): Promise<void> => {
    if (found === undefined) throw new Error('No value stands out here. Click the spike in the chart, or zoom.');
    const around = { fromMs: Math.max(0, found.timeMs - 10 * bucketMs), toMs: found.timeMs + 11 * bucketMs };
    const fine = await fetchHistories([{ device: found.history.device, metric }], around, { points: 2_000 });
    onSpike?.(deletionOf(found, fine.histories[0]!, around));
    setPicked(undefined);
  };
  const deleteButton = (text: string) => (
    <button type="button" class="quiet" aria-disabled={action.isBusy} onClick={() => action.run(remove)}>
      {text}
    </button>
  );
  return (
    <>
      <Problems error={action.error ?? error} results={histories} />
      <Chart
        label={props.label}
        lines={lines}
        fromMs={fromMs}
        toMs={Math.max(toMs, ...lines.map(({ points, shiftMs }) => (shiftMs ? 0 : (points.at(-1)?.[0] ?? 0))))}
        bucketMs={bucketMs}
        format={format}
        show={show}
        height={props.height}
        limits={thresholds.map(({ value }) => show(value))}
        spans={firings.map((each) => ({ ...each, toMs: each.toMs ?? toMs, color: '--bad' }))}
        marker={selection && found && [found.timeMs, show(found.value)]}
        note={data ? undefined : error ? 'No history.' : 'Loading…'}
        onZoom={props.onZoom}
        onPick={onSpike && ((startMs, endMs) => setPicked({ fromMs: startMs - bucketMs, toMs: endMs, key }))}
        legend={() => (
          <>
            {limits.length + firings.length > 0 && (
              <li class="limits">
                {[
                  ...limits.slice(0, LIMITS_NAMED),
                  firings.length > ended && `${firings.length - ended} firing`,
                  ended > 0 && `${ended} past ${ended === 1 ? 'alert' : 'alerts'}`,
                ]
                  .filter(Boolean)
                  .join(' · ')}
              </li>
            )}
            {alerts.error && <li>Alert limits are unavailable.</li>}
            <li>Means of {duration(bucketMs)}, in a band from min to max</li>
          </>
        )}
      />
      <div class="actions chart-actions">
        {selection && found && deleteButton(`Delete ${format(found.value)} of ${dateAndTime(found.timeMs)}…`)}
        {props.actions && (
          <Menu label={`Actions for ${props.label}`} isCompact>
            {props.actions}
            {onSpike && deleteButton('Delete a spike…')}
          </Menu>
        )}
      </div>
    </>
  );
}
