import { expect, it } from 'vitest';
import { DAY_MS } from '../../../../core/time/units.ts';
import { ruleOf } from '../../../../gateway/features/alerts/core/index.ts';
import { replay } from '../../../../gateway/features/alerts/past/replay.ts';
import { RuleLog } from '../../../../gateway/features/alerts/past/rule-log.ts';

/** Each entry is a day, and the limit that was set on it, if any. */
async function pastOf(entries: [number, number?][], stored: number, log = new RuleLog()) {
  const all = entries.map(([day, limit], at) => {
    const details = { name: 'warm', when: `temperature > ${limit}`, device: '*' };
    const entry = { sequence: at + 1, atMs: day * DAY_MS, act: limit ? 'alert.add' : 'other', details, hash: `${day}` };
    return { value: JSON.stringify(entry) };
  });
  const range = async ({ from }: { from: string }) => ({ keyValues: all.slice(Number(from.slice(-8)) - 1) });
  const rule = ruleOf({ name: 'warm', when: `temperature > ${stored}`, device: '*', createdAtMs: 8 * DAY_MS } as never);
  const { rules, unknown } = await log.past({ range } as never, [rule], [], 100 * DAY_MS);
  return {
    rules: rules.map((each) => `${each.checks[0]?.limit} from ${each.fromMs / DAY_MS}${each.isUnproven ? '?' : ''}`),
    unknown: unknown.map((span) => span.map((ms) => Math.max(0, ms / DAY_MS))),
  };
}

it.each([0, 50, 500])('does not trust a change that a wrong clock dated on day %i', async (day) => {
  expect(await pastOf([[1], [2, 5], [3], [day, 9], [6], [7]], 9)).toEqual({
    rules: ['5 from 2', `9 from ${day ? 6 : 3}`],
    unknown: [
      [0, 1],
      [3, 6],
    ],
  });
});

it('doubts a rule that differs from the log', async () => {
  expect(
    (
      await pastOf(
        [
          [1, 4],
          [2, 5],
        ],
        9,
      )
    ).rules,
  ).toEqual(['4 from 1', '5 from 2?', '9 from 8?']);
});

it('reads the log again after a rollback', async () => {
  const log = new RuleLog();
  await pastOf([[1], [2, 5]], 5, log);
  expect((await pastOf([[1], [3, 6], [4]], 6, log)).rules).toEqual(['6 from 3']);
});

it.each([
  { from: 'old', to: 'new', untilMs: 9, firstMs: 1 },
  { from: 'new', to: 'old', firstMs: 5 },
])('keeps the pasts of both sensors in a merge as $to', (move) => {
  const added = { atMs: 5, act: 'alert.add', details: { name: 'warm', when: 'temperature > 5', device: 'new' } };
  const { places } = replay([added], [{ ...move, kind: 'merge', atMs: 9 } as never], [], []);
  expect(places.filter(({ device }) => device === move.to)).toMatchObject([
    { name: 'new', fromMs: 5, toMs: 9 },
    { name: 'old', toMs: 9 },
    { name: move.to, fromMs: 9 },
  ]);
});
