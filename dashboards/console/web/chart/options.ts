import type uPlot from 'uplot';
import { isolatedIndexes } from './gaps.ts';

/** The number of line colors: the style sheet defines --series-0 to --series-7. */
export const COLORS = 8;
const DAY_MS = 86_400_000;

interface PlotSettings {
  width: number;
  height: number;
  colors: readonly number[];
  range: () => [fromMs: number, toMs: number];
  onCursor: (timeMs: number | undefined) => void;
  onZoom: ((fromMs: number, toMs: number) => void) | undefined;
}

export function plotOptions({ width, height, colors, range, onCursor, onZoom }: PlotSettings): uPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const css = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: css('--soft'),
    grid: { stroke: css('--line'), width: 1 },
    ticks: { show: false },
    font: `11px ${style.fontFamily}`,
  };
  const line = (color: number): uPlot.Series => ({
    stroke: css(`--series-${color}`),
    ...(colors.length === 1 && { fill: `${css(`--series-${color}`)}1f`, fillTo: (plot) => plot.scales['y']!.min! }),
    width: 1.8,
    points: {
      show: false,
      size: 6,
      fill: css(`--series-${color}`),
      filter: (plot, index) => isolatedIndexes(plot.data[index]!),
    },
  });
  return {
    width,
    height,
    ms: 1,
    padding: [10, 18, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { size: 7 }, drag: { x: onZoom !== undefined, y: false, setScale: false, dist: 5 } },
    scales: { x: { time: true, range }, y: { range: (_plot, low, high) => padded(low, high) } },
    axes: [
      { ...axis, values: timeLabels, space: 80, size: 26 },
      { ...axis, values: valueLabels, size: 54, space: 32 },
    ],
    series: [{}, ...colors.map(line)],
    hooks: {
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
          if (width > 0) onZoom?.(plot.posToVal(left, 'x'), plot.posToVal(left + width, 'x'));
        },
      ],
    },
  };
}

/** Pads the y range, centering a constant value. */
function padded(low: number | null, high: number | null): [number, number] {
  if (low === null || high === null) return [0, 1];
  const margin = high === low ? Math.max(Math.abs(high) * 0.05, 0.5) : (high - low) * 0.12;
  return [low - margin, high + margin];
}

function valueLabels(_plot: uPlot, values: number[]): string[] {
  const notation = values.some((value) => Math.abs(value) >= 1e6) ? 'compact' : 'standard';
  return values.map((value) => value.toLocaleString('en', { notation, maximumSignificantDigits: 6 }));
}

/** 24-hour times, with the date at midnight. */
function timeLabels(_plot: uPlot, times: number[], _axis: number, _space: number, stepMs: number): string[] {
  return times.map((timeMs) => {
    const date = new Date(timeMs);
    if (stepMs >= 28 * DAY_MS) return date.toLocaleDateString('en-GB', { month: 'short', year: 'numeric' });
    const time = date.toLocaleTimeString('en-GB');
    if (stepMs >= DAY_MS || time === '00:00:00')
      return date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' });
    return stepMs < 60_000 ? time : time.slice(0, 5);
  });
}
