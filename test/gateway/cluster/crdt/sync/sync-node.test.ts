import { expect, test } from 'vitest';
import type { State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import { at, bytesOf, copyOf, replicaNamed, valuesAt } from '../replicas.ts';
import { Nodes } from './nodes.ts';

function write(state: State, leaf: string, value: number | undefined, key = 'doc'): void {
  state.write(at(leaf, key), value);
}

test('a write reaches every peer with one message each', () => {
  const mesh = new Nodes();
  const [a, b, c] = ['a', 'b', 'c'].map((name) => mesh.add(name)) as [State, State, State];
  mesh.connect();
  mesh.settle(2);
  mesh.sent = [];
  write(a, '=x', 1);
  mesh.step('a', { type: 'flush' });
  expect(mesh.sent.map(({ to, message }) => [to, message.type])).toEqual([
    ['b', 'delta'],
    ['c', 'delta'],
  ]);
  mesh.deliver();
  expect([valuesAt(b, at('=x')), valuesAt(c, at('=x'))]).toEqual([[1], [1]]);
});

test('a push that arrives before its dependencies waits for them', () => {
  const mesh = new Nodes();
  const [a, b, c] = ['a', 'b', 'c'].map((name) => mesh.add(name)) as [State, State, State];
  mesh.connect();
  mesh.settle(2);
  write(a, '=cause', 1);
  mesh.step('a', { type: 'flush' });
  const toC = mesh.sent.filter(({ to }) => to === 'c');
  mesh.sent = mesh.sent.filter(({ to }) => to === 'b');
  mesh.deliver();
  write(b, '=effect', 2);
  mesh.step('b', { type: 'flush' });
  mesh.deliver();
  expect(valuesAt(c, at('=effect'))).toEqual([]);
  expect(mesh.nodes.get('c')?.heldCount).toBe(1);
  mesh.sent = toC;
  mesh.deliver();
  expect([valuesAt(c, at('=cause')), valuesAt(c, at('=effect'))]).toEqual([[1], [2]]);
  expect(mesh.nodes.get('c')?.heldCount).toBe(0);
});

test('a removal is dropped only once all members are known to have seen it', () => {
  const mesh = new Nodes();
  const [a, b] = ['a', 'b'].map((name) => mesh.add(name)) as [State, State];
  mesh.connect();
  write(a, '+x', 1);
  mesh.settle(3);
  mesh.nodes.delete('b');
  write(a, '+x', undefined);
  mesh.settle();
  expect(a.sizes.removals).toBe(1);
  const again = new Nodes();
  again.add('a', { state: a });
  again.add('b', { state: b });
  again.connect();
  again.settle();
  expect([a.sizes, b.sizes]).toEqual([
    { docs: 0, entries: 0, removals: 0 },
    { docs: 0, entries: 0, removals: 0 },
  ]);
});

test('a peer offline while removals were dropped is repaired by the hash tree, and nothing is resurrected', () => {
  const a = replicaNamed('a');
  for (let key = 0; key < 300; key++) a.write(at('=x', `doc ${key}`), key);
  const away = copyOf(a, 'b');
  away.write(at('=own', 'doc 7'), 7);
  for (let key = 0; key < 100; key++) a.write(at('=x', `doc ${key}`), undefined);
  a.prune(a.vector());
  a.write(at('=x', 'doc 299'), 1);
  const mesh = new Nodes();
  mesh.add('a', { state: a });
  mesh.add('b', { state: away });
  mesh.connect();
  mesh.settle();
  expect(mesh.nodes.get('a')?.counters.repairs).toBeGreaterThan(0);
  expect(valuesAt(away, at('=x', 'doc 5'))).toEqual([]);
  expect(valuesAt(away, at('=x', 'doc 299'))).toEqual([1]);
  expect(valuesAt(a, at('=own', 'doc 7'))).toEqual([7]);
  expect(bytesOf(away)).toEqual(bytesOf(a));
});

/** Two replicas of 30 documents. `ahead` has removed and pruned one that `behind` still has. */
function oneBehind(): [behind: State, ahead: State] {
  const ahead = replicaNamed('a');
  for (let key = 0; key < 30; key++) ahead.write(at('=x', `doc ${key}`), key);
  const behind = copyOf(ahead, 'b');
  ahead.write(at('=x', 'doc 5'), undefined);
  ahead.prune(ahead.vector());
  return [behind, ahead];
}

function meet(...states: [name: string, state: State][]): Nodes {
  const mesh = new Nodes();
  for (const [name, state] of states) mesh.add(name, { state });
  mesh.connect();
  mesh.settle(4);
  return mesh;
}

test('a peer that learnt of a removal only by the hash tree does not let an unaware third resurrect it', () => {
  const [b, a] = oneBehind();
  const c = copyOf(b, 'c');
  b.write(at('=own'), 1);
  meet(['a', a], ['b', b]);
  const later = meet(['b', b], ['c', c]);
  expect(later.of('diverged')).toEqual([]);
  for (const state of [a, b, c]) expect(valuesAt(state, at('=x', 'doc 5'))).toEqual([]);
  expect(bytesOf(c)).toEqual(bytesOf(b));
});

test('a push never assumes an empty peer, which might keep removed data', () => {
  const [b, a] = oneBehind();
  b.write(at('=own'), 1);
  a.write(at('=y'), 2);
  const whole = a.since(new Map());
  expect([b.canJoin(whole), replicaNamed('new').canJoin(whole)]).toEqual([false, true]);
  const mesh = new Nodes();
  mesh.add('a', { state: a });
  mesh.add('b', { state: b });
  mesh.connect();
  mesh.sent = [];
  mesh.step('a', { type: 'flush' });
  expect(mesh.sent).toEqual([]);
  mesh.settle(3);
  expect(valuesAt(b, at('=x', 'doc 5'))).toEqual([]);
  expect(bytesOf(b)).toEqual(bytesOf(a));
});

test('data removed by a repair does not return from the local log', () => {
  const [b, a] = oneBehind();
  const before = b.since(new Map());
  b.write(at('=own'), 1);
  const mesh = meet(['a', a], ['b', b]);
  const again = replicaNamed('b');
  for (const delta of [before, ...(mesh.logs.get('b') ?? [])]) expect(again.replay(delta)).toBe(true);
  expect(valuesAt(again, at('=x', 'doc 5'))).toEqual([]);
  expect(bytesOf(again)).toEqual(bytesOf(b));
});

test('writes made while a repair is in flight arrive with it, whole', () => {
  const [b, a] = oneBehind();
  b.write(at('=own'), 1);
  const mesh = new Nodes();
  mesh.add('a', { state: a });
  mesh.add('b', { state: b });
  mesh.connect();
  // Overwrite another value at each hop of the repair, even in buckets that matched.
  for (let hop = 0; hop < 12; hop++) {
    a.write(at('=x', `doc ${10 + hop}`), 100 + hop);
    for (const name of ['b', 'a']) mesh.step(name, { type: 'flush' });
    mesh.deliver();
    const known = b.vector();
    for (const { counter, replica } of b.since(new Map()).entries)
      expect(known.get(replica)).toBeGreaterThanOrEqual(counter);
    for (let key = 0; key < 30; key++) if (key !== 5) expect(valuesAt(b, at('=x', `doc ${key}`))).toHaveLength(1);
  }
  mesh.settle(2);
  expect(mesh.nodes.get('a')?.counters.repairs).toBeGreaterThan(0);
  expect(bytesOf(b)).toEqual(bytesOf(a));
});

test('two replicas with equal versions but different state detect it, and lose nothing', () => {
  const a = replicaNamed('a');
  for (let key = 0; key < 50; key++) a.write(at('=x', `doc ${key}`), key);
  const b = replicaNamed('b');
  const whole = a.since(new Map());
  b.join({ ...whole, entries: whole.entries.filter(({ key }) => key !== 'doc 9') });
  const mesh = new Nodes();
  mesh.add('a', { state: a });
  mesh.add('b', { state: b });
  mesh.connect();
  mesh.settle();
  expect(mesh.of('diverged').length).toBeGreaterThan(0);
  expect(valuesAt(b, at('=x', 'doc 9'))).toEqual([9]);
  expect(valuesAt(a, at('=x', 'doc 9'))).toEqual([9]);
  expect(bytesOf(b)).toEqual(bytesOf(a));
});

test('a replica whose disk was rolled back takes a new name, and recovers its lost writes', () => {
  const mesh = new Nodes();
  const a = mesh.add('a');
  const b = mesh.add('b');
  mesh.connect();
  write(a, '=x', 1);
  mesh.settle(2);
  const backup = replicaNamed('a');
  backup.join(a.since(new Map()));
  write(a, '=y', 2);
  write(a, '~z', 3);
  mesh.settle(2);
  const later = new Nodes();
  later.add('a', { state: backup });
  later.add('b', { state: b });
  write(backup, '=own', 4);
  later.connect();
  later.settle();
  expect(later.of('renamed')).toEqual([{ type: 'renamed', from: 'site/a~1', to: 'site/a~2' }]);
  for (const state of [backup, b]) {
    expect(valuesAt(state, at('=y'))).toEqual([2]);
    expect(valuesAt(state, at('~z'))).toEqual([3]);
    expect(valuesAt(state, at('=own'))).toEqual([4]);
  }
  expect(bytesOf(backup)).toEqual(bytesOf(b));
});

test('writes that reuse forgotten sequence numbers are sent to no peer that would accept them', () => {
  const mesh = new Nodes();
  const [a, b, c] = ['a', 'b', 'c'].map((name) => mesh.add(name)) as [State, State, State];
  mesh.connect();
  write(a, '=x', 1);
  mesh.settle(2);
  const backup = replicaNamed('a');
  backup.join(a.since(new Map()));
  // Only b receives this write.
  write(a, '=y', 2);
  b.join(a.since(b.vector()));
  const later = new Nodes();
  for (const [name, state] of Object.entries({ a: backup, b, c })) later.add(name, { state });
  write(backup, '=own', 4);
  const others = ['b', 'c'];
  later.step('a', { type: 'peers', peers: ['c'], required: others });
  later.step('c', { type: 'peers', peers: ['a'], required: ['a', 'b'] });
  for (let round = 0; round < 5; round++) {
    later.deliver();
    for (const name of ['a', 'c']) later.step(name, { type: 'flush' });
  }
  expect(c.counterOf('site/a~1')).toBe(1);
  later.connect();
  later.settle(4);
  expect(later.of('renamed')).toHaveLength(1);
  for (const state of [backup, b, c]) {
    expect([valuesAt(state, at('=y')), valuesAt(state, at('=own'))]).toEqual([[2], [4]]);
  }
});

test('writes of an unknown writer are refused whole, and accepted once it is vouched for', () => {
  const mesh = new Nodes();
  const stranger = mesh.add('stranger');
  const b = mesh.add('b', { isAgreed: (replica) => !replica.startsWith('site/stranger') });
  mesh.connect();
  write(stranger, '=x', 1);
  mesh.settle(2);
  expect(mesh.of('refused')).toContainEqual({ type: 'refused', peer: 'stranger', reason: 'unknownReplica' });
  expect(b.sizes.entries).toBe(0);
  stranger.write({ collection: 'replica', key: stranger.replica, leaf: '=gateway' }, 'stranger');
  mesh.settle(2);
  expect(valuesAt(b, at('=x'))).toEqual([1]);
});

test('a timestamp too far ahead is refused with its whole batch, which arrives once the clock is right', () => {
  const mesh = new Nodes();
  let isRight = false;
  const a = mesh.add('a');
  const b = mesh.add('b', { acceptsTimestamp: (stampMs) => isRight || stampMs < 1_002 });
  mesh.connect();
  write(a, '~fine', 1);
  for (let n = 0; n < 5; n++) write(a, '=x', n);
  mesh.settle(2);
  expect(mesh.of('refused')).toContainEqual({ type: 'refused', peer: 'a', reason: 'futureStamp' });
  expect(b.sizes.entries).toBe(0);
  isRight = true;
  mesh.settle(2);
  expect(valuesAt(b, at('=x'))).toEqual([4]);
});

test('nothing is accepted from a non-peer', () => {
  const mesh = new Nodes();
  const a = mesh.add('a');
  mesh.connect();
  write(a, '=x', 1);
  mesh.step('a', { type: 'message', from: 'b', message: { type: 'delta', delta: copyOf(a).since(new Map()) } });
  expect(mesh.of('refused')).toEqual([{ type: 'refused', peer: 'b', reason: 'unknownPeer' }]);
});

test("a large diff is sent once, however slow the receiver's disk", () => {
  const mesh = new Nodes();
  const [a, b] = ['a', 'b'].map((name) => mesh.add(name)) as [State, State];
  mesh.connect();
  mesh.settle(2);
  mesh.slowDisks.add('b');
  for (let n = 0; n < 5_000; n++) write(a, '=x', n, `doc ${n}`);
  mesh.step('a', { type: 'flush' });
  mesh.deliver();
  for (let round = 0; round < 50; round++) {
    mesh.nowMs += 100;
    write(a, '=now', round);
    for (const name of ['a', 'b']) for (const type of ['tick', 'flush'] as const) mesh.step(name, { type });
    mesh.deliver();
  }
  const large = mesh.effects.filter(
    (effect) =>
      effect.type === 'send' && effect.message.type === 'delta' && effect.message.delta.entries.length > 4_000,
  );
  expect(large).toHaveLength(1);
  mesh.slowDisks.clear();
  mesh.step('b', { type: 'persisted' });
  mesh.settle(3);
  expect(bytesOf(b).equals(bytesOf(a))).toBe(true);
});
