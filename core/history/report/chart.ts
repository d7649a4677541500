import type { TimeRange } from '../index.ts';
import type { Report, Section } from './types.ts';

const PLOT = { left: 48, right: 712, top: 18, bottom: 150 };

/**
 * Draws a month as SVG: each hour's range of values, the limits, the gaps without readings, and a numbered marker for each note. The SVG
 * contains no user-supplied text, so nothing needs escaping.
 */
export function chartOf({ bands, limits, gaps, days }: Section, { fromMs, toMs, notes }: Report): string {
  if (bands.length === 0) return '';
  const { left, right, top, bottom } = PLOT;
  const values = [...bands.flatMap(({ min, max }) => [min, max]), ...limits.map(({ value }) => value)];
  const ticks = ticksOf(Math.min(...values), Math.max(...values));
  const [low = 0, high = 1] = [ticks[0], ticks.at(-1)];
  const x = (timeMs: number): string => (left + ((right - left) * (timeMs - fromMs)) / (toMs - fromMs)).toFixed(1);
  const y = (value: number): string => (bottom - ((bottom - top) * (value - low)) / (high - low)).toFixed(1);
  const box = (span: TimeRange, min: number, max: number) =>
    `M${x(span.fromMs)} ${y(min)}H${x(span.toMs)}V${y(max)}H${x(span.fromMs)}Z`;
  const level = (value: number): string => `M${left} ${y(value)}H${right}`;
  const dashes = limits.flatMap(
    ({ value, during }) => during?.map(([from, to]) => `M${x(from)} ${y(value)}H${x(to)}`) ?? level(value),
  );
  // Stretches each hour's min-to-max box vertically to touch the previous hour's box, so that a jump in value does not break the trace.
  const trace = bands.map((band, at) => {
    const before = bands[at - 1]?.toMs === band.fromMs ? bands[at - 1]! : band;
    return box(band, Math.min(band.min, before.max), Math.max(band.max, before.min));
  });
  return `<svg viewBox="0 0 720 170" role="img" aria-label="Chart of the month" font-size="10" text-anchor="middle">
<path stroke="#ddd" d="${ticks.map(level).join('')}${days.map((day) => `M${x(day.fromMs)} ${top}V${bottom}`).join('')}"/>
<path fill="#bbb" stroke="#bbb" d="${gaps.map((gap) => box(gap, low, high)).join('')}"/>
<path fill="#14579e" stroke="#14579e" d="${trace.join('')}"/>
<path stroke="#b3261e" stroke-dasharray="6 4" d="${dashes.join('')}"/>
${ticks.map((tick) => `<text x="${left - 5}" y="${y(tick)}" dy="3" text-anchor="end">${tick}</text>`).join('')}
${days.map((day, at) => `<text x="${x((day.fromMs + Math.min(day.toMs, toMs)) / 2)}" y="165">${at + 1}</text>`).join('')}
${notes.entries.map(({ atMs }, at) => `<text x="${x(atMs)}" y="12">[${at + 1}]</text>`).join('')}
</svg><p class="small">By day of the month. Dashed: limits. Grey: no readings. In brackets: notes.</p>`;
}

/** The axis ticks: evenly spaced round numbers, from just below `min` to just above `max`. */
function ticksOf(min: number, max: number): number[] {
  const rough = Math.max(max - min, Math.abs(max) / 100, 0.01) / 5;
  const step = [1, 2, 5, 10].map((each) => each * 10 ** Math.floor(Math.log10(rough))).find((each) => each >= rough)!;
  const [first, last] = [Math.ceil(min / step) - 1, Math.floor(max / step) + 1];
  return Array.from({ length: last - first + 1 }, (_, at) => Number(((first + at) * step).toPrecision(10)));
}
