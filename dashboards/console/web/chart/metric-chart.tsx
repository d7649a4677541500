import { ErrorMessage } from '../components/index.ts';
import { shown, withUnit } from '../format.ts';
import { Chart } from './chart.tsx';
import type { Point } from './gaps.ts';
import { useHistories } from './history.ts';

interface MetricChartProps {
  device: string;
  metric: string;
  spanMs: number;
  /** For a metric outside the metric table. */
  unit?: string | undefined;
  /** The newest live value, drawn before the store has it. */
  latest?: Point | undefined;
}

/** One metric of one device over the last `spanMs`, kept current. */
export function MetricChart({ device, metric, spanMs, unit, latest }: MetricChartProps) {
  const { data, error } = useHistories([{ device, metric }], { spanMs }, 300);
  const { label } = shown(metric, 0);
  const format = (value: number): string => withUnit(metric, value, unit);
  const stored = data?.histories[0]?.points ?? [];
  const { fromMs = 0, toMs = 0, bucketMs = 0 } = data ?? {};
  const isNew = data && latest && latest[0] >= (stored.at(-1)?.[0] ?? fromMs) + bucketMs;
  return (
    <section class="chart" data-metric={metric}>
      <header>
        <h3>{label}</h3>
        {latest && <b>{format(latest[1])}</b>}
      </header>
      <ErrorMessage error={error} />
      <Chart
        label={label}
        lines={[{ label, points: isNew ? [...stored, latest] : stored }]}
        fromMs={fromMs}
        toMs={isNew ? Math.max(toMs, latest[0]) : toMs}
        bucketMs={bucketMs}
        format={format}
        note={data === undefined ? (error ? 'No history.' : 'Loading…') : undefined}
      />
    </section>
  );
}
