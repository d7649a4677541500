import type uPlot from 'uplot';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { isolatedIndexes } from './gaps.ts';
import { drawOverlay, type Overlay } from './overlay.ts';

/** The number of line colors: the style sheet defines --series-0 to --series-7. */
export const COLORS = 8;
/** How far from a click a spike is looked for. */
const PICK_PX = 12;

type OnRange = ((fromMs: number, toMs: number) => void) | undefined;

interface PlotSettings {
  width: number;
  height: number;
  styles: readonly { color: number; isDashed: boolean }[];
  /** The settings that may change while the plot exists. */
  latest: () => Overlay & { fromMs: number; toMs: number; onZoom?: OnRange; onPick?: OnRange };
  onCursor: (timeMs: number | undefined) => void;
}

export function plotOptions({ width, height, styles, latest, onCursor }: PlotSettings): uPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const css = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: css('--soft'),
    grid: { stroke: css('--line'), width: 1 },
    ticks: { show: false },
    font: `11px ${style.fontFamily}`,
  };
  const seriesOf = ({ color, isDashed }: PlotSettings['styles'][number]): uPlot.Series[] => {
    const stroke = css(`--series-${color}`);
    const points = {
      show: false,
      size: 6,
      fill: stroke,
      filter: (plot: uPlot, index: number) => isolatedIndexes(plot.data[index]!),
    };
    // The band's edges have a line too, so that a spike in one bucket is visible.
    const edge = { stroke: `${stroke}80`, width: 0.8, points, show: !isDashed };
    return [{ stroke, width: isDashed ? 1.2 : 1.8, points, ...(isDashed && { dash: [5, 4] }) }, edge, { ...edge }];
  };
  const lanes = () => latest().lanes ?? [];
  const laneAxis: uPlot.Axis = {
    grid: { show: false },
    size: 76,
    splits: () => lanes().map((_, at) => lanes().length - at - 0.5),
    values: () => lanes().map((lane) => (lane.length > 9 ? `${lane.slice(0, 8)}…` : lane)),
  };
  const hasLanes = styles.length === 0;
  return {
    width,
    height,
    ms: 1,
    padding: [10, 18, 0, 0],
    legend: { show: false },
    cursor: {
      y: false,
      points: { size: hasLanes ? 0 : 6 },
      drag: { x: latest().onZoom !== undefined, y: false, setScale: false, dist: 5 },
    },
    scales: {
      x: { time: true, range: () => [latest().fromMs, latest().toMs] },
      y: { range: (_plot, low, high) => (hasLanes ? [0, lanes().length] : padded(low, high, latest().limits)) },
    },
    axes: [
      { ...axis, values: (_plot, times, _axis, _space, stepMs) => timeLabels(times, stepMs), space: 80, size: 34 },
      { ...axis, values: valueLabels, size: 54, space: 32, ...(hasLanes && laneAxis) },
    ],
    series: [{}, ...(hasLanes ? [{ points: { show: false } }] : styles.flatMap(seriesOf))],
    bands: styles.map(({ color }, at) => ({ series: [3 * at + 3, 3 * at + 2], fill: `${css(`--series-${color}`)}30` })),
    hooks: {
      drawAxes: [(plot) => drawOverlay(plot, latest(), css)],
      init: [
        (plot) =>
          plot.over.addEventListener('click', ({ clientX }) => {
            const left = clientX - plot.over.getBoundingClientRect().left;
            latest().onPick?.(plot.posToVal(left - PICK_PX, 'x'), plot.posToVal(left + PICK_PX, 'x'));
          }),
      ],
      setCursor: [
        (plot) => {
          const { left = -1 } = plot.cursor;
          onCursor(left < 0 ? undefined : plot.posToVal(left, 'x'));
        },
      ],
      setSelect: [
        (plot) => {
          const { left, width } = plot.select;
          plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
          if (width > 0) latest().onZoom?.(plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x'));
        },
      ],
    },
  };
}

/** Pads the y range, centering a constant value. It includes the limits, unless that would flatten the line. */
function padded(min: number | null, max: number | null, limits: readonly number[] = []): [number, number] {
  if (min === null || max === null) return [0, 1];
  const reach = Math.max(4 * (max - min), Math.abs(max) / 2);
  const near = limits.filter((limit) => limit >= min - reach && limit <= max + reach);
  const [low, high] = [Math.min(min, ...near), Math.max(max, ...near)];
  const margin = high === low ? Math.max(Math.abs(high) * 0.05, 0.5) : (high - low) * 0.12;
  return [low - margin, high + margin];
}

function valueLabels(_plot: uPlot, values: number[]): string[] {
  const notation = values.some((value) => Math.abs(value) >= 1e6) ? 'compact' : 'standard';
  return values.map((value) => value.toLocaleString('en', { notation, maximumSignificantDigits: 6 }));
}

/**
 * Labels the ticks of a time axis with 24-hour times, and a tick at midnight with its date. If no tick is at midnight, the first shows the
 * date. Dates include the year if any tick is outside the current year.
 */
export function timeLabels(times: number[], stepMs: number, now = new Date()): string[] {
  const clock = times.map((timeMs) => new Date(timeMs).toLocaleTimeString('en-GB'));
  const year = times.some((timeMs) => new Date(timeMs).getFullYear() !== now.getFullYear()) ? 'numeric' : undefined;
  return clock.map((time, at) => {
    const date = new Date(times[at]!);
    if (stepMs >= 28 * DAY_MS) return date.toLocaleDateString('en-GB', { month: 'short', year: 'numeric' });
    const day = () => date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year });
    if (stepMs >= DAY_MS || time === '00:00:00') return day();
    const needsDay = at === 0 && !clock.includes('00:00:00') && date.toDateString() !== now.toDateString();
    return (stepMs < 60_000 ? time : time.slice(0, 5)) + (needsDay ? `\n${day()}` : '');
  });
}
