import { ago, dateAndTime, shown } from '../format.ts';
import { useNow } from '../live.ts';

const SPARK = { width: 110, height: 28, margin: 3 };

/** A metric's value with its label and unit. `unit` is for metrics outside the metric table. */
export function Value(props: {
  metric: string;
  value: number | boolean | string | null;
  unit?: string | undefined;
  states?: string | undefined;
  label?: string | undefined;
}) {
  const { label, text, symbol } = shown(props.metric, props.value, props.unit, props.states);
  return (
    <span class="value" data-metric={props.metric}>
      <small>{props.label ?? label}</small> <b>{text}</b>
      {symbol !== '' && <small> {symbol}</small>}
    </span>
  );
}

export function Time({ atMs }: { atMs: number }) {
  return <time dateTime={new Date(atMs).toJSON()}>{dateAndTime(atMs)}</time>;
}

/** "3 min ago", kept current. */
export function Ago({ atMs }: { atMs: number | null }) {
  const nowMs = useNow();
  if (atMs === null) return <>never</>;
  return (
    <time dateTime={new Date(atMs).toJSON()} title={dateAndTime(atMs)}>
      {ago(Math.max(0, nowMs - atMs))}
    </time>
  );
}

export function Spark({ values }: { values: readonly number[] }) {
  const { width, height, margin } = SPARK;
  const low = Math.min(...values);
  const span = Math.max(...values) - low;
  const points = values.map((value, index) => {
    const x = (index * width) / Math.max(1, values.length - 1);
    const share = span === 0 ? 0.5 : (value - low) / span;
    return `${x.toFixed(1)},${(height - margin - share * (height - 2 * margin)).toFixed(1)}`;
  });
  return (
    <svg class="spark" viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
      <polygon points={`0,${height} ${points.join(' ')} ${width},${height}`} />
      <polyline vector-effect="non-scaling-stroke" points={points.join(' ')} />
    </svg>
  );
}
