import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { deviceId, fieldName, isFieldName, isMeshName, type NormalReading } from '../../../../core/protocol/index.ts';
import { LooseJson } from '../../../../core/protocol/payload/loose-json.ts';
import { canonicalReading, normaliseObject } from '../../../../core/protocol/payload/normalise.ts';
import { parseJsonExactly } from '../../../../core/protocol/payload/values.ts';
import { cases } from '../../../support/tier.ts';
import { decode, NOW_MS, pointOf } from './support.ts';

const RUNS = { numRuns: cases(1_000) };
const text = fc.oneof(fc.string({ unit: 'binary' }), fc.string({ maxLength: 120, size: 'max' }));
const key = fc.oneof(text, {
  weight: 3,
  arbitrary: fc.constantFrom(
    ...'a b a.b a~2 0 a_text a_text.value time device name value unit unavailable power data __proto__ constructor'.split(
      ' ',
    ),
  ),
});
const number = fc.integer({ min: -1e6, max: 1e6 }).map((whole) => whole + 0.5);
const leaf = fc.oneof(number, fc.constantFrom(null, true, 'ON', 'nan', '1.5', 'eco', '5 V'));
const { tree } = fc.letrec((tie) => ({
  tree: fc.oneof(
    { maxDepth: 4 },
    leaf,
    fc.array(tie('tree'), { maxLength: 4 }),
    fc.dictionary(key, tie('tree'), { maxKeys: 5 }),
  ),
}));
const label = fc.constantFrom(...'bn bt bv bu n u v s t vs vb ts seq boot tq time'.split(' '));
const json = fc
  .oneof(tree, fc.jsonValue(), fc.array(fc.dictionary(label, fc.oneof(leaf, key, fc.double()), { maxKeys: 4 })))
  .map((value) => JSON.stringify(value));
const damaged = fc
  .tuple(json, fc.nat(40), fc.constantFrom('', '\0', ',', '"', 'nan', '}'))
  .map(([whole, at, noise]) => whole.slice(0, at) + noise + whole.slice(at + 1));
const payloads = fc.oneof(json, damaged, fc.uint8Array());
const topics = fc.constantFrom('d1/state', 'd1/backfill', 'd1/level');

/** Fails on an internal error, which `decodeMessage` would wrap. */
function outcomes(...args: Parameters<typeof decode>): (NormalReading | string)[] {
  try {
    return decode(...args).map(({ reading, error }) => reading ?? String(error?.code));
  } catch (error) {
    if (!(error instanceof LatticeError) || error.cause !== undefined) throw error;
    return [error.code];
  }
}

function numbersIn(value: unknown): unknown[] {
  if (typeof value === 'object' && value !== null) return Object.values(value).flatMap(numbersIn);
  return typeof value === 'number' ? [value] : [];
}

it('gives readings or a coded error for any input, the same each time', async () => {
  await fc.assert(
    fc.property(payloads, payloads, topics, (payload, other, topic) => {
      const first = outcomes(payload, topic);
      outcomes(other, topic);
      expect(outcomes(payload, topic)).toEqual(first);
    }),
    RUNS,
  );
});

it("derives a field's type from its name alone, so that devices cannot conflict", async () => {
  await fc.assert(
    fc.property(payloads, topics, (payload, topic) => {
      for (const reading of outcomes(payload, topic).filter((each) => typeof each !== 'string')) {
        for (const [name, value] of Object.entries(pointOf(reading).fields)) {
          expect(typeof value).toBe(name === 'seq' ? 'bigint' : /^(boot|tq)$|_text$/.test(name) ? 'string' : 'number');
          expect(name).not.toMatch(/^(time|site|device)$|["\\\n]/);
        }
      }
    }),
    RUNS,
  );
});

it('stores every number or reports a limit', async () => {
  await fc.assert(
    fc.property(tree, fc.constantFrom('d1/state', 'd1/level'), (value, topic) => {
      const readings = outcomes(JSON.stringify(value), topic).filter((each) => typeof each !== 'string');
      if (readings.some(({ issues }) => issues?.some(({ reason }) => reason.includes('limit')))) return;
      const stored = readings.flatMap((reading) => Object.values(pointOf(reading).fields));
      expect(stored).toEqual(expect.arrayContaining(numbersIn(value)));
    }),
    RUNS,
  );
});

it('gives the same reading on the fast path and the general one', async () => {
  const flat = fc.record(
    { ts: fc.constant(NOW_MS), seq: fc.nat(3), a: leaf, power: leaf, id: leaf },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(flat, (object) => {
      const fast = canonicalReading(object, NOW_MS);
      fc.pre(fast !== undefined);
      expect({
        ...normaliseObject(object, { timeZone: 'UTC', receivedMs: NOW_MS, nowMs: NOW_MS }),
        isCanonical: true,
      }).toEqual(fast);
    }),
    RUNS,
  );
});

it('parses valid JSON as the strict parser does', async () => {
  await fc.assert(
    fc.property(fc.json({ maxDepth: 5, stringUnit: 'binary' }), (valid) => {
      expect(new LooseJson(valid).values()).toEqual([parseJsonExactly(valid)]);
    }),
    RUNS,
  );
});

it('maps different names to different valid names', async () => {
  const names = [
    ...new Set((await fc.sample(text, { ...RUNS, numRuns: cases(5_000) })).map((name) => name.normalize())),
  ];
  expect(new Set(names.map(fieldName).filter(isFieldName)).size).toBe(names.length);
  expect(new Set(names.map(deviceId).filter(isMeshName)).size).toBe(names.length);
});
