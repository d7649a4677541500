import { expect, onTestFinished, test } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import type { SharedState } from '../../../gateway/cluster/crdt/index.ts';
import { SettingsGate, type SettingsGateOptions } from '../../../gateway/pipeline/settings-gate.ts';
import { folder, gateway } from '../cluster/crdt/gateways.ts';

const SCALE = { collection: 'metric', key: 'north/tank', leaf: '=scale.level' };
const HOUR_MS = 3_600_000;

function gateOf(shared: SharedState, options: Partial<SettingsGateOptions> = {}) {
  const [clock, stopped] = [new VirtualClock(), new AbortController()];
  const gate = new SettingsGate({
    shared,
    clock,
    isAlone: false,
    mayBootstrap: false,
    hasShardMap: () => true,
    ...options,
  });
  void gate.wait(stopped.signal);
  onTestFinished(() => stopped.abort());
  const isOpenAfter = async (ms: number): Promise<boolean> => {
    clock.advance(ms);
    await new Promise(setImmediate);
    return gate.isOpen;
  };
  return { gate, clock, isOpenAfter };
}

/** Two empty gateways that have synchronized with each other, but not with the third member `a`. */
async function newcomers(directory: string): Promise<SharedState> {
  const [b, c] = [await gateway('b', directory), await gateway('c', await folder())];
  b.setPeers(['c'], ['a', 'c']);
  c.setPeers(['b'], ['a', 'b']);
  await expect.poll(() => b.progress.isUpToDate).toBe(true);
  return b;
}

test('opens at once for the only gateway, even without a KV store', async () => {
  expect(gateOf(await gateway('a', await folder()), { isAlone: true, hasShardMap: () => false }).gate.isOpen).toBe(
    true,
  );
});

test('holds a joining gateway until it has the state, despite another newcomer and a restart', async () => {
  const [a, directory] = [await gateway('a', await folder()), await folder()];
  gateOf(a, { isAlone: true });
  a.write(SCALE, 0.1);
  const before = await newcomers(directory);
  expect(await gateOf(before).isOpenAfter(HOUR_MS)).toBe(false);
  await before.stop();
  const b = await gateway('b', directory);
  const { gate, isOpenAfter } = gateOf(b);
  expect(await isOpenAfter(HOUR_MS)).toBe(false);
  expect(gate.problems()).toMatchObject([{ code: 'SETTINGS_NOT_LOADED' }]);
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  await expect.poll(() => isOpenAfter(50)).toBe(true);
  expect([b.state.leaf(SCALE)?.value, gate.problems()]).toEqual([0.1, []]);
});

test('lets a majority of configured gateways start a new site, once there is a shard map', async () => {
  let hasMap = false;
  const { isOpenAfter } = gateOf(await newcomers(await folder()), { mayBootstrap: true, hasShardMap: () => hasMap });
  expect(await isOpenAfter(HOUR_MS)).toBe(false);
  hasMap = true;
  await expect.poll(() => isOpenAfter(50)).toBe(true);
});

test.each([
  ['unreachable', [], 5_000],
  ['connected but silent', ['b'], 60_000],
])('uses saved settings, even without a shard map, when the peer stays %s', async (_, reachable, waitMs) => {
  const a = await gateway('a', await folder());
  a.adoptAsSiteState();
  a.setPeers(reachable, ['b']);
  const { isOpenAfter } = gateOf(a, { hasShardMap: () => false });
  expect([await isOpenAfter(waitMs - 100), await isOpenAfter(100)]).toEqual([false, true]);
});

test('waits for the other gateways when a broker returns first, and after a stall', async () => {
  const a = await gateway('a', await folder());
  a.adoptAsSiteState();
  a.setPeers([], ['b']);
  const { gate, clock, isOpenAfter } = gateOf(a);
  await isOpenAfter(5_000);
  const [never, returnedMs] = [Number.NEGATIVE_INFINITY, clock.monotonicMs()];
  expect([gate.mayFetch(never), gate.mayFetch(returnedMs)]).toEqual([true, false]);
  for (let second = 0; second < 5; second++) await isOpenAfter(1_000);
  expect(gate.mayFetch(returnedMs)).toBe(true);
  const resumed = isOpenAfter(HOUR_MS);
  expect(gate.mayFetch(never)).toBe(false);
  await resumed;
  await isOpenAfter(1_000);
  expect(gate.mayFetch(never)).toBe(false);
  a.setPeers(['b'], ['b']);
  expect(gate.mayFetch(never)).toBe(true);
});
