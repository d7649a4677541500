import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { PnCounter, type SharedState } from '../../../../../gateway/cluster/crdt/index.ts';
import { folder, gateway, open } from '../gateways.ts';
import { at, bytesOf, valuesAt } from '../replicas.ts';

/** Copies the folder as a killed process would leave it. */
async function leftBy(directory: string): Promise<string> {
  const left = await folder();
  const isLeft = (path: string) => !path.includes('/lock-') && !path.endsWith('.tmp');
  await cp(directory, left, { recursive: true, filter: isLeft });
  return left;
}

async function durable(shared: SharedState): Promise<void> {
  await shared.durable(shared.state.vector(), 5_000);
}

test('durable writes survive a process crash', async () => {
  const directory = await folder();
  const first = await gateway('a', directory);
  for (let n = 0; n < 200; n++) first.write(at('=x', `doc ${n}`), n);
  await durable(first);
  const again = await gateway('a', await leftBy(directory));
  expect(bytesOf(again.state)).toEqual(bytesOf(first.state));
  expect(again.state.replica).toBe(first.state.replica);
});

test('a checkpoint written during changes, plus the later log, gives the same state', async () => {
  const directory = await folder();
  const shared = await gateway('a', directory);
  const text = 'x'.repeat(2_000);
  for (let n = 0; n < 3_000; n++) shared.write(at('=x', `doc ${n}`), `${text}${n}`);
  await durable(shared);
  for (let n = 0; shared.counters.checkpoints === 0; n++) {
    for (let i = 0; i < 20; i++)
      shared.write(at(i % 3 === 0 ? '+y' : '=x', `doc ${(n * 20 + i) % 3_000}`), i % 7 === 0 ? undefined : n);
    await new Promise(setImmediate);
  }
  await durable(shared);
  const again = await gateway('a', await leftBy(directory));
  expect(again.state.sizes).toEqual(shared.state.sizes);
  expect(bytesOf(again.state).equals(bytesOf(shared.state))).toBe(true);
});

test('a gateway with damaged state continues as a new replica, and recovers it from peers', async () => {
  const directory = await folder();
  const a = await gateway('a', directory);
  const b = await gateway('b', await folder());
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  a.write(at('=x'), 1);
  await b.reach(a.version(), 5_000);
  const { replica } = a.state;
  open.delete('a');
  await a.stop();
  const file = join(directory, 'checkpoint');
  const bytes = await readFile(file);
  bytes[bytes.length - 3] = (bytes[bytes.length - 3] as number) ^ 1;
  await writeFile(file, bytes);
  const again = await gateway('a', directory);
  expect(again.state.replica).not.toBe(replica);
  again.setPeers(['b'], ['b']);
  await again.reach(b.version(), 5_000);
  expect(valuesAt(again.state, at('=x'))).toEqual([1]);
});

test('a client that passes its version reads its own writes at another gateway, or is asked to wait', async () => {
  const a = await gateway('a', await folder());
  const b = await gateway('b', await folder());
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  a.write(at('=x'), 1);
  await b.reach(a.version(), 5_000);
  expect(valuesAt(b.state, at('=x'))).toEqual([1]);
  a.setPeers([], ['b']);
  b.setPeers([], ['a']);
  a.write(at('=x'), 2);
  await expect(b.reach(a.version(), 50)).rejects.toMatchObject({ code: 'STATE_BEHIND' });
  await expect(b.reach('garbage!', 50)).rejects.toMatchObject({ code: 'STATE_VALUE_INVALID' });
});

test('a write over the size or count limit is refused with a code, and leaves nothing', async () => {
  const a = await gateway('a', await folder());
  expect(() => a.write(at('=x'), 'x'.repeat(70_000))).toThrow(expect.objectContaining({ code: 'STATE_VALUE_INVALID' }));
  expect(() => a.write(at('=x', 'k'.repeat(600)), 1)).toThrow(expect.objectContaining({ code: 'STATE_VALUE_INVALID' }));
  expect(() => a.write(at('=x'), Number.NaN)).toThrow(expect.objectContaining({ code: 'STATE_VALUE_INVALID' }));
  for (let n = a.state.sizes.docs; n < 5_000; n++) a.write(at('=x', `doc ${n}`), n);
  expect(() => a.write(at('=x', 'one more'), 1)).toThrow(expect.objectContaining({ code: 'STATE_FULL' }));
  a.write(at('=x', 'doc 10'), 1);
  expect(a.state.doc('things', 'one more')).toBeUndefined();
});

test('writes during a flush are on disk once the gateway has stopped', async () => {
  const directory = await folder();
  const first = await gateway('a', directory);
  await durable(first);
  const { deferred } = first.sync.counters;
  // Write until a flush is deferred because the disk is still busy.
  for (let n = 0; first.sync.counters.deferred === deferred; n++) {
    first.write(at('=x', `early ${n % 20}`), 'x'.repeat(60_000));
    await new Promise(setImmediate);
  }
  first.write(at('=x', 'late'), 2);
  open.delete('a');
  await first.stop();
  const again = await gateway('a', directory);
  expect(valuesAt(again.state, at('=x', 'late'))).toEqual([2]);
});

test('a missing log is detected: later writes are not assumed to be in the checkpoint', async () => {
  const directory = await folder();
  const first = await gateway('a', directory);
  for (let n = 0; n < 20; n++) {
    first.write(at('=x'), n);
    await durable(first);
  }
  await first.checkpoint();
  open.delete('a');
  await first.stop();
  await rm(join(directory, 'log'), { recursive: true });
  const second = await gateway('a', directory);
  expect(valuesAt(second.state, at('=x'))).toEqual([19]);
  second.write(at('=x'), 'new');
  await durable(second);
  const third = await gateway('a', await leftBy(directory));
  expect(valuesAt(third.state, at('=x'))).toEqual(['new']);
});

test('a gateway restored from a backup, with no peer to notify it, counts nothing twice', async () => {
  const directory = await folder();
  const a = await gateway('a', directory);
  const b = await gateway('b', await folder());
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  const count = (shared: SharedState) => new PnCounter(shared.doc('totals', 'north'), 'readings');
  count(a).add(30);
  await durable(a);
  const backup = await leftBy(directory);
  count(a).add(20);
  await b.reach(a.version(), 5_000);
  open.delete('a');
  await a.stop();
  const again = await gateway('a', backup);
  again.setPeers([], ['b']);
  count(again).add(5);
  await durable(again);
  again.setPeers(['b'], ['b']);
  await expect.poll(() => again.counters.renamed).toBe(1);
  count(again).add(100);
  await b.reach(again.version(), 5_000);
  await again.reach(b.version(), 5_000);
  expect([count(again).value, count(b).value]).toEqual([150, 150]);
});
