import { createTask, validate } from 'node-cron';
import { systemClock, type Timer } from '../../../core/time/index.ts';

/** When a job is due. */
export interface Schedule {
  /** The first time after now, in ms of the wall clock. */
  nextMs(): number;
  /** Calls back each time from now on. */
  start(onDue: () => void): void;
  stop(): void;
}

export function isCronExpression(text: string): boolean {
  return validate(text);
}

/** crontab(5): if day of month and weekday are both restricted, either may match. node-cron requires both, so split them. */
function alternativesOf(expression: string): string[] {
  const fields = expression.trim().split(/\s+/);
  const dayFields = [-3, -1];
  if (dayFields.some((index) => /^[*?]/.test(fields.at(index) ?? '*'))) return [expression];
  return dayFields.map((index) => fields.with(index, '*').join(' '));
}

const SILENT = { info() {}, warn() {}, error() {}, debug() {} };
/** So soon it notices that the clock was set. */
const LOOK_MS_MAX = 30_000;

/** A cron expression, with five fields or a sixth in front for seconds, in UTC: no hour comes twice, at no gateway. */
export function cronSchedule(expression: string): Schedule {
  // It is asked for times alone: started, it would go through each one that a clock set forward has passed over, and after one set back
  // wait for the old time.
  const tasks = alternativesOf(expression).map((each) =>
    createTask(each, () => {}, { timezone: 'UTC', logger: SILENT }),
  );
  const nextMs = (): number => Math.min(...tasks.map((task) => task.getNextRuns(1)[0]!.getTime()));
  let timer: Timer | undefined;
  return {
    nextMs,
    start(onDue) {
      let dueMs = nextMs();
      const look = (): void => {
        const nowMs = systemClock.wallMs();
        // The process was busy at the time: late is better than not at all.
        const isDue = nowMs >= dueMs;
        dueMs = nextMs();
        timer = systemClock.setTimer(Math.min(dueMs - nowMs, LOOK_MS_MAX), look);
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
