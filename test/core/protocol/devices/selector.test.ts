import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { attributeKeySchema, matchesWhere, splitTerms, whereSchema } from '../../../../core/protocol/index.ts';
import { SEED } from '../../../support/seed.ts';

const FACTS = { location: 'Store 01', area: 'Shed', firmware: '1.2.3', attributes: { type: 'Freezer', max: '-15' } };

// biome-ignore format: a table
it.each<[string, boolean]>([
  ['type=freezer', true], ['TYPE = FREEZER', true], ['type=freez', false], ['type=free*', true], ['max=-15', true],
  ['location=Store 01', true], ['location=Store 0', false], ['location=Shed', false], ['location="store 01" type=freezer', true],
  ['type=fridge type=freezer', true], ['type=freezer, max=4', false], ['type=freezer type!=free*', false], ['firmware!=1.2.*', false],
  ['name=fr-*', true], ['name=FR-*', false], ['model=*', false], ['model=', true], ['type=', false], ['owner!=x', true],
  ['constructor=*', false], ['freezer', false], ['type==freezer', false],
])('%s: %s', (text, isMatch) => expect(matchesWhere(splitTerms(text), 'fr-1', FACTS)).toBe(isMatch));

it.each(['state', 'battery', 'kind', 'label', 'device', 'site', 'password'])('refuses the key %s', (key) => {
  expect(attributeKeySchema.safeParse(key).success).toBe(false);
  expect(() => whereSchema.parse([`${key.toUpperCase()}!=x`])).toThrow(`not by ${key}`);
});

it('takes the location that a device declares only if none is set', () => {
  expect(matchesWhere(['location=shed'], 'a', { area: 'Shed' })).toBe(true);
});

it(`matches a model of sets (seed ${SEED})`, () => {
  const random = seededRandom(SEED);
  const pick = (from: string[]): string => from[Math.floor(random.next() * from.length)]!;
  const [keys, values] = [
    ['a', 'b', 'c'],
    ['x', 'y', 'x y', ''],
  ];
  for (let round = 0; round < 500; round++) {
    const attributes = Object.fromEntries(keys.map((key) => [key, pick(values)]));
    const terms = Array.from({ length: round % 5 }, () => [pick(keys), pick(['=', '=', '!=']), pick(values)]);
    const expected = keys.every((key) => {
      const listed = (operator: string) =>
        terms.filter((term) => term[0] === key && term[1] === operator).map((term) => term[2]);
      return (
        (listed('=').length === 0 || listed('=').includes(attributes[key])) && !listed('!=').includes(attributes[key])
      );
    });
    const typed = terms.map((term) => term.join('')).join(' ');
    expect(matchesWhere(splitTerms(typed), 'd', { attributes }), typed).toBe(expected);
  }
});
