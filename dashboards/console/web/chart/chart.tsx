import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { dateAndTime, duration } from '../format.ts';
import { useWidth } from '../hooks.ts';
import { Store, useStore } from '../store.ts';
import { type Point, withGaps } from './gaps.ts';
import { COLORS, plotOptions } from './options.ts';

interface Line {
  label: string;
  /** In time order. */
  points: readonly Point[];
  /** Index into the palette. Default: the line's position. */
  color?: number;
}

interface ChartProps {
  /** The accessible name. */
  label: string;
  lines: readonly Line[];
  fromMs: number;
  toMs: number;
  /** The time span of one point. */
  bucketMs: number;
  /** Points are bucket means, so the legend's extremes are not the readings' extremes. */
  isMeans?: boolean;
  format: (value: number) => string;
  height?: number;
  note?: string | undefined;
  onZoom?: (fromMs: number, toMs: number) => void;
}

/** uPlot's join mode that extends a null over the adjacent timestamps of other lines. */
const NULL_EXPAND = 2;

const darkQuery = matchMedia('(prefers-color-scheme: dark)');
const darkScheme = new Store(darkQuery.matches);
darkQuery.addEventListener('change', () => darkScheme.set(darkQuery.matches));

/** Lines over time, broken where data is missing. The legend gives their statistics, or the values under the pointer. */
export function Chart(props: ChartProps) {
  const { lines, bucketMs, format, height = 180 } = props;
  const [box, width] = useWidth();
  const plot = useRef<uPlot>(null);
  const latest = useRef(props);
  latest.current = props;
  const [cursorMs, setCursorMs] = useState<number>();
  const isDark = useStore(darkScheme);
  const isEmpty = lines.every(({ points }) => points.length === 0);
  const colors = lines.map(({ color }, index) => (color ?? index) % COLORS);

  useLayoutEffect(() => {
    if (isEmpty || width === 0) return;
    const options = plotOptions({
      width,
      height,
      colors,
      range: () => [latest.current.fromMs, latest.current.toMs],
      onCursor: setCursorMs,
      onZoom: props.onZoom && ((fromMs, toMs) => latest.current.onZoom?.(fromMs, toMs)),
    });
    plot.current = new uPlot(options, [[], ...lines.map(() => [])], box.current!);
    return () => {
      plot.current?.destroy();
      plot.current = null;
    };
  }, [isEmpty, width, height, isDark, colors.join()]);

  useLayoutEffect(() => {
    const tables = lines.map(({ points }) => withGaps(points, bucketMs));
    plot.current?.setData(
      uPlot.join(
        tables,
        tables.map(() => [0, NULL_EXPAND]),
      ),
    );
  }, [lines, props.fromMs, props.toMs, bucketMs, width, height, isDark]);

  return (
    <div class="plot-frame">
      <div class="plot" style={{ height: `${height}px` }}>
        <div ref={box} role="img" aria-label={`Chart of ${props.label}`} />
        {isEmpty && <p class="note">{props.note ?? 'No readings in this time range.'}</p>}
      </div>
      {!isEmpty && (
        <ul class="legend">
          {lines.map(({ label, points }, index) => (
            <li key={label}>
              {(lines.length > 1 || label !== props.label) && <b data-color={colors[index]}>{label} </b>}
              {summary(points, cursorMs, format)}
              {props.isMeans && points.length > 0 && cursorMs === undefined && ` (of ${duration(bucketMs)} means)`}
            </li>
          ))}
        </ul>
      )}
    </div>
  );
}

function summary(points: readonly Point[], cursorMs: number | undefined, format: (value: number) => string): string {
  if (points.length === 0) return 'no readings';
  if (cursorMs !== undefined) {
    const [timeMs, value] = points.reduce((a, b) => (Math.abs(b[0] - cursorMs) < Math.abs(a[0] - cursorMs) ? b : a));
    return `${format(value)} at ${dateAndTime(timeMs)}`;
  }
  const values = points.map(([, value]) => value);
  const mean = values.reduce((sum, value) => sum + value) / values.length;
  return `min ${format(Math.min(...values))} · mean ${format(mean)} · max ${format(Math.max(...values))}`;
}
