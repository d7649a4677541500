import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { codeOf } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { decodeDelta, encodeDelta } from '../../../../gateway/cluster/crdt/codec/index.ts';
import { NO_FLOOR, type StateValue } from '../../../../gateway/cluster/crdt/core/index.ts';
import { decodeMessage, encodeMessage, type SyncMessage } from '../../../../gateway/cluster/crdt/sync/index.ts';
import { cases } from '../../../support/tier.ts';
import { at, copyOf, replicaNamed } from './replicas.ts';

const value: fc.Arbitrary<StateValue> = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.integer(),
  fc.tuple(fc.integer({ min: -99_999, max: 99_999 }), fc.constantFrom(10, 100, 1_000, 10_000)).map(([n, by]) => n / by),
  fc.maxSafeInteger(),
  fc.string(),
  fc.boolean(),
  fc.constant(null),
  fc.uint8Array({ maxLength: 40 }),
  fc.jsonValue({ maxDepth: 2 }).filter((json) => typeof json === 'object' && json !== null) as fc.Arbitrary<StateValue>,
);

test('every value round-trips', async () => {
  await fc.assert(
    fc.property(fc.array(value, { minLength: 1, maxLength: 20 }), (values) => {
      const state = replicaNamed('a');
      for (const [nth, each] of values.entries()) state.write(at(`=${nth}`), each);
      const { entries } = decodeDelta(encodeDelta(state.since(new Map())));
      // Compare as JSON text, since a -0 inside an object is encoded as JSON and comes back as 0.
      expect(entries.map((entry) => JSON.stringify(entry.value))).toEqual(values.map((each) => JSON.stringify(each)));
      entries.forEach((entry, nth) => {
        const [written, read] = [values[nth], entry.value];
        if (typeof written === 'number') expect(read).toBe(written);
        if (written instanceof Uint8Array) expect(read).toEqual(written);
      });
    }),
    { numRuns: cases(200) },
  );
});

function someDelta(): Buffer {
  const [a, b] = [replicaNamed('a'), replicaNamed('b')];
  for (let n = 0; n < 20; n++)
    a.write(at(['=x', '~y', '+z'][n % 3] as string, `doc ${n % 4}`), n % 5 === 0 ? 'text' : n / 10);
  b.join(a.since(new Map()));
  b.write(at('~y', 'doc 1'), { nested: [1, 2] });
  a.write(at('~y', 'doc 1'), 4);
  a.join(b.since(a.vector()));
  a.write(at('+z', 'doc 2'), undefined);
  return encodeDelta(a.since(new Map()));
}

test('a delta with a flipped bit or truncated is fully decoded, or refused with a code', () => {
  const bytes = someDelta();
  const random = seededRandom('garbage');
  for (let n = 0; n < 3_000; n++) {
    const broken = Buffer.from(bytes);
    for (let flips = 0; flips <= random.below(3); flips++) {
      const place = random.below(broken.length);
      broken[place] = (broken[place] as number) ^ (1 << random.below(8));
    }
    const cut = random.next() < 0.3 ? broken.subarray(0, random.below(broken.length)) : broken;
    try {
      copyOf(replicaNamed('c')).join(decodeDelta(cut));
    } catch (error) {
      expect(codeOf(error)).toBe('STATE_DELTA_INVALID');
    }
  }
});

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['bytes behind its end', (bytes) => Buffer.concat([bytes, Buffer.of(0)])],
  ['another version', (bytes) => Buffer.concat([Buffer.of(9), bytes.subarray(1)])],
  ['nothing', () => Buffer.alloc(0)],
  ['random bytes', () => Buffer.from(Array.from({ length: 500 }, (_, n) => (n * 7919) % 256))],
])('a delta with %s is refused', (_, spoil) => {
  expect(() => decodeDelta(spoil(someDelta()))).toThrow(expect.objectContaining({ code: 'STATE_DELTA_INVALID' }));
});

test('a write that its sender cannot have known is refused', () => {
  const state = replicaNamed('a');
  state.write(at('=x'), 1);
  const delta = state.since(new Map());
  const [entry] = delta.entries;
  if (entry === undefined) throw new Error('no entry');
  for (const wrong of [
    { ...delta, entries: [{ ...entry, counter: 2 }] },
    { ...delta, entries: [{ ...entry, replica: 'site/nobody~1' }] },
    { ...delta, entries: [{ ...entry, replica: 'no replica' }] },
    { ...delta, entries: [{ ...entry, leaf: 'x' }] },
    { ...delta, entries: [{ ...entry, beside: [{ replica: 'site/a~1', counter: 7 }] }] },
    { ...delta, from: new Map([['site/a~1', 5]]) },
    { ...delta, floor: { ...NO_FLOOR, vector: new Map([['site/a~1', 5]]) } },
  ]) {
    expect(() => decodeDelta(encodeDelta(wrong))).toThrow(expect.objectContaining({ code: 'STATE_DELTA_INVALID' }));
  }
});

test('each message round-trips', () => {
  const vector = new Map([['site/a~1', 3]]);
  const sums = Buffer.alloc(512, 7);
  const floor = { vector, epoch: 2, stampMs: 1_700_000_000_000.5 };
  const messages: SyncMessage[] = [
    {
      type: 'digest',
      replica: 'site/a~1',
      vector,
      wantsReply: true,
      groups: sums,
      reports: [{ of: 'a', vector, at: vector }],
    },
    { type: 'digest', replica: 'site/a~1', vector, wantsReply: false, reports: [] },
    { type: 'delta', delta: decodeDelta(someDelta()) },
    { type: 'delta', delta: { from: new Map(), to: vector, floor, entries: [] } },
    { type: 'groups', cause: 'missed', vector, groups: sums },
    { type: 'wantGroups', cause: 'diverged', vector, groups: [1, 63] },
    { type: 'sums', cause: 'missed', vector, groups: [{ group: 4, sums }] },
    { type: 'wantBuckets', cause: 'missed', vector, buckets: [0, 4_095] },
    { type: 'buckets', cause: 'missed', vector, at: vector, floor, buckets: [{ bucket: 3, entries: [] }], news: [] },
  ];
  for (const message of messages) expect(decodeMessage(encodeMessage(message))).toEqual(message);
});
