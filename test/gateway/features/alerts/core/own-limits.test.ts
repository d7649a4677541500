import { expect, it } from 'vitest';
import {
  alertVerdictOf,
  conditionFor,
  movedLocations,
  movedSelector,
  ruleOf,
  selectorOf,
  selects,
  settingsOf,
  type Threshold,
  whenFor,
} from '../../../../../gateway/features/alerts/core/index.ts';

const ruleWith = (when: string, until?: string) => ruleOf(settingsOf({ when, until }) as never);
const having = (attributes: Record<string, string>) => ({ factsOf: () => ({ attributes }) });

it.each([
  ['temperature > @max', undefined, 'temperature > -15', 'clear band breach breach'],
  ['temperature>@MAX', undefined, 'temperature>-15', 'clear band breach breach'],
  ['@max < temperature', undefined, '-15 < temperature', 'clear band breach breach'],
  ['any temperature > @max + 2', undefined, 'any temperature > -13', 'clear clear clear breach'],
  ['temperature - @max > 2', undefined, 'temperature - -15 > 2', 'clear clear clear breach'],
  [
    'temperature < @min or temperature > @max',
    undefined,
    'temperature < -18 or temperature > -15',
    'breach band breach breach',
  ],
  ['temperature > -13', 'temperature < @max', undefined, 'clear clear band breach'],
  // An `until` that overlaps the condition must not keep the alert from starting.
  ['temperature > @max', 'temperature < @max + 3', 'temperature > -15', 'clear band breach breach'],
])('fills in %s until %s', (when, until, text, levels) => {
  const [rule, source] = [ruleWith(when, until), having({ min: '−18', max: '-15' })];
  const own = conditionFor(rule.condition as Threshold, 'a', source)!;
  const levelAt = (value: number) => alertVerdictOf(own, undefined, () => [{ metric: 'temperature', value }]).level;
  expect([-20, -15.2, -14, -12].map(levelAt).join(' ')).toBe(levels);
  expect(whenFor(rule, 'a', source)).toBe(text ?? when);
  expect([rule.when, rule.until]).toEqual([when, until]);
});

it.each(['', 'cold', '5 kg', '1,500', '1,5,5', '1.000,5', '0x10', '1e999', 'true'])(
  'never guesses a number in %j',
  (max) => {
    expect(conditionFor(ruleWith('temperature > @max').condition, 'a', having({ max }))).toBeUndefined();
  },
);

it('reads a decimal comma that cannot separate thousands', () => {
  expect(whenFor(ruleWith('temperature > @max'), 'a', having({ max: '-15,5' }))).toBe('temperature > -15.5');
});

it.each(['temperature > @max@other', 'temperature > @location', '@max > @min', 'temperature > @'])(
  'refuses %s',
  (when) => expect(() => ruleWith(when)).toThrow(expect.objectContaining({ code: 'ALERT_RULE_INVALID' })),
);

it('follows renames in terms, and drops no device in a merge', () => {
  const of = (...where: string[]) => selectorOf({ where });
  const change = { kind: 'location', from: 'North', to: 'Hill', by: 'ada' } as const;
  expect(movedLocations(of('location=NORTH'), { ...change, keepsFrom: true }).where).toEqual([
    'location=NORTH',
    'location=Hill',
  ]);
  expect(movedLocations(of('location=NORTH', 'location=Hill'), change).where).toEqual(['location=Hill']);
  expect(movedLocations(of('location!=N*'), change).where).toEqual(['location!=N*', 'location!=Hill']);
  expect(movedLocations(of('location!=North'), { ...change, isMerge: true }).where).toEqual(['location!=North']);
  expect(movedSelector(of('name=a', 'type=a'), 'a', 'b')).toMatchObject({
    devices: ['*'],
    where: ['name=b', 'type=a'],
  });
});

it.each([
  ['name!=test-*', 'a', true],
  ['name!=test-1', 'a', true],
  ['name=a name!=test-* name!=*-1 type=', 'a', true],
  ['name!=test-* name!=a', 'a', false],
  ['name!=a', 'a', false],
  ['name!=test-* name=b', 'a', false],
  ['name!=test-*', 'test-0', false],
])('%s covers %s after a rename to test-1 as before', (terms, from, isCovered) => {
  const before = selectorOf({ where: terms.split(' ') });
  for (const isMerge of [false, true]) {
    const after = selectorOf(movedSelector(before, from, 'test-1', isMerge));
    // A merge leaves its target covered.
    const isKept = isMerge && selects(before, 'test-1');
    expect([selects(before, from), selects(after, 'test-1')]).toEqual([isCovered, isCovered || isKept]);
    for (const other of ['b', 'test-2', 'x-1']) expect(selects(after, other), other).toBe(selects(before, other));
    expect(selectorOf(movedSelector(after, from, 'test-1', isMerge))).toEqual(after);
  }
});
