import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { quoteIdentifier, quoteLiteral, regexOfAny } from '../../../../core/clients/store-client/index.ts';
import { parseQuery } from '../../../../store/influxql/index.ts';

const special = fc.constantFrom(...'\\\'"\n\r\t/n.*|()[]{}^$;- ');
const text = fc.string({ unit: fc.oneof(special, fc.string({ unit: 'grapheme', maxLength: 1 })), maxLength: 8 });

function conditionOf(condition: string) {
  const statements = parseQuery(`SELECT v FROM m WHERE ${condition}`);
  expect(statements).toHaveLength(1);
  return statements[0].where;
}

test('the parser reads back every quoted identifier and literal', async () => {
  await fc.assert(
    fc.property(text, text, (name, value) => {
      expect(conditionOf(`${quoteIdentifier(name)} = ${quoteLiteral(value)}`)).toMatchObject({
        left: { type: 'ref', name },
        right: { type: 'string', value },
      });
    }),
    { numRuns: 2_000, examples: [['/', '/']] },
  );
});

test('a regular expression matches the given texts and no others', async () => {
  await fc.assert(
    fc.property(fc.array(text, { minLength: 1, maxLength: 3 }), text, (texts, other) => {
      const { regex } = conditionOf(`device =~ ${regexOfAny(texts)}`).right;
      const near = texts.flatMap((one) => [`${one}\n`, `x${one}`, one.replace(/\W/u, 'x')]);
      for (const one of [...texts, ...near, other]) expect(regex.test(one)).toBe(texts.includes(one));
    }),
    { numRuns: 500 },
  );
});
