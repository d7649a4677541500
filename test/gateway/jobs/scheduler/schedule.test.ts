import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { cronSchedule, jobsConfigSchema } from '../../../../gateway/jobs/scheduler/index.ts';

describe('a cron schedule', () => {
  it('fires at each scheduled time until it is stopped', async () => {
    const schedule = cronSchedule('* * * * * *');
    const nextMs = schedule.nextMs();
    const times: number[] = [];
    const seen = Promise.withResolvers<void>();
    schedule.start(() => {
      times.push(Date.now());
      if (times.length === 2) seen.resolve();
    });
    await seen.promise;
    schedule.stop();
    expect(times[0]).toBeGreaterThanOrEqual(nextMs - 50);
    expect(times[1]).toBeGreaterThan(times[0]!);
    await new Promise((resolve) => setTimeout(resolve, 1_500));
    expect(times).toHaveLength(2);
  });

  describe('when the clock of the machine is set', () => {
    const MINUTE_MS = 60_000;
    const DAY_MS = 1_440 * MINUTE_MS;
    let due = 0;
    const schedule = cronSchedule('* * * * *');
    beforeEach(() => {
      vi.useFakeTimers({ now: Date.UTC(2026, 0, 1) });
      due = 0;
      schedule.start(() => due++);
    });
    afterEach(() => {
      schedule.stop();
      vi.useRealTimers();
    });

    it('forward by days, as after a start without the network, is due once and not for each time in between', () => {
      vi.setSystemTime(Date.now() + 3 * DAY_MS);
      vi.advanceTimersByTime(MINUTE_MS);
      expect(due).toBeGreaterThanOrEqual(1);
      expect(due).toBeLessThanOrEqual(2);
    });

    it('back by a day, goes on at once', () => {
      vi.setSystemTime(Date.now() - DAY_MS);
      vi.advanceTimersByTime(3 * MINUTE_MS);
      expect(due).toBeGreaterThanOrEqual(2);
      expect(due).toBeLessThanOrEqual(3);
    });
  });

  it.each([
    ['0 0 13 * 5', [2, 9, 13, 16]],
    ['0 0 0 13 * fri', [2, 9, 13, 16]],
    ['0 0 * * 7', [4, 11, 18, 25]],
    ['0 0 5,13 * *', [5, 13]],
    // As in cron, a day field that starts with * counts as unrestricted, so day of month and day of week must both match.
    ['0 0 */2 * 5', [9, 23]],
    ['@weekly', [4, 11]],
  ])('%s runs on the days %j of January 2026, as in crontab', (expression, days) => {
    vi.useFakeTimers({ now: Date.UTC(2026, 0, 1, 12) });
    onTestFinished(() => void vi.useRealTimers());
    const schedule = cronSchedule(expression);
    for (const day of days) {
      expect(schedule.nextMs()).toBe(Date.UTC(2026, 0, day));
      vi.setSystemTime(Date.UTC(2026, 0, day, 12));
    }
    schedule.stop();
  });

  it('is in UTC', () => {
    expect(new Date(cronSchedule('30 3 * * *').nextMs()).toISOString()).toMatch(/T03:30:00\.000Z$/);
  });

  it('in a configuration must be valid, or off', () => {
    expect(jobsConfigSchema.parse({ 'store-usage': 'off' })).toEqual({
      'ledger-verify': '0 3 * * *',
      retention: '30 * * * *',
      repair: '*/5 * * * *',
      rollups: '* * * * *',
      'store-usage': 'off',
      consumption: '*/5 * * * *',
    });
    for (const text of ['', 'hourly', '61 * * * *', '0 0 31 2 *', '* * *']) {
      expect(jobsConfigSchema.safeParse({ 'ledger-verify': text }).success).toBe(false);
    }
    expect(jobsConfigSchema.safeParse({ unknown: '* * * * *' }).success).toBe(false);
  });
});
