import { expect, it } from 'vitest';
import { matchesPattern } from '../../../../../core/protocol/index.ts';
import {
  alertVerdictOf,
  conditionFor,
  movedLocations,
  movedSelector,
  parseSelector,
  ruleOf,
  selectorText,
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

it.each(['', 'cold', '5 °F', '1,500', '-15,5', '0x10', '1e999', 'true'])('never guesses a number in %j', (max) => {
  expect(conditionFor(ruleWith('temperature > @max').condition, 'a', having({ max }))).toBeUndefined();
});

it.each(['temperature > @max@other', 'temperature > @location', '@max > @min', 'temperature > @'])(
  'refuses %s',
  (when) => expect(() => ruleWith(when)).toThrow(expect.objectContaining({ code: 'ALERT_RULE_INVALID' })),
);

it('stores nothing that release 0.6.0 would misread', () => {
  const { when, until, device } = settingsOf({
    when: 't > @max',
    until: 't < @min',
    devices: ['*', 'a'],
    where: ['k=*'],
  });
  expect([when, until]).toEqual(['"t > @max" == "needs Lattice 0.7"', '"t < @min" == "needs Lattice 0.7"']);
  expect(device.split(',').filter((pattern) => matchesPattern(pattern, 'a'))).toEqual([]);
  expect(parseSelector(device)).toEqual({ devices: ['*', 'a'], exclude: [], locations: [], where: ['k=*'] });
});

it('follows renames in terms, and drops no device in a merge', () => {
  const of = (...where: string[]) => parseSelector(selectorText({ where }));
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
