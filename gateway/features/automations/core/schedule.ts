import { createTask, validate } from 'node-cron';
import { LatticeError, phrase } from '../../../../core/base/errors/index.ts';
import { MINUTE_MS } from '../../../../core/base/time/units.ts';
import { utcOffsetMs } from '../../../../core/base/time/zones.ts';
import { type Runs, runsOf } from '../../../../core/protocol/automations/automation-runs.ts';
import type { Situation } from './controller.ts';
import type { Rule } from './rule.ts';

const DAY_MINUTES = 1_440;
/** More than any daylight saving shift. */
const SHIFT_MINUTES_MAX = 180;
const DAY_FIELDS = [2, 4];
const WINDOW = /^([01]?\d|2[0-3]):([0-5]\d)-([01]?\d|2[0-3]|24(?=:00)):([0-5]\d)$/;

/** A rule's windows and cron runs in a time zone. Times are counted in minutes since 1970, in UTC or on the local clock. */
export class Schedule {
  readonly #windows: [from: number, to: number][];
  readonly #runs: { matches: (date: Date) => boolean; durationMs: number }[];
  readonly #longestMs: number;
  readonly #timeZone: string;
  /**
   * Progress of the minute-by-minute search for scheduled runs. `minute` is the last minute examined, `local` the same in local time, and
   * `highest` the highest `local` so far, all in minutes since 1970. `startMs` and `endMs` belong to the run found that ends last.
   */
  #scan = { minute: 0, local: 0, highest: 0, startMs: 0, endMs: 0 };

  /** Throws AUTOMATION_INVALID. */
  constructor(rule: Pick<Rule, 'between'> & Runs, timeZone: string) {
    this.#windows = rule.between.map((text) => {
      const [, ...parts] = (WINDOW.exec(text) ?? []).map(Number);
      const [from = 0, to = 0] = [0, 2].map((at) => (parts[at] ?? 0) * 60 + (parts[at + 1] ?? 0));
      if (from !== to) return [from, to];
      throw new LatticeError('AUTOMATION_INVALID', `"${text}" is not a time window such as 22:00-06:00.`);
    });
    this.#runs = runsOf(rule).map(({ cron, durationMs }) => ({ matches: matcherOf(cron), durationMs }));
    this.#longestMs = Math.max(0, ...this.#runs.map(({ durationMs }) => durationMs));
    this.#timeZone = timeZone;
  }

  /** A run in an hour that daylight saving skips starts right after it; one in a repeated hour starts only the first time. */
  at(wallMs: number): NonNullable<Situation['time']> {
    const now = Math.floor(wallMs / MINUTE_MS);
    const first = now - Math.ceil(this.#longestMs / MINUTE_MS);
    if (now < this.#scan.minute || this.#scan.minute < first - SHIFT_MINUTES_MAX)
      this.#scan = { minute: first - SHIFT_MINUTES_MAX, local: 0, highest: 0, startMs: 0, endMs: 0 };
    const scan = this.#scan;
    while (scan.minute < now) {
      scan.minute++;
      scan.local = scan.minute + utcOffsetMs(this.#timeZone, scan.minute * MINUTE_MS) / MINUTE_MS;
      for (let local = scan.highest + 1; scan.minute >= first && local <= scan.local; local++) {
        const startMs = scan.minute * MINUTE_MS;
        for (const { matches, durationMs } of this.#runs)
          if (startMs + durationMs > Math.max(scan.endMs, now * MINUTE_MS) && matches(new Date(local * MINUTE_MS)))
            [scan.startMs, scan.endMs] = [startMs, startMs + durationMs];
      }
      scan.highest = Math.max(scan.highest, scan.local);
    }
    return {
      wallMs,
      isInWindow: this.#isInWindow(scan.local),
      startWallMs: wallMs < scan.endMs ? scan.startMs : undefined,
      endWallMs: scan.endMs,
    };
  }

  /** How much longer the windows allow a run; infinite if that is over an hour, the longest timer of a device. */
  windowLeftMs(wallMs: number): number {
    const localMs = wallMs + utcOffsetMs(this.#timeZone, wallMs);
    const now = Math.floor(localMs / MINUTE_MS);
    for (let local = now; local <= now + 60; local++) if (!this.#isInWindow(local)) return local * MINUTE_MS - localMs;
    return Number.POSITIVE_INFINITY;
  }

  #isInWindow(local: number): boolean {
    const time = local % DAY_MINUTES;
    const isWithin = ([from, to]: [number, number]): boolean =>
      from < to ? from <= time && time < to : time >= from || time < to;
    return this.#windows.length === 0 || this.#windows.some(isWithin);
  }
}

function matcherOf(cron: string): (date: Date) => boolean {
  const fields = cron.trim().split(/\s+/);
  if (fields.length !== 5 || !validate(cron))
    throw new LatticeError(
      'AUTOMATION_INVALID',
      phrase`"${cron}" is not a five-field cron expression, like '0 6 * * *'. Give each further time separately${{ advice: ', or use --at 06:00,18:30' }}.`,
    );
  // crontab(5) matches either of a day of the month and a weekday, node-cron only both.
  const hasBoth = DAY_FIELDS.every((at) => /^[^*?]/.test(fields[at] ?? ''));
  const alternatives = hasBoth ? DAY_FIELDS.map((at) => fields.with(at, '*')) : [fields];
  // `Schedule.at` handles daylight saving itself and passes local times as UTC dates, so node-cron must not convert them again.
  const tasks = alternatives.map((each) => createTask(each.join(' '), () => {}, { timezone: 'UTC' }));
  for (const task of tasks) void task.destroy();
  // node-cron is slow, and a fixed minute rules out most calls.
  const minute = Number(fields[0]);
  return (date) => (Number.isNaN(minute) || minute === date.getUTCMinutes()) && tasks.some((task) => task.match(date));
}
