import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { ShardMap } from '../../../../core/protocol/index.ts';
import { type Coordinator, claimFence } from '../../../../gateway/cluster/coordination/index.ts';
import { MapReconciler, reportKey, SHARDS_KEY, weightKey } from '../../../../gateway/pipeline/shards/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';
import { openSite, ROOT, SCOPE } from '../../devices/desired-config/site.ts';
import { currentMap, TestSuspicions } from './support.ts';

let store: MemoryStore;
let group: Coordinator;
let home: Awaited<ReturnType<typeof openSite>>;
const stops: (() => Promise<void>)[] = [];

beforeEach(async () => {
  store = new MemoryStore(systemClock);
  group = new MemoryCoordinator(store);
  home = await openSite('home', group);
});
afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop();
  store.stop();
});

/** A shard map reconciler whose leadership and failure detection the test controls. */
function openReconciler(name: string, over: Coordinator = group) {
  const suspicions = new TestSuspicions();
  let tell: (token: number | undefined) => void = () => {};
  const reconciler = new MapReconciler({
    group: over,
    scope: SCOPE,
    author: ROOT,
    suspicions,
    clock: systemClock,
    random: seededRandom(name),
    log: pino({ level: 'silent' }),
    retryMs: 20,
    balanceMs: 30,
    onLeadership(listener) {
      tell = listener;
      return () => {};
    },
  });
  reconciler.start();
  stops.push(() => reconciler.stop());
  return { reconciler, suspicions, lead: (token: number | undefined) => tell(token) };
}

async function mapThat(fits: (map: ShardMap) => void): Promise<ShardMap> {
  await eventually(async () => fits((await currentMap(group)) as ShardMap));
  return (await currentMap(group)) as ShardMap;
}

const owners = ({ shards }: ShardMap): string[] => [...new Set(shards.map(({ owner }) => owner))].sort();

describe('the shard map reconciler', () => {
  it('writes maps for the members, only on the leader, and audits each', async () => {
    const [a, b] = [openReconciler('a'), openReconciler('b')];
    a.reconciler.setMembers(['g2', 'g1']);
    b.reconciler.setMembers(['g1', 'g2']);
    expect(await currentMap(group)).toBeUndefined();
    a.lead(3);
    const first = await mapThat((map) => expect(map).toMatchObject({ epoch: 1, members: ['g1', 'g2'], term: 3 }));
    expect(first.shards).toHaveLength(64);
    expect(owners(first)).toEqual(['g1', 'g2']);
    a.lead(undefined);
    b.lead(4);
    b.reconciler.setMembers(['g1', 'g2', 'g3']);
    const second = await mapThat((map) =>
      expect(map).toMatchObject({ epoch: 2, members: ['g1', 'g2', 'g3'], term: 4 }),
    );
    expect(second.shards.map(({ owner }) => owner)).toEqual(first.shards.map(({ owner }) => owner));
    // A stale leader with a different member list must not change the shard map.
    a.lead(3);
    a.reconciler.setMembers(['g1']);
    await a.reconciler.stop();
    expect(await currentMap(group)).toEqual(second);
    expect((await home.acts()).map(({ act, details }) => [act, details['epoch']])).toEqual([
      ['fleet.shards.map', 1],
      ['fleet.shards.map', 2],
    ]);
    expect(await home.verdict()).toMatchObject({ ok: true });
  });

  it('hands shards over to a gateway that has reported ready for them', async () => {
    const { reconciler, lead } = openReconciler('a');
    reconciler.setMembers(['g1', 'g2']);
    lead(1);
    await mapThat((map) => expect(map.epoch).toBe(1));
    reconciler.setMembers(['g1', 'g2', 'g3']);
    const asked = await mapThat((map) => expect(map.epoch).toBe(2));
    const ready = asked.shards.flatMap(({ next }, shard) => (next === 'g3' ? [shard] : []));
    await group.put(reportKey('g3'), 'no report');
    await group.put(reportKey('g3'), JSON.stringify({ epoch: 1, ready }));
    await group.put(reportKey('g3'), JSON.stringify({ epoch: 2, ready }));
    await mapThat((map) => expect(owners(map)).toEqual(['g1', 'g2', 'g3']));
  });

  it('reassigns the shards of dead gateways at once', async () => {
    const { reconciler, suspicions, lead } = openReconciler('a');
    reconciler.setMembers(['g1', 'g2', 'g3']);
    lead(1);
    const before = await mapThat((map) => expect(map.epoch).toBe(1));
    suspicions.suspect('g2');
    const after = await mapThat((map) => expect(owners(map)).toEqual(['g1', 'g3']));
    after.shards.forEach(({ owner }, shard) => {
      const was = before.shards[shard]!;
      expect(owner).toBe(was.owner === 'g2' ? was.standBy : was.owner);
    });
    suspicions.suspect();
    await mapThat((map) => expect(map.shards.some(({ next }) => next === 'g2')).toBe(true));
  });

  it('writes nothing while the map is current', async () => {
    const { reconciler, lead } = openReconciler('a');
    reconciler.setMembers(['g1']);
    lead(1);
    await mapThat((map) => expect(map.epoch).toBe(1));
    const [writes, reads] = [vi.spyOn(group, 'transaction'), vi.spyOn(group, 'range')];
    await eventually(() => expect(reads.mock.calls.length).toBeGreaterThan(5));
    expect(writes).not.toHaveBeenCalled();
  });

  it('uses the configured weights and the reported load', async () => {
    const { reconciler, lead } = openReconciler('a');
    reconciler.setMembers(['g1', 'g2']);
    lead(1);
    await mapThat((map) => expect(map.weights).toEqual({}));
    await group.put(weightKey('g2'), '0.5');
    await group.put(weightKey('g1'), 'much');
    await mapThat((map) => expect(map.weights).toEqual({ g2: { set: 0.5, factor: 1 } }));
    const load = { readingsPerS: 1, bufferBytes: 0, bufferBytesMax: 1, loopLagMs: 1 };
    await group.put(reportKey('g1'), JSON.stringify({ epoch: 1, ready: [], load: { ...load, loopLagMs: 900 } }));
    await group.put(reportKey('g2'), JSON.stringify({ epoch: 1, ready: [], load }));
    await mapThat((map) => expect(map.weights['g1']?.factor).toBeLessThan(1));
  });

  it('lets no old leader slip in between the claim and the write', async () => {
    const delayed: Coordinator = Object.assign(Object.create(group), {
      transaction: async (...args: Parameters<Coordinator['transaction']>) => {
        const isWrite = args[0].success.some((one) => one.op === 'put' && one.key === SHARDS_KEY);
        if (isWrite) await claimFence(group, { scope: SCOPE, token: 9 });
        return group.transaction(...args);
      },
    });
    for (const name of ['get', 'range', 'watch'] as const) {
      Object.assign(delayed, { [name]: (group[name] as (...args: unknown[]) => unknown).bind(group) });
    }
    const { reconciler, lead } = openReconciler('slow', delayed);
    reconciler.setMembers(['g1']);
    lead(8);
    await eventually(async () => expect((await group.get('lattice/fences/home%2Fleader'))?.value).toMatch(/9$/));
    await reconciler.stop();
    expect(await currentMap(group)).toBeUndefined();
    expect(await home.acts()).toEqual([]);
  });
});
