import { expect, it } from 'vitest';
import { DAY_MS } from '../../../../core/base/time/units.ts';
import { HEAD_KEY, markRollback } from '../../../../gateway/cluster/audit-log/index.ts';
import { ruleOf, settingsOf } from '../../../../gateway/features/alerts/core/index.ts';
import { replay } from '../../../../gateway/features/alerts/past/replay.ts';
import { RuleLog } from '../../../../gateway/features/alerts/past/rule-log.ts';

/**
 * Reconstructs a rule's history from a fake audit log. Each entry is [day, temperature limit set on that day]; one without a limit is an
 * unrelated event, and day -1 gives corrupt JSON. `stored` is the rule's current limit.
 */
async function pastOf(entries: [number, number?][], stored: number, log = new RuleLog(), marks: object[] = []) {
  const all = entries.map(([day, limit], at) => {
    const details = { name: 'warm', when: `temperature > ${limit}`, device: '*' };
    const entry = { sequence: at + 1, atMs: day * DAY_MS, act: limit ? 'alert.add' : 'other', details, hash: `${day}` };
    return { value: day < 0 ? '{' : JSON.stringify(entry) };
  });
  const range = async ({ from }: { from: string }) => ({
    keyValues: from ? all.slice(Number(from.slice(-8)) - 1) : marks,
  });
  const rule = ruleOf({
    name: 'warm',
    ...settingsOf({ when: `temperature > ${stored}` }),
    createdAtMs: 8 * DAY_MS,
  } as never);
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

it('doubts a limit from a damaged entry until its next change', async () => {
  const { unknown } = await pastOf([[1], [2, 10], [-1, 5], [4], [9, 8]], 8);
  expect(unknown.map(String)).toEqual(['0,1', '2,4', '2,9']);
});

it.each([
  { modRevision: 7, day: 5, lost: ['2,5'] },
  { modRevision: 7, day: 1, lost: ['2,9'] },
  { modRevision: 11, day: 5, lost: [] },
])('knows no limits in $lost after a rollback on day $day', async ({ modRevision, day, lost }) => {
  const marks: object[] = [];
  const range = async () => ({ keyValues: [{ key: HEAD_KEY, value: '{"sequence":2}', modRevision }] });
  await markRollback({ range, put: (key: string) => marks.push({ key }) } as never, 10, day * DAY_MS);
  expect((await pastOf([[1], [2, 5], [9]], 5, undefined, marks)).unknown.map(String)).toEqual(['0,1', ...lost]);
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

it.each([
  ['0.5.0', {}, ['old']],
  ['a later release', { replaced: 'old' }, ['old', 'new']],
])('lists the silences as a merge by %s left them', (_, logged, devices) => {
  const [name, names] = ['warm', { from: 'old', to: 'new' }];
  const changes = [
    { atMs: 1, act: 'alert.add', details: { name, when: 'temperature > 5', device: 'old' } },
    { atMs: 2, act: 'alert.silence', details: { name, device: 'old', between: '02:00-03:00' } },
    { atMs: 4, act: 'alert.edit', details: { name, ...names, ...logged } },
  ];
  const merge = { kind: 'merge', ...names, atMs: 3, untilMs: 3, firstMs: 0 };
  expect(replay(changes, [merge as never], [], []).silences.map(({ device }) => device)).toEqual(devices);
});
