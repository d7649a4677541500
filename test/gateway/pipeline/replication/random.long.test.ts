import { expect, it } from 'vitest';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type Random, seededRandom } from '../../../../core/base/random/index.ts';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore } from '../../../../gateway/outputs/index.ts';
import { encodeRecord, encodeRecords, RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import {
  progressBelow,
  RecentLatency,
  Replicator,
  replicationProgressSchema,
} from '../../../../gateway/pipeline/replication/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';
import { sweep } from '../../../support/tier.ts';
import { batchOf } from '../../series/batch-of.ts';

const READINGS = 800;
const SEEDS = sweep(9, 60);
const CONSISTENCIES = ['one', 'majority', 'all'] as const;
const isRefused = (seq: number): boolean => seq % 97 === 0;

/** A store that has outages and loses responses. It records the sequence numbers written. */
class FaultyStore implements TimeSeriesStore {
  readonly name: string;
  readonly has = new Set<number>();
  isAway = false;
  isCalm = false;
  readonly #random: Random;

  constructor(name: string, random: Random) {
    this.name = name;
    this.#random = random;
  }

  async write(points: readonly Point[]) {
    for (let turns = this.#random.below(4); turns > 0; turns--) await new Promise(setImmediate);
    this.#failWith(1 / 6);
    const rejected: { index: number; reason: string }[] = [];
    for (const [index, { fields }] of points.entries()) {
      const seq = Number(fields['seq']);
      if (isRefused(seq)) rejected.push({ index, reason: 'no' });
      else this.has.add(seq);
    }
    this.#failWith(1 / 8);
    return { rejected };
  }

  async ping() {
    if (this.isAway) throw new LatticeError('STORE_UNREACHABLE', 'away');
  }
  async query() {
    return [];
  }
  async probe() {
    return 'unknown' as const;
  }
  async ensureDatabase() {}
  async close() {}

  #failWith(share: number): void {
    if (this.isAway || (!this.isCalm && this.#random.next() < share))
      throw new LatticeError('STORE_UNREACHABLE', 'away');
  }
}

it(`gives every store everything and settles each reading once, whatever fails: ${SEEDS} seeds`, async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = seededRandom(seed);
    const clock = new VirtualClock(1_800_000_000_000);
    const log = new MemoryLog();
    const stores = ['a', 'b', 'c']
      .slice(0, 1 + random.below(3))
      .map((name) => new FaultyStore(name, random.fork(name)));
    const settled: number[] = [];
    let buffer = new RecordBuffer({ log, clock, syncMs: 100 });
    let progress = progressBelow(0);
    const step = async (ms: number): Promise<void> => {
      clock.advance(ms);
      await new Promise(setImmediate);
    };
    const begin = (): Replicator => {
      const replicator = new Replicator({
        buffer,
        stores,
        start: progress,
        clock,
        random: random.fork('replicator'),
        latency: new RecentLatency(),
        consistency: CONSISTENCIES[seed % CONSISTENCIES.length] as (typeof CONSISTENCIES)[number],

        batchBytesMax: 300 + random.below(2_000),
        lingerMs: random.below(50),
        backoffMsMin: 10,
        backoffMsMax: 200,
        backfillRateMin: 2_000,
        backfillRateMax: 20_000,
        backfillLatencyMsMax: 500,
        liveLateMsMax: 100 + random.below(400),
        handOffBytesMax: Number.MAX_SAFE_INTEGER,
        onSettled: (batch, index) => settled.push(batch.seq[index] as number),
        keepRejected: async () => {},
        onUnreadable() {},
        onStoreState() {},
        onMissed() {},
      });
      replicator.start();
      return replicator;
    };
    const end = async (replicator: Replicator): Promise<void> => {
      let hasEnded = false;
      void replicator.stop().then(() => (hasEnded = true));
      while (!hasEnded) await step(10);
    };
    let replicator = begin();
    for (let seq = 0; seq < READINGS || replicator.status().some(({ behind }) => behind > 0);) {
      for (let count = random.below(40); count > 0 && seq < READINGS; count--) {
        const reading = { site: 'home', device: 'd', boot: 'b', seq: ++seq, tsMs: 1_800_000_000_000 };
        const record = { type: 'reading', reading: { ...reading, timeQuality: 'sync', metrics: { t: seq } } } as const;
        const batch = batchOf([record.reading]);
        // Occasionally bypass the cache of recent batches.
        if (random.below(200) === 0) await buffer.append(encodeRecord(record));
        else await buffer.appendBlock({ run: encodeRecords(batch, []), batch, from: 0, others: [] }, true, () => {});
      }
      const isCalm = seq >= READINGS;
      for (const store of stores) {
        store.isCalm = isCalm;
        if (isCalm || random.below(50) === 0) store.isAway = !isCalm && random.below(2) === 0;
      }
      if (!isCalm && random.below(20) === 0) {
        await end(replicator);
        progress = replicationProgressSchema.parse(JSON.parse(JSON.stringify(replicator.progress())));
        await buffer.close();
        buffer = new RecordBuffer({ log, clock, syncMs: 100 });
        replicator = begin();
      }
      await step(1 + random.below(20));
    }
    const all = Array.from({ length: READINGS }, (_, at) => at + 1);
    const wanted = all.filter((seq) => !isRefused(seq));
    for (const { has } of stores)
      expect(
        [...has].sort((a, b) => a - b),
        `seed ${seed}`,
      ).toEqual(wanted);
    expect(
      settled.sort((a, b) => a - b),
      `seed ${seed}`,
    ).toEqual(all);
    await end(replicator);
  }
});
