import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { encodeShardMap, type ShardMap, shardOf } from '../../../../core/protocol/index.ts';
import {
  exchangeMaps,
  loadMap,
  nextMap,
  reportKey,
  SHARDS_KEY,
  ShardService,
} from '../../../../gateway/pipeline/shards/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

const MEMBERS = ['g1', 'g2', 'g3'];
const DEVICE = { site: 'home', device: 'd1' };
const SHARD = shardOf(DEVICE.site, DEVICE.device);

let directory: string;
let store: MemoryStore;
let stops: (() => Promise<void>)[] = [];

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-shards-'));
  store = new MemoryStore(systemClock);
});
afterEach(async () => {
  for (const stop of stops.splice(0).reverse()) await stop();
  store.stop();
  rmSync(directory, { recursive: true, force: true });
});

async function start(gateway: string, savedMap?: ShardMap, hasKv = true) {
  const group = new MemoryCoordinator(store);
  const wanted: { shards: readonly number[]; again: readonly number[] }[] = [];
  const lost: number[] = [];
  const service = new ShardService({
    gateway,
    members: MEMBERS,
    mapFile: join(directory, hasKv ? 'shards.json' : `${gateway}.json`),
    savedMap,
    group,
    clock: systemClock,
    random: seededRandom(gateway),
    log: pino({ level: 'silent' }),
    load: () => ({ readingsPerS: 0, bufferBytes: 0, bufferBytesMax: 1, loopLagMs: 0 }),
    subscribe: (shards, again) => wanted.push({ shards, again }),
    onLost: (shards) => lost.push(...shards),
    leaveAfterMs: 50,
  });
  if (hasKv) service.start();
  const stop = (): Promise<void> => service.stop();
  stops.push(stop);
  return { group, service, wanted, lost, stop };
}

/** The next map that a leader would write. */
function mapOf(before: ShardMap | undefined, dead: string[], ready: [string, number[]][] = []): ShardMap {
  const reports = new Map(ready.map(([gateway, shards]) => [gateway, { epoch: 1_000, ready: shards }]));
  const view = { members: MEMBERS, dead: new Set(dead), setWeights: new Map(), factors: new Map(), reports };
  return nextMap(before, view, 1) as ShardMap;
}

const first = mapOf(undefined, []);
const { owner, standBy } = first.shards[SHARD] as { owner: string; standBy: string };

describe('a gateway following the shard map', () => {
  it('assigns shards by hashing until there is a map, and remembers the last map used', async () => {
    const { group, service } = await start('g1');
    expect(service.status()).toMatchObject({ epoch: 0, withoutStandBy: 0 });
    const before = service.roles.with('owner');
    await group.put(SHARDS_KEY, encodeShardMap(first));
    await eventually(() => expect(service.status().epoch).toBe(1));
    expect(service.roles.with('owner')).toEqual(before);
    await eventually(() => expect(readFileSync(join(directory, 'shards.json'), 'utf8')).toBe(encodeShardMap(first)));
  });

  it('subscribes to a shard only once it takes over, and then asks for the retained messages', async () => {
    const { group, service, wanted } = await start(standBy, first);
    expect(service.wanted).not.toContain(SHARD);
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(first, [owner])));
    await eventually(() => expect(wanted.at(-1)?.shards).toContain(SHARD));
    expect(wanted.at(-1)?.again).toContain(SHARD);
    expect(service.takenOver).toBe(
      first.shards.filter((each) => each.owner === owner && each.standBy === standBy).length,
    );
  });

  it("covers an unreachable owner's shards without changing the saved map", async () => {
    const { service, lost, stop } = await start(standBy, first);
    const owned = service.roles.with('owner');
    service.cover([owner]);
    expect(service.wanted).toContain(SHARD);
    await stop();
    expect(await loadMap(join(directory, 'shards.json'))).toEqual(first);
    service.cover([]);
    expect(service.roles.with('owner')).toEqual(owned);
    expect(lost).toContain(SHARD);
  });

  it('leaves its shards to others while it is out of the group, and has those of the same map when it is back', async () => {
    const { group, service, lost, stop } = await start(owner);
    await group.put(SHARDS_KEY, encodeShardMap(first));
    await eventually(() => expect(service.status().epoch).toBe(1));
    const owned = service.roles.with('owner');
    service.leave();
    expect(service.roles.with('owner')).toEqual(owned);
    await eventually(() => expect([service.roles.with(), lost]).toEqual([[], owned]));
    expect(service.roles.entries[SHARD]?.owner).toBe(standBy);
    service.join();
    expect(service.roles.with('owner')).toEqual(owned);
    service.leave();
    await eventually(() => expect(service.roles.with()).toEqual([]));
    await stop();
    stops = [];
    const saved = await loadMap(join(directory, 'shards.json'));
    const again = await start(owner, saved);
    await eventually(() => expect(again.service.roles.with('owner')).toEqual(owned));
  });

  it('reports ready for a future shard only once the broker delivers it', async () => {
    const third = MEMBERS.find((name) => name !== owner && name !== standBy) as string;
    const without = mapOf(undefined, [owner]);
    const { group, service, wanted } = await start(owner, without);
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(without, [])));
    await eventually(() => expect(wanted.at(-1)?.shards).toContain(SHARD));
    expect(service.roles.of(SHARD)).toBe('next');
    expect(await group.get(reportKey(owner))).toBeUndefined();
    service.subscribed([SHARD]);
    await eventually(async () =>
      expect(JSON.parse((await group.get(reportKey(owner)))!.value)).toEqual({ epoch: 2, ready: [SHARD] }),
    );
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(mapOf(without, []), [], [[owner, [SHARD]]])));
    await eventually(() => expect(service.roles.of(SHARD)).toBe('owner'));
    expect(third).not.toBe(owner);
  });

  it('forgets the devices of shards it no longer owns', async () => {
    const { group, lost } = await start(owner, first);
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(first, [owner])));
    await eventually(() => expect(lost).toContain(SHARD));
  });
});

describe('gateways that connect', () => {
  const second = mapOf(first, [owner]);

  /** Starts the exchange of each in turn, on connections that are already up. */
  function connect(services: Record<string, ShardService>, members = MEMBERS, cut: string[] = []) {
    const [listeners, onUp] = [new Map(), new Map()];
    for (const [name, service] of Object.entries(services)) {
      const transport = {
        isUp: (peer) => peer !== name && peer in services && !(cut.includes(peer) && cut.includes(name)),
        onPeerUp: (listener) => onUp.set(name, listener) && (() => {}),
        onFrame: (_, listener) => listeners.set(name, listener) && (() => {}),
        send: (peer, _, bytes) => listeners.get(peer)?.(name, bytes) === undefined,
      };
      exchangeMaps(transport, service, () => members);
    }
    return onUp;
  }

  it.each([
    [first, second],
    [second, first],
  ])('agree on the newer of their saved maps without the KV store (%#)', async (one, other) => {
    const services = {
      [owner]: (await start(owner, one, false)).service,
      [standBy]: (await start(standBy, other, false)).service,
    };
    connect(services);
    expect(Object.values(services).map(({ roles }) => roles.map)).toEqual([second, second]);
  });

  it('compare their maps when a connection comes up later', async () => {
    const { service } = await start('g1', first, false);
    const cut = ['g1', 'g2'];
    const onUp = connect({ g1: service, g2: (await start('g2', second, false)).service }, MEMBERS, cut);
    expect(service.roles.map).toEqual(first);
    cut.length = 0;
    onUp.get('g1')('g2');
    expect(service.roles.map).toEqual(second);
  });

  it('pass a newer map on to one that cannot reach its source', async () => {
    const services = {
      g1: (await start('g1', first, false)).service,
      g2: (await start('g2', first, false)).service,
      g3: (await start('g3', second, false)).service,
    };
    connect(services, MEMBERS, ['g2', 'g3']);
    expect(services.g2.roles.map).toEqual(second);
  });

  it('refuse a map that names a gateway they do not know', async () => {
    const { service } = await start('g1', first, false);
    connect({ g1: service, g2: (await start('g2', second, false)).service }, ['g1', 'g2']);
    expect(service.roles.map).toEqual(first);
  });

  it('prefer the map of the KV store, whose epoch a restore may have set back', async () => {
    await new MemoryCoordinator(store).put(SHARDS_KEY, encodeShardMap(first));
    const { service } = await start(owner);
    await eventually(() => expect(service.latest).toEqual(first));
    connect({ [owner]: service, [standBy]: (await start(standBy, second, false)).service });
    expect(service.roles.map).toEqual(first);
  });
});
