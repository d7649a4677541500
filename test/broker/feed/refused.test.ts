import { expect, it } from 'vitest';
import { RefusedRecords } from '../../../broker/feed/index.ts';
import { encodeRecord } from '../../../broker/persistence/state/index.ts';
import { VirtualClock } from '../../../core/base/time/index.ts';

function setUp() {
  const clock = new VirtualClock();
  const missed = { count: 0 };
  const refused = new RefusedRecords(clock, (count) => (missed.count += count));
  refused.hasRules = true;
  const add = (topic: string, shard = 1, bytes = 1): void => {
    const receipt = { shard, receivedMs: 1, isClockSynced: true, account: 'hub' };
    const payload = Buffer.alloc(bytes);
    refused.add(
      encodeRecord({ kind: 'publish', topic, payload, qos: 1, retain: false, stampMs: 1, origin: 'b', receipt }),
    );
  };
  const read = (position = 0, bytesMax = Number.POSITIVE_INFINITY) => {
    const batch = refused.read(position, [[1, 500]], 9, { bytesMax, allows: (topic) => topic !== 'private' });
    return { ...batch, topics: [...batch.messages].map(({ topic }) => topic) };
  };
  return { clock, refused, add, read, missed };
}

it("pages through a consumer's shards, within its link filters", () => {
  const { refused, add, read } = setUp();
  add('other', 2);
  for (const topic of ['a', 'private', 'b']) add(topic);
  const first = read(0, 1);
  const second = read(first.refusedEnd);
  expect([first, second]).toMatchObject([
    { topics: ['a'], hasMore: true, advances: [] },
    { topics: ['b'], hasMore: false },
  ]);
  expect(refused.waitedMs(second.refusedEnd)).toBeUndefined();
});

it('keeps only the newest records, by number, size and age, and counts those that nobody read', async () => {
  const { clock, refused, add, read, missed } = setUp();
  for (let at = 0; at < 4_100; at++) add(`t${at}`);
  expect(read().topics[0]).toBe('t4');
  for (const topic of ['a', 'b', 'c']) add(topic, 1, 2_000_000);
  expect(read().topics).toEqual(['b', 'c']);
  await clock.advance(60_001);
  expect(refused.waitedMs(0)).toBeUndefined();
  expect(missed.count).toBe(5);
});
