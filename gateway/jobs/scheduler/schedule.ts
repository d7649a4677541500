import { createTask, validate } from 'node-cron';
import { systemClock, type Timer } from '../../../core/base/time/index.ts';

export interface Schedule {
  /** The next due time on the wall clock. */
  nextMs(): number;
  /** Calls onDue at each due time from now on. */
  start(onDue: () => void): void;
  stop(): void;
}

export function isCronExpression(text: string): boolean {
  return validate(text);
}

/** Splits a cron expression that restricts both day of month and weekday in two: crontab(5) matches either, node-cron only both. */
function alternativesOf(expression: string): string[] {
  const fields = expression.trim().split(/\s+/);
  const dayFields = [-3, -1];
  if (dayFields.some((index) => /^[*?]/.test(fields.at(index) ?? '*'))) return [expression];
  return dayFields.map((index) => fields.with(index, '*').join(' '));
}

const SILENT = { info() {}, warn() {}, error() {}, debug() {} };
/** Maximum timer delay, so that a step of the wall clock is noticed within this time. */
const POLL_MS_MAX = 30_000;

/**
 * A cron expression with five fields, or six with seconds first. It uses UTC by default, so that daylight saving time repeats no hour and
 * all gateways agree.
 */
export function cronSchedule(expression: string, timezone = 'UTC'): Schedule {
  // Use node-cron only to compute times. Its scheduler would step through every time skipped by a forward clock step, and keep
  // waiting after a backward one.
  const tasks = alternativesOf(expression).map((each) => createTask(each, () => {}, { timezone, logger: SILENT }));
  const nextMs = (): number => Math.min(...tasks.map((task) => task.getNextRuns(1)[0]!.getTime()));
  let timer: Timer | undefined;
  return {
    nextMs,
    start(onDue) {
      let dueMs = nextMs();
      let lastMs = systemClock.wallMs();
      const look = (): void => {
        const nowMs = systemClock.wallMs();
        // If the process was busy at the due time, run late rather than skip.
        const isDue = nowMs >= dueMs;
        // Recomputes the due time only once it has passed or the clock was set back, since node-cron needs milliseconds of CPU for that.
        if (isDue || nowMs < lastMs) dueMs = nextMs();
        lastMs = nowMs;
        timer = systemClock.setTimer(Math.min(dueMs - nowMs, POLL_MS_MAX), look);
        if (isDue) onDue();
      };
      look();
    },
    stop() {
      timer?.cancel();
      for (const task of tasks) void task.destroy();
    },
  };
}
