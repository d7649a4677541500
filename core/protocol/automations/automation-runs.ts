/* An automation's start times, as cron expressions and as people write them, and the defaults that the console shows. It needs no zod. */

export const SAFE_DEFAULT = 'off';
export const DEVICE_TIMER_MS_DEFAULT = 300_000;
export const OVERRIDE_MS_DEFAULT = 3_600_000;
export const RUNS_MAX = 24;
export const DAYS = ['Mon', 'Tue', 'Wed', 'Thu', 'Fri', 'Sat', 'Sun'];
const DAILY = /^(\d+) (\d+) \* \* (\*|[1-7](?:,[1-7])*)$/;

export type Run = { cron: string; durationMs: number };
export type Runs = { cron?: string | undefined; durationMs?: number | undefined; moreRuns?: Run[] | undefined };

export function runsOf({ cron, durationMs = 0, moreRuns = [] }: Runs): Run[] {
  return cron === undefined ? [] : [{ cron, durationMs }, ...moreRuns];
}

/**
 * The state in which a switch is left when its automation stops controlling it, as after a pause. This is `rule.safe`, except that a rule
 * with both a condition (`when`) and a schedule (`cron`) ends `off`. For such a rule, `safe: 'on'` only means "run on schedule even without
 * a reading".
 */
export function finalState(rule: Runs & { safe: 'on' | 'off'; when?: string | undefined }): 'on' | 'off' {
  return rule.cron !== undefined && rule.when !== undefined ? 'off' : rule.safe;
}

/** Builds the cron expression for a start at `time` (HH:MM) on `days`, which are a subset of DAYS. */
export function dailyCron(time: string, days = DAYS): string {
  const [hour, minute] = time.split(':').map(Number);
  const numbers = DAYS.flatMap((day, at) => (days.includes(day) ? at + 1 : []));
  return `${minute} ${hour} * * ${numbers.length === DAYS.length ? '*' : numbers}`;
}

/** The inverse of `dailyCron`; undefined for any other expression. */
export function dailyOf(cron = ''): { time: string; days: string[] } | undefined {
  const [, minute = '', hour, numbers = ''] = DAILY.exec(cron) ?? [];
  const days = DAYS.filter((_, at) => numbers === '*' || numbers.includes(String(at + 1)));
  return hour ? { time: `${hour.padStart(2, '0')}:${minute.padStart(2, '0')}`, days } : undefined;
}
