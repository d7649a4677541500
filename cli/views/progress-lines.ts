import { io } from '../../core/base/command/io.ts';
import { count } from '../../core/base/command/output.ts';
import { systemClock } from '../../core/base/time/index.ts';

const EVERY_MS = 1_000;

/** Prints at most a line a second, so that a quick command prints none. */
export function progressLines(verb: string): (done: number, total: number) => void {
  let shownMs = systemClock.monotonicMs();
  return (done, total) => {
    if (done === total || systemClock.monotonicMs() - shownMs < EVERY_MS) return;
    shownMs = systemClock.monotonicMs();
    io().stderr.write(`${verb} ${count(done)} of ${count(total)}\n`);
  };
}
