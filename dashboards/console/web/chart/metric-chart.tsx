import { ErrorMessage } from '../components/index.ts';
import { shown, withUnit } from '../format.ts';
import { Chart } from './chart.tsx';
import type { Point } from './gaps.ts';
import { useHistories } from './history.ts';
import { HistoryWarnings } from './warnings.tsx';

interface MetricChartProps {
  device: string;
  metric: string;
  spanMs: number;
  /** Where the span ends. Default: now. */
  endMs?: number | undefined;
  unit?: string | undefined;
  label?: string | undefined;
  value?: number | undefined;
  /** The newest value's timestamp, which lets it be drawn before the store has it. */
  atMs?: number | undefined;
}

export function MetricChart({ device, metric, spanMs, endMs, unit, value, atMs, ...props }: MetricChartProps) {
  const range = endMs === undefined ? { spanMs } : { fromMs: Math.max(0, endMs - spanMs), toMs: endMs + 1 };
  const { data, error } = useHistories([{ device, metric }], range, 300);
  const label = props.label ?? shown(metric, 0).label;
  const format = (each: number): string => withUnit(metric, each, unit);
  const stored = data?.histories[0]?.points ?? [];
  const { fromMs = 0, toMs = 0, bucketMs = 0 } = data ?? {};
  const latest: Point | undefined = value === undefined || atMs === undefined ? undefined : [atMs, value];
  const isNew = data && latest && latest[0] >= (stored.at(-1)?.[0] ?? fromMs) + bucketMs;
  return (
    <section class="chart" data-metric={metric}>
      <header>
        <h3>{label}</h3>
        {value !== undefined && <b>{format(value)}</b>}
      </header>
      <ErrorMessage error={error} />
      <HistoryWarnings data={data} />
      <Chart
        label={label}
        lines={[{ label, points: isNew ? [...stored, latest] : stored }]}
        fromMs={fromMs}
        toMs={isNew ? Math.max(toMs, latest[0]) : toMs}
        bucketMs={bucketMs}
        isMeans
        format={format}
        note={data === undefined ? (error ? 'No history.' : 'Loading…') : undefined}
      />
    </section>
  );
}
