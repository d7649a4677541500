import { expect, it } from 'vitest';
import { writeCheckpoint } from '../../../../broker/persistence/journal/checkpoint-file.ts';
import { type Retained, RetainedStore } from '../../../../broker/persistence/state/index.ts';
import { MemoryLog } from '../../support/memory-log.ts';
import { BOUNDS, newFolder, openStore } from '../../support/store.ts';

let stampMs = 0;

/** A message whose topic and payload total `bytes`. A size of 0 gives a tombstone. */
function entry(topic: string, bytes: number): Retained {
  const payload = Buffer.alloc(Math.max(0, bytes - topic.length));
  return { topic, payload, qos: 1, stampMs: ++stampMs, stampBroker: 'b' };
}

const storeOf = (bytesMax: number) => new RetainedStore({ messagesMax: 99, tombstonesMax: 99, bytesMax });

it('refuses and counts new and growing messages at the byte limit, and keeps the previous value', () => {
  const store = storeOf(10_000);
  const taken = [entry('a', 6_000), entry('b', 4_001), entry('b', 4_000), entry('a', 6_001)].map((one) =>
    store.merge(one),
  );
  expect(taken).toEqual([true, false, true, false]);
  expect([store.bytes, store.refused, [...store.matching('a')][0]?.payload.length]).toEqual([10_000, 2, 5_999]);
});

it('can always replace, shrink and delete, also above the limit', () => {
  const store = storeOf(1);
  for (const one of [entry('a', 6_000), entry('b', 6_000), entry('status', 12)]) store.restore(one);
  for (const one of [entry('a', 6_000), entry('a', 2_000), entry('b', 0), entry('status', 13)]) store.merge(one);
  expect([store.bytes, store.refused]).toEqual([2_000 + 1_024, 0]);
});

it('counts properties and deep topics, and frees expired messages', () => {
  const store = storeOf(1_000_000);
  store.merge({ ...entry('a', 2_000), properties: { encoded: 'x'.repeat(400), expiry: { intervalS: 1, sinceMs: 0 } } });
  expect(store.bytes).toBe(2_400);
  store.expire(5_000);
  store.merge(entry('/'.repeat(107), 200));
  expect(store.bytes).toBe(1_024 + 100 * 256);
});

it('exempts account records, and has a reserve for lock-outs and health', () => {
  const store = storeOf(1);
  const topics = ['mesh/v1/home/d/access', 'mesh/v1/home/b/health', 'mesh/v1/home/d/meta'];
  expect(topics.map((topic) => store.merge(entry(topic, 100)))).toEqual([true, true, false]);
  expect(store.merge(entry('mesh/v1/home/c/health', 5_000_000))).toBe(false);
  expect(store.merge(entry('lattice/v1/home/accounts/d', 5_000_000))).toBe(true);
});

it.each([
  ['the same limit', 5_000, 5_000, 'ab'],
  ['a lower limit', 5_000, 1, 'ab'],
  ['a higher limit', 5_000, 50_000, 'ab'],
  ['a limit where there was none', Number.POSITIVE_INFINITY, 1, 'abc'],
])('has the same messages after a crash and a start with %s', async (_what, before, after, topics) => {
  const [log, folder] = [new MemoryLog(), await newFolder()];
  const open = (bytesMax: number) => openStore(log, folder, { ...BOUNDS, bytesMax });
  const first = await open(before);
  await first.commit({ kind: 'retained', ...entry('a', 2_000) });
  await writeCheckpoint(folder, first.state);
  for (const topic of 'bc') await first.commit({ kind: 'retained', ...entry(topic, 2_000) });
  for (let restarts = 0; restarts < 2; restarts++) {
    const { retained } = (await open(after)).state;
    expect([...retained.entries()].map(({ topic }) => topic).join('')).toBe(topics);
    expect([retained.bytes, retained.bytesMax]).toEqual([2_000 * topics.length, after]);
  }
});

it.each([
  ['retained messages', { messagesMax: 32 }],
  ['retained bytes', { messagesMax: 100, bytesMax: 32 * 1_024 }],
])('keeps a reserve of %s from the account that filled it, also after a restart', (limit, bounds) => {
  const open = () => new RetainedStore({ ...bounds, tombstonesMax: 10 });
  const [store, restarted] = [open(), open()];
  for (let nth = 0; nth < 40; nth++) store.merge({ ...entry(`hub/${nth}`, 100), publisher: `hub/${nth}` });
  expect(store.merge({ ...entry('door', 100), publisher: 'door' })).toBe(true);
  expect(store.quotas.refusals()).toEqual([{ limit, account: 'hub', count: 8 }]);
  for (const each of [...store.entries()].reverse()) restarted.restore(each);
  expect([restarted.size, restarted.merge({ ...entry('more', 100), publisher: 'hub' })]).toEqual([33, false]);
});

it('finds a topic with a wildcard at any level, whichever shard holds it', () => {
  const store = storeOf(99_000);
  for (const topic of ['mesh/v1/home/a/meta', 'mesh/v1/home/b', 'mesh/v1//c', 'mesh/v1/home', 'mesh/v2/a/b', 'a/b']) {
    store.merge(entry(topic, 50));
    const levels = topic.split('/');
    const filters = levels.flatMap((_, at) => [levels.with(at, '+'), [...levels.slice(0, at), '#']]);
    for (const filter of [...filters, [topic, '#']].map((each) => each.join('/')))
      expect([...store.matching(filter)], filter).toContainEqual(expect.objectContaining({ topic }));
  }
});
