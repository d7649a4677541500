import { LatticeError } from '../../../core/base/errors/index.ts';
import { DAYS, dailyCron, type Runs } from '../../../core/protocol/automations/automation-runs.ts';

export type TimeFlags = Partial<Record<'at' | 'days' | 'cron', string[]>> & { duration?: number[] };

function refuse(problem: string): never {
  throw new LatticeError('USAGE', problem);
}

/** Pairs the start times with their durations, in order. Throws USAGE. */
export function runsFrom({ at, days, cron = [], duration = [] }: TimeFlags): Runs {
  if (at && cron.length > 0) refuse('Give the times with either --at or --cron.');
  if (days && !at) refuse('--days needs --at.');
  if (at?.some((time) => !/^([01]?\d|2[0-3]):[0-5]\d$/.test(time)))
    refuse('Give times from 00:00 to 23:59, as in --at 06:00,18:30.');
  const weekdays = days?.map(
    (text) =>
      DAYS.find((day) => day.toLowerCase() === text.toLowerCase()) ?? refuse('List the days, as in --days mon,thu.'),
  );
  const crons = at?.map((time) => dailyCron(time, weekdays)) ?? cron;
  if (crons.length < 2) return { cron: crons[0], durationMs: duration.at(-1) };
  if (duration.length !== 1 && duration.length !== crons.length)
    refuse(`Give one --duration for all ${crons.length} times, or one for each.`);
  const [first, ...moreRuns] = crons.map((cron, index) => ({ cron, durationMs: duration[index] ?? duration[0]! }));
  return { ...first, moreRuns };
}
