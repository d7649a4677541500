import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { LatticeError } from '../../../../core/errors/index.ts';
import { encodeShardMap, type ShardMap, shardOf } from '../../../../core/protocol/index.ts';
import { seededRandom } from '../../../../core/random/index.ts';
import { systemClock } from '../../../../core/time/index.ts';
import { openLog } from '../../../../core/wal/index.ts';
import { DedupIndex, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import {
  loadMap,
  nextMap,
  reportKey,
  SHARDS_KEY,
  ShardService,
  StandByLog,
} from '../../../../gateway/pipeline/shards/index.ts';
import { encodeWatermark, type Watermarks } from '../../../../gateway/pipeline/shards/watermarks/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { MemoryCoordinator, MemoryStore } from '../../../support/memory-coordinator.ts';

const MEMBERS = ['g1', 'g2', 'g3'];
const DEVICE = { site: 'home', device: 'd1' };
const SHARD = shardOf(DEVICE.site, DEVICE.device);

/** Watermarks of others, as a test tells them. */
class TestWatermarks implements Watermarks {
  readonly published: number[] = [];
  readonly #others = new Map<string, Uint8Array>();
  #tell: (shard: number, gateway: string) => void = () => {};

  publish(shard: number): void {
    this.published.push(shard);
  }

  of(): ReadonlyMap<string, Uint8Array> {
    return this.#others;
  }

  onChange(listener: (shard: number, gateway: string) => void): () => void {
    this.#tell = listener;
    return () => {};
  }

  tell(gateway: string, shard: number, bytes: Uint8Array): void {
    this.#others.set(gateway, bytes);
    this.#tell(shard, gateway);
  }
}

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

async function start(gateway: string, savedMap?: ShardMap, roomFor = () => true) {
  const group = new MemoryCoordinator(store);
  const log = await openLog({ directory: join(directory, 'standby') }, { clock: systemClock });
  const standBy = new StandByLog(log, await log.cursor('open'));
  const dedupIndex = new DedupIndex();
  const unnumbered = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };
  const watermarks = new TestWatermarks();
  const taken: string[] = [];
  const wanted: { shards: readonly number[]; again: readonly number[] }[] = [];
  const lost: number[] = [];
  const service = new ShardService({
    ...{ gateway, members: MEMBERS, mapFile: join(directory, 'shards.json'), savedMap, group, dedupIndex, standBy },
    ...{ clock: systemClock, meshClock: systemClock, random: seededRandom(gateway), log: pino({ level: 'silent' }) },
    tally: new Tally({ written: { stored: 0, rejected: 0 }, unnumbered }),
    watermarks: () => watermarks,
    take: async (_topic, payload) => {
      if (!roomFor()) throw new LatticeError('LOG_FULL', 'no room');
      taken.push(Buffer.from(payload).toString());
    },
    buffer: () => ({ nextPosition: 0, storedPosition: 0 }),
    counters: () => ({ received: 0, refused: 0 }),
    load: () => ({ readingsPerS: 0, bufferBytes: 0, bufferBytesMax: 1, loopLagMs: 0 }),
    subscribe: (shards, again) => wanted.push({ shards, again }),
    onLost: (shards) => lost.push(...shards),
    leaveAfterMs: 50,
  });
  service.start();
  const stop = async (): Promise<void> => {
    await service.stop();
    await standBy.close();
  };
  stops.push(stop);
  const keep = (seq: number): Promise<void> =>
    service.keep(SHARD, 'mesh/v1/home/d1/state', Buffer.from(JSON.stringify({ boot: 'b', seq })));
  return { group, service, dedupIndex, watermarks, taken, wanted, lost, keep, stop };
}

/** The map that a leader would write. */
function mapOf(before: ShardMap | undefined, dead: string[], ready: [string, number[]][] = []): ShardMap {
  const reports = new Map(ready.map(([gateway, shards]) => [gateway, { epoch: 1_000, ready: shards }]));
  const view = { members: MEMBERS, dead: new Set(dead), setWeights: new Map(), factors: new Map(), reports };
  return nextMap(before, view, 1) as ShardMap;
}

const first = mapOf(undefined, []);
const { owner, standBy } = first.shards[SHARD] as { owner: string; standBy: string };

describe('what a gateway does by the map of shards', () => {
  it('divides them by hashing until there is a map, and remembers the map that it went by', async () => {
    const { group, service } = await start('g1');
    expect(service.status()).toMatchObject({ epoch: 0, withoutStandBy: 0 });
    const before = service.roles.with('owner');
    await group.put(SHARDS_KEY, encodeShardMap(first));
    await eventually(() => expect(service.status().epoch).toBe(1));
    expect(service.roles.with('owner')).toEqual(before);
    await eventually(() => expect(readFileSync(join(directory, 'shards.json'), 'utf8')).toBe(encodeShardMap(first)));
  });

  it('takes over from a dead owner what that one has not said to have stored, and asks for what is retained', async () => {
    const { group, service, watermarks, keep, taken, wanted } = await start(standBy, first);
    expect(service.isKeptOnly(SHARD)).toBe(true);
    for (const seq of [1, 2, 3]) await keep(seq);
    const stored = new DedupIndex();
    for (const seq of [1, 2]) {
      stored.take({ ...DEVICE, boot: 'b', seq });
      stored.settle({ ...DEVICE, boot: 'b', seq }, 'stored');
    }
    watermarks.tell(owner, SHARD, encodeWatermark({ settledMs: 0, devices: stored.fates(SHARD) })!);
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(first, [owner])));
    await eventually(() => expect(taken).toEqual(['{"boot":"b","seq":3}']));
    await eventually(() => expect(service.status().takeovers).toMatchObject({ readings: 1 }));
    expect(service.isKeptOnly(SHARD)).toBe(false);
    expect(wanted.at(-1)?.again).toContain(SHARD);
    const account = service.status().owned.find(({ shard }) => shard === SHARD)?.account;
    expect(account).toMatchObject({ sent: 2, stored: 2, missing: 0 });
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

  it('takes over once what has no number, though the buffer is full for a while', async () => {
    let room = 1;
    const { group, service, taken } = await start(standBy, first, () => room-- > 0);
    const texts = ['{"temperature":1}', '{"temperature":2}', '{"temperature":3}'];
    for (const text of texts) await service.keep(SHARD, 'mesh/v1/home/d1/state', Buffer.from(text));
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(first, [owner])));
    await eventually(() => expect(taken).toHaveLength(1));
    await eventually(() => expect(room).toBeLessThan(-2));
    room = 10;
    await eventually(() => expect(service.status().takeovers).toMatchObject({ readings: 3 }));
    expect(taken.toSorted()).toEqual(texts);
  });

  it('finishes a take-over that its own end has cut off', async () => {
    const before = await start(standBy, first);
    await before.keep(1);
    await before.stop();
    stops = [];
    const { taken } = await start(standBy, mapOf(first, [owner]));
    await eventually(() => expect(taken).toEqual(['{"boot":"b","seq":1}']));
  });

  it('says that it is ready for what it is to own once the broker delivers it, and not before', async () => {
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

  it('forgets the devices of what it owns no more', async () => {
    const { group, lost } = await start(owner, first);
    await group.put(SHARDS_KEY, encodeShardMap(mapOf(first, [owner])));
    await eventually(() => expect(lost).toContain(SHARD));
  });

  it('counts a watermark that it does not understand, and believes nothing of it', async () => {
    const { service, dedupIndex, watermarks } = await start(standBy, first);
    watermarks.tell(owner, SHARD, Buffer.from('{"v":1,"settledMs":0,"devices":[{"key":1}]}'));
    expect(service.status().watermarksRefused).toBe(1);
    expect(dedupIndex.totals().sent).toBe(0);
    expect(dedupIndex.devicesIn(SHARD)).toBe(0);
  });
});
