import { dateAndTime } from '../format.ts';
import { Chart } from './chart.tsx';
import { type PlotProps, useHistories } from './history.ts';
import { COLORS } from './options.ts';
import { LANE_PX } from './timeline.tsx';
import { Problems } from './warnings.tsx';

/** A mark takes this share of the chart's width. */
const MARK_WIDTH = 1 / 200;

/** A mark for each time that an event occurred, in a lane for each of its values. */
export function Marks({ device, metric, range, label, onZoom }: PlotProps & { device: string }) {
  // An event's values may be texts or numbers, which are stored apart.
  const texts = useHistories([{ device, metric }], range, { points: 1_500, values: 'text' });
  const numbers = useHistories([{ device, metric }], range, { points: 1_500 });
  const spanMs = 'spanMs' in range ? range.spanMs : range.toMs - range.fromMs;
  const [toMs, widthMs] = [texts.data?.toMs ?? numbers.data?.toMs ?? 0, spanMs * MARK_WIDTH];
  const marks = [
    ...(texts.data?.histories[0]?.texts ?? []).flatMap(([atMs, all]) => all.map((name) => ({ atMs, name }))),
    ...(numbers.data?.histories[0]?.points ?? []).map(([atMs]) => ({ atMs, name: label })),
  ].filter(({ name }) => name !== '');
  const names = [...new Set(marks.map(({ name }) => name))].sort();
  const lanes = names.length > COLORS ? [...names.slice(0, COLORS - 1), 'other'] : names;
  const spans = marks.map(({ atMs, name }) => {
    const [lane, fromMs] = [Math.min(names.indexOf(name), COLORS - 1), Math.min(atMs, toMs - widthMs)];
    return { fromMs, toMs: fromMs + widthMs, lane, color: `--series-${lane}` };
  });
  const near = (cursorMs: number) => marks.filter(({ atMs }) => Math.abs(atMs - cursorMs) <= 2 * widthMs);
  const lastMs = Math.max(...marks.map(({ atMs }) => atMs));
  // A mark has the time at which its bucket began.
  const bucketMs = (texts.data ?? numbers.data)?.bucketMs ?? 0;
  const when = (atMs: number): string =>
    bucketMs > 1_000
      ? `between ${dateAndTime(atMs)} and ${dateAndTime(Math.min(toMs, atMs + bucketMs))}`
      : `on ${dateAndTime(atMs)}`;
  const error = texts.error && numbers.error;
  const isLoaded = (texts.data ?? texts.error) && (numbers.data ?? numbers.error);
  return (
    <>
      <Problems error={error} results={numbers.data?.histories} />
      <Chart
        {...{ label, lanes, spans, toMs, onZoom }}
        lines={[]}
        fromMs={toMs - spanMs}
        bucketMs={0}
        format={String}
        height={40 + LANE_PX * Math.max(2, lanes.length)}
        note={error ? 'No history.' : !isLoaded ? 'Loading…' : marks.length === 0 ? 'Nothing happened.' : undefined}
        legend={(cursorMs) => (
          <li>
            {cursorMs === undefined
              ? marks.length > 0 && `Last ${when(lastMs)}`
              : near(cursorMs)
                  .slice(0, 3)
                  .map(({ name, atMs }) => `${name} ${when(atMs)}`)
                  .join(', ')}
          </li>
        )}
      />
    </>
  );
}
