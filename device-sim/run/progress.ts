import { io } from '../../core/base/command/io.ts';
import { replaceLine } from '../../core/base/command/terminal.ts';
import { repeat, systemClock } from '../../core/base/time/index.ts';
import type { Fleet } from '../fleet.ts';
import { progressLine } from '../summary/index.ts';
import type { Problems } from './problems.ts';

const TTY_MS = 1_000;
const LOG_MS = 10_000;

/** Prints progress to stderr: every second on a terminal, otherwise every LOG_MS. */
export function showProgress(fleet: Fleet, problems: Problems): { cancel(): void } {
  const isTty = io().stderr.isTTY === true;
  let lastMs = systemClock.monotonicMs();
  let lastSent = 0;
  let sinceLineMs = 0;
  const timer = repeat(systemClock, TTY_MS, () => {
    sinceLineMs += TTY_MS;
    if (!isTty && sinceLineMs < LOG_MS) return;
    sinceLineMs = 0;
    const nowMs = systemClock.monotonicMs();
    const summary = fleet.summary();
    const line = progressLine(summary, ((summary.sent - lastSent) * 1_000) / (nowMs - lastMs), problems.last);
    if (isTty) replaceLine(io().stderr, line);
    else io().stderr.write(`${line}\n`);
    lastMs = nowMs;
    lastSent = summary.sent;
  });
  return {
    cancel() {
      timer.cancel();
      if (isTty) io().stderr.write('\n');
    },
  };
}
