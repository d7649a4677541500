import { cp } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { FeedMessages } from '../../../../core/protocol/index.ts';
import type { SharedState } from '../../../../gateway/cluster/crdt/index.ts';
import { SharedStore } from '../../../../gateway/devices/live-state/index.ts';
import { folder, gateway, open } from '../../cluster/crdt/gateways.ts';

function storeOf(shared: SharedState): SharedStore {
  const store = new SharedStore(systemClock);
  store.open(shared);
  return store;
}

const batchOn = (topic: string) =>
  FeedMessages.of([
    {
      shard: 0,
      offset: 0,
      sequence: 0,
      receivedMs: 0,
      isClockSynced: true,
      account: '',
      topic,
      payload: Buffer.alloc(0),
    },
  ]);

test('refuses to be read before the state is loaded', () => {
  expect(() => new SharedStore(systemClock).get('s', 'unit')).toThrow(/not loaded/);
});

test('has declarations on the disk when `save` resolves', async () => {
  const [directory, copy] = [await folder(), await folder()];
  const store = storeOf(await gateway('a', directory));
  expect(store.save(7)).toBeUndefined();
  store.set('s', 'unit', 'kPa');
  await store.save(7);
  await cp(directory, copy, { recursive: true, filter: (path) => !path.includes('/lock-') });
  expect(storeOf(await gateway('b', copy)).get('s', 'unit')).toBe('kPa');
  expect(store.replicatedPosition).toBe(Number.POSITIVE_INFINITY);
});

test('holds the cursors until a peer has the declarations, and not for a peer that is down', async () => {
  const [a, b] = [await gateway('a', await folder()), await gateway('b', await folder())];
  const [owner, standby] = [storeOf(a), storeOf(b)];
  const released = () => vi.waitFor(() => expect(owner.replicatedPosition).toBe(Number.POSITIVE_INFINITY), 10_000);
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  owner.set('s', 'unit', 'kPa');
  void owner.save(7);
  expect(owner.replicatedPosition).toBe(6);
  await released();
  expect([standby.get('s', 'unit'), standby.revision > 0]).toEqual(['kPa', true]);

  open.delete('b');
  owner.set('s', 'unit', 'Pa');
  await owner.save(9);
  expect(owner.replicatedPosition).toBe(8);
  a.setPeers([], ['b']);
  await released();
});

test('lets a gateway that connects decode once it has what its peer has', async () => {
  const [a, b] = [await gateway('a', await folder()), await gateway('b', await folder())];
  const [owner, newcomer] = [storeOf(a), storeOf(b)];
  a.setPeers([], []);
  owner.set('s', 'unit', 'kPa');
  await owner.save(1);
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  await newcomer.ready(batchOn('mesh/v1/home/d/state'));
  expect(newcomer.get('s', 'unit')).toBe('kPa');

  b.setPeers(['a', 'c'], ['a', 'c']);
  // `ready` returns a promise again: decoding must wait for the state of the new peer `c`, which may hold a metric setting or a device
  // rename that this gateway lacks.
  expect(newcomer.ready(batchOn('mesh/v1/home/d/state'))).toBeDefined();
});

test('limits a scope, and makes room by dropping the history of deleted declarations', async () => {
  const store = storeOf(await gateway('a', await folder()));
  for (let nth = 0; nth < 8_192; nth++) for (const name of [`${nth}`, `\0${nth}`]) store.set('s', name, 1);
  expect(() => store.set('s', 'new', 1)).toThrow(/8192/);
  store.set('s', '0', undefined);
  store.set('s', 'new', 1);
  expect([store.get('s', 'new'), store.get('s', '\x000')]).toEqual([1, undefined]);
});
