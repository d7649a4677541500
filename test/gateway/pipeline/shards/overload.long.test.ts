import { setImmediate as nextTurn } from 'node:timers/promises';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock, VirtualClock } from '../../../../core/base/time/index.ts';
import type { ShardMap } from '../../../../core/protocol/index.ts';
import { LoadMeter, MapReconciler, reportKey } from '../../../../gateway/pipeline/shards/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { openSite, ROOT, SCOPE } from '../../devices/desired-config/site.ts';
import { currentMap, TestSuspicions } from './support.ts';

/*
 * A site in virtual time in which one gateway is too slow for an equal share of the shards. Like real gateways, they report ready
 * for assigned shards, and their load follows the shards that they own.
 */
const GATEWAYS = ['g1', 'g2', 'g3'];
/** The slow gateway's capacity. */
const WEAK = { name: 'g1', shardsMax: 16 };
const BALANCE_MS = 10_000;

let store: MemoryStore;
let reconciler: MapReconciler;
let clock: VirtualClock;
const group = (): MemoryCoordinator => new MemoryCoordinator(store);

beforeEach(async () => {
  store = new MemoryStore(systemClock);
  clock = new VirtualClock();
  await openSite('home', group());
  reconciler = new MapReconciler({
    group: group(),
    scope: SCOPE,
    author: ROOT,
    suspicions: new TestSuspicions(),
    clock,
    random: seededRandom('overload'),
    log: pino({ level: 'silent' }),
    balanceMs: BALANCE_MS,
    onLeadership: (listener) => {
      listener(1);
      return () => {};
    },
  });
  reconciler.start();
  reconciler.setMembers(GATEWAYS);
});
afterEach(async () => {
  await reconciler.stop();
  store.stop();
});

const ownedBy = ({ shards }: ShardMap, name: string): number => shards.filter(({ owner }) => owner === name).length;

/** Lets the gateways respond to each new map until it is stable. */
async function settled(): Promise<ShardMap> {
  for (let epoch = -1; ;) {
    for (let turns = 0; turns < 12; turns++) await nextTurn();
    const map = (await currentMap(group())) as ShardMap;
    if (map.epoch === epoch) return map;
    epoch = map.epoch;
    for (const name of GATEWAYS) await report(name, map);
  }
}

async function report(name: string, map: ShardMap): Promise<void> {
  const owned = ownedBy(map, name);
  const isTooMuch = name === WEAK.name && owned > WEAK.shardsMax;
  const load = { readingsPerS: owned * 5, bufferBytes: 0, bufferBytesMax: 1, loopLagMs: isTooMuch ? 400 : 5 };
  const ready = map.shards.flatMap(({ next }, shard) => (next === name ? [shard] : []));
  await group().put(reportKey(name), JSON.stringify({ epoch: map.epoch, ready, load }));
}

it('an overloaded gateway sheds weight until it can cope', async () => {
  const before = await settled();
  expect(ownedBy(before, WEAK.name)).toBeGreaterThan(WEAK.shardsMax);
  let map = before;
  let looks = 0;
  for (; ownedBy(map, WEAK.name) > WEAK.shardsMax && looks < 30; looks++) {
    clock.advance(BALANCE_MS);
    map = await settled();
  }
  // Each 10% reduction of the slow gateway's weight takes three load checks.
  expect(looks).toBeGreaterThanOrEqual(3);
  expect(looks).toBeLessThan(30);
  expect(Object.keys(map.weights)).toEqual([WEAK.name]);
  expect(map.weights[WEAK.name]?.factor).toBeLessThan(1);
  // Only the slow gateway's shards moved.
  map.shards.forEach(({ owner }, shard) => {
    if (owner !== before.shards[shard]?.owner) expect(before.shards[shard]?.owner).toBe(WEAK.name);
  });
});

it('a gateway measures its event loop lag and ingest rate', async () => {
  let messages = 0;
  const meter = new LoadMeter({
    messages: () => messages,
    bufferBytes: () => 7,
    bufferBytesMax: 70,
    monotonicMs: () => clock.monotonicMs(),
  });
  meter.start();
  try {
    messages = 500;
    clock.advance(10_000);
    expect(meter.report()).toMatchObject({ readingsPerS: 50, bufferBytes: 7, bufferBytesMax: 70 });
    // Retry, because on a busy machine the lag measurement itself may begin late.
    await eventually(async () => {
      // Wait for the meter to take one sample before blocking the event loop.
      await new Promise((resolve) => setTimeout(resolve, 120));
      blockFor(250);
      await new Promise((resolve) => setTimeout(resolve, 50));
      expect(meter.report().loopLagMs).toBeGreaterThan(150);
    });
  } finally {
    meter.stop();
  }
});

function blockFor(ms: number): void {
  const endMs = performance.now() + ms;
  while (performance.now() < endMs);
}
