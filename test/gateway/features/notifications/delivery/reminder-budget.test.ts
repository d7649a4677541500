import { expect, it } from 'vitest';
import type { AlertNotification } from '../../../../../core/protocol/index.ts';
import { ReminderBudget } from '../../../../../gateway/features/notifications/delivery/reminder-budget.ts';

const MINUTE_MS = 60_000;
const DAY = 1_440;

const reminderOf = (rule: string, reminder: number, more: Partial<AlertNotification> = {}) =>
  ({ id: `${rule}/${reminder}`, rule, device: 'freezer', reminder, ...more }) as AlertNotification;

/** Leaves one alert per interval unacknowledged for four days, and returns when each one's reminders are sent. Times are in minutes. */
function neglect(intervals: number[], restartEvery = Infinity) {
  let saved: number | undefined;
  let budget = new ReminderBudget(() => saved);
  const sent = intervals.map((): number[] => []);
  for (let now = 1; now <= 4 * DAY; now++) {
    if (now % restartEvery === 0) budget = new ReminderBudget(() => saved);
    for (const [at, every] of intervals.entries()) {
      if (now % every > 0) continue;
      if (budget.admits(`to/${at % 2}`, reminderOf(`rule-${at >> 1}`, now / every), now * MINUTE_MS))
        sent[at]!.push(now);
      saved = budget.fullAtMs(now * MINUTE_MS);
    }
  }
  return { budget, sent };
}

const mostInADay = (times: number[]): number =>
  Math.max(...times.map((from) => times.filter((time) => time >= from && time <= from + DAY).length));

it.each([1, 2, 7, 40])('keeps %i alerts within 146 reminders a day, and gives each its share', (count) => {
  const { sent } = neglect(Array(count).fill(1));
  expect(mostInADay(sent.flat())).toBeLessThanOrEqual(146);
  for (const times of sent)
    expect(times.filter((time) => time > 3 * DAY).length).toBeGreaterThanOrEqual(Math.floor(85 / count));
});

it('is not refilled by restarts', () => {
  expect(mostInADay(neglect([1, 1, 5], 60).sent.flat())).toBeLessThanOrEqual(146);
});

it('skips nothing at a moderate rate, nor a rare reminder beside frequent ones', () => {
  expect(neglect([30, 60, 60]).sent.map(({ length }) => length)).toEqual([192, 96, 96]);
  expect(neglect([1, 1, 1, 240]).sent[3]).toHaveLength(24);
});

it("sends a new alert's first reminders on time beside neglected ones", () => {
  const { budget } = neglect([1, 1, 1]);
  const admits = (n: number) => budget.admits('to/0', reminderOf('new', n), (4 * DAY + n) * MINUTE_MS);
  expect([1, 2, 3, 4, 5, 6].filter(admits)).toEqual([1, 2, 3, 4, 5]);
});

it('passes alarms, escalations and retries when it is empty, and recovers from a backward clock step', () => {
  const budget = new ReminderBudget(() => undefined);
  const nowMs = 365 * DAY * MINUTE_MS;
  for (let n = 0; n < 50; n++) budget.admits('to/0', reminderOf(`rule-${n}`, 1), nowMs);
  for (const sent of [reminderOf('new', 0), reminderOf('new', 1, { escalatedTo: ['ann'] }), reminderOf('rule-0', 1)])
    expect(budget.admits('to/0', sent, nowMs)).toBe(true);
  const admitsAt = (ms: number) => budget.admits('to/0', reminderOf('rule-0', 9), ms);
  expect([nowMs, 0, 16 * MINUTE_MS].map(admitsAt)).toEqual([false, false, true]);
});
