import type { ComponentChildren } from 'preact';
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks';
import uPlot from 'uplot';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { dateAndTime } from '../format.ts';
import { useWidth } from '../hooks.ts';
import { Store, useStore } from '../store.ts';
import { type Point, withGaps } from './gaps.ts';
import { NotesContext } from './notes.tsx';
import { COLORS, plotOptions } from './options.ts';
import type { Overlay } from './overlay.ts';
import { type Buckets, extremesOf, meanCaveat, summaryOf } from './summary.ts';

export interface Line extends Buckets {
  label: string;
  /** Draws an earlier period this much later, dashed and without its band. */
  shiftMs?: number;
  /** Index into the palette. Default: the line's position. */
  color?: number;
}

interface ChartProps extends Overlay {
  /** The accessible name. */
  label: string;
  lines: readonly Line[];
  fromMs: number;
  toMs: number;
  /** The time span of one point. */
  bucketMs: number;
  format: (value: number) => string;
  /** Converts the lines' values to the unit of the axis. The `limits` and `marker` props must already be in that unit. */
  show?: (value: number) => number;
  height?: number | undefined;
  note?: string | undefined;
  onZoom?: ((fromMs: number, toMs: number) => void) | undefined;
  /** Called with the times around a click. */
  onPick?: ((fromMs: number, toMs: number) => void) | undefined;
  /** More items for the legend. */
  legend?: (cursorMs: number | undefined) => ComponentChildren;
}

/** uPlot's join mode that extends a null over the adjacent timestamps of other lines. */
const NULL_EXPAND = 2;

const darkQuery = matchMedia('(prefers-color-scheme: dark)');
const darkScheme = new Store(darkQuery.matches);
darkQuery.addEventListener('change', () => darkScheme.set(darkQuery.matches));

/** Lines over time, broken where data is missing. The legend gives their statistics, or the values under the pointer. */
export function Chart(props: ChartProps) {
  const { lines, bucketMs, show = Number } = props;
  const [box, width, height] = useWidth();
  const plot = useRef<uPlot>(null);
  const latest = useRef(props);
  const { notes = [], onAdd } = useContext(NotesContext);
  const [pickedMs, setPickedMs] = useState(Number.NaN);
  const onPick = (fromMs: number, toMs: number): void => {
    setPickedMs(Math.round((fromMs + toMs) / 2));
    props.onPick?.(fromMs, toMs);
  };
  latest.current = { ...props, notes, onPick };
  const [cursorMs, setCursorMs] = useState<number>();
  const isDark = useStore(darkScheme);
  const isEmpty = !props.lanes?.length && lines.every(({ points }) => points.length === 0);
  const styles = lines.map(({ color, shiftMs }, index) => ({ color: (color ?? index) % COLORS, isDashed: !!shiftMs }));

  useLayoutEffect(() => {
    if (isEmpty || width === 0) return;
    const options = plotOptions({
      width,
      height,
      styles,
      latest: () => latest.current,
      onCursor: setCursorMs,
    });
    plot.current = new uPlot(options, [[], ...options.series.slice(1).map(() => [])], box.current!);
    return () => {
      plot.current?.destroy();
      plot.current = null;
    };
  }, [isEmpty, width, height, isDark, JSON.stringify(styles)]);

  useLayoutEffect(() => {
    // Each line is three series: its means, minima and maxima. A chart without lines needs one series for its axes.
    const series = lines.flatMap((line) =>
      [line.points, extremesOf(line, 0), extremesOf(line, 1)].map((points) =>
        points.map(([timeMs, value]): Point => [timeMs + (line.shiftMs ?? 0), show(value)]),
      ),
    );
    const tables = (series.length > 0 ? series : [[[props.fromMs, 0] as const]]).map((points) =>
      withGaps(points, bucketMs),
    );
    plot.current?.setData(
      uPlot.join(
        tables,
        tables.map(() => [0, NULL_EXPAND]),
      ),
    );
  }, [props, notes.map(({ id }) => id).join(), width, height, isDark]);

  return (
    <div class="plot-frame">
      <div class="plot" style={{ height: `${props.height ?? 180}px` }}>
        <div ref={box} role="img" aria-label={`Chart of ${props.label}`} />
        {isEmpty && <p class="note">{props.note ?? 'No readings in this time range.'}</p>}
      </div>
      {!isEmpty && (
        <ul class="legend">
          {lines.map((line, index) => (
            <li key={line.label}>
              {(lines.length > 1 || line.label !== props.label) && (
                <b data-color={styles[index]?.color}>{line.label} </b>
              )}
              {summary(line, cursorMs, props)}
            </li>
          ))}
          {props.legend?.(cursorMs)}
        </ul>
      )}
      {onAdd && pickedMs >= props.fromMs && pickedMs <= props.toMs && (
        <div class="actions chart-actions">
          <button type="button" class="quiet" onClick={() => onAdd(pickedMs)}>
            Add a note at {dateAndTime(pickedMs)}
          </button>
        </div>
      )}
    </div>
  );
}

function summary(line: Line, cursorMs: number | undefined, { format, bucketMs, fromMs, toMs }: ChartProps): string {
  const { points, stats, shiftMs = 0 } = line;
  if (points.length === 0) return 'no readings';
  if (cursorMs !== undefined) {
    const offBy = ([timeMs]: Point): number => Math.abs(timeMs + shiftMs - cursorMs);
    const point = points.reduce((a, b) => (offBy(b) < offBy(a) ? b : a));
    const [min = 0, max = 0] = stats?.[points.indexOf(point)] ?? [];
    return `${format(point[1])}${min < max ? ` (${format(min)} to ${format(max)})` : ''} at ${dateAndTime(point[0])}`;
  }
  const { min, mean, max } = summaryOf(line);
  const style = {
    ...(toMs - fromMs > DAY_MS + 60_000 && ({ day: 'numeric', month: 'short' } as const)),
    ...(new Date(fromMs).getFullYear() !== new Date().getFullYear() &&
      ({ day: 'numeric', month: 'short', year: 'numeric' } as const)),
    ...(bucketMs <= DAY_MS / 24 && ({ hour: '2-digit', minute: '2-digit' } as const)),
  };
  const timed = ([timeMs, value]: Point): string =>
    `${format(value)} (${new Date(timeMs).toLocaleString('en-GB', style)})`;
  return `min ${timed(min)} · mean ${format(mean)}${meanCaveat(line)} · max ${timed(max)}`;
}
