import { type Clock, systemClock } from '../time/index.ts';
import { io } from './io.ts';
import { duration } from './output.ts';
import { replaceLine } from './terminal.ts';

export type Progress = (done: number, total: number) => void;

const INTERVAL_MS = 1_000;

/**
 * Shows a step's progress on a terminal. With `--progress`, it writes lines for a parent process to standard error instead:
 * `{"progress":{"activity":"Backing up","percent":40,"leftMs":9000}}`. `leftMs` is absent while it is unknown.
 */
export function progressOf(activity: string, options: { progress?: boolean }, clock: Clock = systemClock): Progress {
  let first: { atMs: number; done: number } | undefined;
  let shownMs = Number.NEGATIVE_INFINITY;
  return (done, total) => {
    const atMs = clock.monotonicMs();
    if (first === undefined || done < first.done) first = { atMs, done };
    if (total === 0 || atMs - shownMs < INTERVAL_MS) return;
    shownMs = atMs;
    // Stops at 99%, since the total may be an estimate.
    const percent = Math.min(99, Math.floor((100 * done) / total));
    const isKnown = done > first.done && done < total;
    const leftMs = isKnown ? Math.ceil(((atMs - first.atMs) * (total - done)) / (done - first.done)) : undefined;
    if (options.progress) io().stderr.write(`${JSON.stringify({ progress: { activity, percent, leftMs } })}\n`);
    else replaceLine(io().stderr, `${activity}: ${percent}%${leftMs ? `, about ${duration(leftMs)} left` : ''}`);
  };
}
