import type { History } from '../../model/history.ts';
import { inputTone } from '../alert-tone.ts';
import { GAP_INTERVALS } from './gaps.ts';

/** `state` is undefined while it is unknown. */
export interface StateSpan {
  state: string | undefined;
  fromMs: number;
  toMs: number;
}

/**
 * The color of one of a metric's `states`, as a CSS variable. A status never gets the first series' green unless it is `ok`, since other
 * texts may describe failures.
 */
export function stateColor(metric: string, state: string, states: readonly string[], lane: number): string {
  if (!metric.endsWith('_status')) return `--series-${lane}`;
  return states.some((each) => inputTone(each) !== 'bad') ? `--${inputTone(state)}` : `--series-${lane + 1}`;
}

/**
 * When each state held. A bucket counts for every state that occurs in it, so that a short one shows in a long range. The last
 * state holds until the next reading, unless that is overdue.
 */
export function stateSpans(history: History, fromMs: number, toMs: number, words = ['off', 'on']): StateSpan[] {
  const { points, stats, bucketMs } = history;
  // Booleans are stored as 0 and 1.
  const nameOf = (value: number): string => words[value] ?? String(value);
  const cells =
    history.texts ??
    points.map(([timeMs], at): [number, string[]] => {
      const [min, max, , last] = stats[at]!;
      return [timeMs, [...new Set([min, max].filter((value) => value !== last)), last].map(nameOf)];
    });
  // A high percentile, because a sensor that reports on change has bursts of short intervals between its ordinary long ones.
  const intervals = cells
    .slice(1)
    .map(([timeMs], at) => timeMs - cells[at]![0])
    .sort((a, b) => a - b);
  const usualMs = Math.max(bucketMs, intervals[Math.floor((intervals.length - 1) * 0.8)] ?? 0);
  const spans: StateSpan[] = [];
  const open = new Map<StateSpan['state'], StateSpan>();
  const add = (state: StateSpan['state'], startMs: number, endMs: number): void => {
    const span = { state, fromMs: Math.max(startMs, fromMs), toMs: Math.min(endMs, toMs) };
    const before = open.get(state);
    if (span.fromMs >= span.toMs) return;
    if (before?.toMs === span.fromMs) before.toMs = span.toMs;
    else spans.push(open.set(state, span).get(state)!);
  };
  add(undefined, fromMs, cells[0]?.[0] ?? toMs);
  for (const [at, [timeMs, states]] of cells.entries()) {
    const nextMs = cells[at + 1]?.[0] ?? toMs;
    const endMs = nextMs - timeMs > GAP_INTERVALS * usualMs ? timeMs + usualMs : nextMs;
    for (const state of states) add(state, timeMs, state === states.at(-1) ? endMs : timeMs + bucketMs);
    add(undefined, endMs, nextMs);
  }
  return spans;
}
