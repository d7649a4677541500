import { join } from 'node:path';
import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import type { ClockEras } from '../../../../broker/clock-eras/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type Clock, systemClock } from '../../../../core/base/time/index.ts';
import { type LogFs, nodeLogFs, openLog } from '../../../../core/base/wal/index.ts';
import { createInputs } from '../../../../core/inputs/index.ts';
import {
  decodeFeedRequest,
  encodeFeedResponse,
  type FeedCursor,
  type FeedMessage,
  FeedMessages,
  type FeedRequest,
  type FeedResult,
  meshDelivery,
  SHARD_COUNT,
  shardOf,
} from '../../../../core/protocol/index.ts';
import { gatewayConfigSchema } from '../../../../gateway/config.ts';
import { DeviceNames, type EditLog } from '../../../../gateway/edits/index.ts';
import type { TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import { logOptionsOf } from '../../../../gateway/pipeline/buffer/index.ts';
import { recover } from '../../../../gateway/pipeline/checkpoint/index.ts';
import { DeadLetterStore } from '../../../../gateway/pipeline/dead-letters/index.ts';
import { EditFilter } from '../../../../gateway/pipeline/edit-filter.ts';
import { FeedClient } from '../../../../gateway/pipeline/feed/index.ts';
import type { Features } from '../../../../gateway/wiring/features.ts';
import { Readings } from '../../../../gateway/wiring/index.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { wholeAccount } from '../accounting/whole-account.ts';
import { PointStore } from '../overflow/buffered-gateway.ts';

export const SHARD = shardOf('home', 'd1');
const BATCH_MAX = 1_000;

/** A fake broker feed with one device's messages and on-demand faults. */
export class TestOrigin {
  epoch = 'e1';
  messages: FeedMessage[] = [];
  oldest = 0;
  cursor: FeedCursor = { shard: SHARD, offset: 0, counts: {} };
  losesCommits = false;
  hasLeft = false;
  isStreamed = false;
  streamed: string[] = [];
  eras: ClockEras | undefined;
  lastBusy: FeedRequest | undefined;

  publish(
    payloads: readonly unknown[],
    { receivedMs = Date.now(), kind = 'state', device = 'd1', topic = `mesh/v1/home/${device}/${kind}` } = {},
  ): void {
    for (const payload of payloads) {
      const offset = this.messages.length;
      this.messages.push({
        shard: SHARD,
        offset,
        sequence: offset,
        receivedMs,
        isClockSynced: true,
        account: 'd1',
        topic,
        payload: Buffer.from(JSON.stringify(payload)),
        eraTag: this.eras?.tag,
      });
    }
  }

  answer(request: FeedRequest): FeedResult {
    if (this.hasLeft)
      return request.type === 'origins'
        ? { type: 'origins', origins: [] }
        : { type: 'error', reason: 'unreachable', detail: '' };
    if (request.type === 'origins') return { type: 'origins', origins: [{ id: 'b1', isReachable: true }] };
    if (request.type === 'state') {
      const shards = Array.from({ length: SHARD_COUNT }, (_, shard) => ({
        shard,
        offset: 0,
        counts: {},
        received: 0,
        oldest: 0,
      }));
      shards[SHARD] = { ...this.cursor, received: this.messages.length, oldest: this.oldest };
      return { type: 'state', epoch: this.epoch, site: 'home', shards };
    }
    if (request.type === 'busy') {
      this.lastBusy = request;
      return { type: 'committed' };
    }
    if (request.type === 'inspect') return { type: 'otherSite' };
    if (request.epoch !== this.epoch) return { type: 'error', reason: 'epoch', detail: '' };
    if (request.type === 'fetch') return this.#fetch(new Map(request.from).get(SHARD)!);
    for (const cursor of request.cursors)
      if (!this.losesCommits && cursor.offset > this.cursor.offset) this.cursor = cursor;
    return { type: 'committed' };
  }

  #fetch(from: number): FeedResult {
    if (from > this.messages.length) this.epoch += '+';
    const first = Math.max(from, this.oldest);
    const messages = this.messages.slice(first, first + BATCH_MAX);
    const next = first + messages.length;
    const advances = next > from ? [{ shard: SHARD, next, lost: first - from, filtered: 0 }] : [];
    return { type: 'batch', messages: FeedMessages.of(messages), advances, hasMore: next < this.messages.length };
  }
}

/** An origin and a store, with a way to start gateway pipelines between them on real folders. */
export function testSite(defaults: GatewayOptions = {}) {
  const [origin, store] = [new TestOrigin(), new PointStore()];
  store.isUp = true;
  return {
    origin,
    store,
    points: (name = 'reading') => [...store.points.values()].filter(({ measurement }) => measurement === name),
    start: (options: GatewayOptions = {}) => startPipeline(origin, [store], { ...defaults, ...options }),
  };
}

export interface GatewayOptions {
  config?: object;
  features?: Features;
  isCutOff?: () => boolean;
  edits?: EditLog;
  /** Answers the lookups of old readings. */
  reader?: Pick<TimeSeriesStore, 'query'>;
  /** Sends feed requests to a real broker instead. */
  request?: (request: FeedRequest) => Promise<FeedResult>;
  clock?: Clock;
  meshClock?: Clock;
  /** The buffer's disk. */
  fs?: LogFs;
  dataDir?: string;
  buffer?: object;
  /** How long the buffer waits before it syncs to disk. Default: 10 s. Commits and timestamp corrections wait for that sync. */
  syncMs?: number;
  publish?: (topic: string, payload: string) => Promise<void>;
  prepare?: (readings: Readings) => unknown;
}

export async function startPipeline(origin: TestOrigin, stores: TimeSeriesStore[], options: GatewayOptions) {
  const { clock = systemClock, fs = nodeLogFs, edits } = options;
  const dataDir = options.dataDir ?? (await scratchFolder());
  const config = gatewayConfigSchema.parse({
    id: 'g1',
    site: 'home',
    dataDir,
    members: ['g1'],
    siteKey: 'k'.repeat(16),
    http: { port: 0 },
    broker: { url: 'mqtt://127.0.0.1:1' },
    store: { url: 'http://127.0.0.1:1' },
    buffer: options.buffer,
    replication: { lingerMs: 0, backoffMsMin: 5, backoffMsMax: 20, backfillRateMin: 100_000 },
    ...options.config,
  });
  const deps = { clock, random: seededRandom(1), log: pino({ level: 'silent' }) };
  const buffer = await openLog({ directory: join(dataDir, 'buffer'), ...logOptionsOf(config.buffer) }, { clock, fs });
  const feedClient: FeedClient = new FeedClient(clock, async (payload) => {
    const request = decodeFeedRequest(payload);
    const answer = options.request ? await options.request(request) : origin.answer(request);
    const result: FeedResult = { ...answer, ...(origin.isStreamed && { isStreamed: true, streamed: origin.streamed }) };
    feedClient.deliver(
      encodeFeedResponse({ ...(origin.eras ? await origin.eras.addTo(result) : result), id: request.id }),
    );
  });
  const ignore = (): void => {};
  const readings = new Readings({
    config,
    deps,
    buffer,
    feedClient,
    stores,
    syncMs: options.syncMs,
    ...(options.features && { features: options.features }),
    inputs: createInputs(config.inputs),
    forkInputs: () => createInputs(config.inputs),
    ...(edits && { reader: stores[0]! }),
    ...(options.reader && { reader: options.reader }),
    meshClock: options.meshClock ?? clock,
    owns: () => true,
    beforeCommit: ignore,
    publish: options.publish ?? (async () => {}),
    recovered: await recover(join(dataDir, 'progress.json'), buffer, deps.log),
    letters: await DeadLetterStore.open({ directory: join(dataDir, 'dead-letters'), clock }),
    devices: {
      noteAvailability: ignore,
      remove: ignore,
      noteMeta: ignore,
      gatherer: undefined,
      ...(edits && { edits, names: new DeviceNames(edits), filter: new EditFilter('home', edits, options.isCutOff) }),
    },
  });
  await options.prepare?.(readings);
  await readings.retimer.open();
  readings.start();
  readings.feed.start();
  readings.feed.restart();
  let stopped: Promise<void> | undefined;
  const stop = (): Promise<void> => {
    stopped ??= readings.feed
      .stop()
      .then(() => readings.stop())
      .then(() => buffer.close());
    return stopped;
  };
  onTestFinished(stop);
  const status = async () => {
    await readings.feed.refresh();
    return meshDelivery([{ delivery: readings.delivery.status() }])!;
  };
  const { dedupIndex, tally, delivery } = readings.recovered;
  const account = () => wholeAccount(dedupIndex, tally, readings.intake.counters, delivery);
  return { dataDir, readings, buffer, stop, status, account };
}
export type TestPipeline = Awaited<ReturnType<typeof startPipeline>>;
