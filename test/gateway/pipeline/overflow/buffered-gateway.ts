import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import pino from 'pino';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { openLog } from '../../../../core/base/wal/index.ts';
import { MEASUREMENTS, type Point } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore, WriteResult } from '../../../../gateway/outputs/index.ts';
import { settleReading } from '../../../../gateway/pipeline/accounting/index.ts';
import { RecordBuffer } from '../../../../gateway/pipeline/buffer/index.ts';
import { ProgressSaver, recover } from '../../../../gateway/pipeline/checkpoint/index.ts';
import { Intake } from '../../../../gateway/pipeline/ingest/index.ts';
import type { Bounds } from '../../../../gateway/pipeline/overflow/buffer-limits.ts';
import { BufferLimits } from '../../../../gateway/pipeline/overflow/buffer-limits.ts';
import { RecentLatency, Replicator } from '../../../../gateway/pipeline/replication/index.ts';
import { SeriesTable } from '../../../../gateway/series/index.ts';
import { wholeAccount } from '../accounting/whole-account.ts';

const SILENT = pino({ level: 'silent' });

/** A fake store that overwrites points with the same series and time, as a real one does. */
export class PointStore implements TimeSeriesStore {
  readonly name = 'points';
  isUp = false;
  readonly points = new Map<string, Point>();

  async write(points: readonly Point[]): Promise<WriteResult> {
    await this.ping();
    for (const point of points) {
      this.points.set(JSON.stringify([point.measurement, point.tags, String(point.timeNs)]), point);
    }
    return { rejected: [] };
  }

  async ping(): Promise<void> {
    if (!this.isUp) throw new LatticeError('STORE_UNREACHABLE', 'away');
  }

  /** The stored readings as `device/seq`. */
  get readings(): string[] {
    return this.#of(MEASUREMENTS.reading).map(({ tags, fields }) => `${tags['device']}/${fields['seq']}`);
  }

  /** Total number of readings declared in gap records. */
  get declared(): number {
    const counts = [...this.#of(MEASUREMENTS.gap), ...this.#of(MEASUREMENTS.linkGap)].map(
      ({ fields }) => fields['count'],
    );
    return counts.reduce<number>((sum, count) => sum + Number(count), 0);
  }

  #of(measurement: string): Point[] {
    return [...this.points.values()].filter((point) => point.measurement === measurement);
  }

  async query() {
    return [];
  }
  async probe() {
    return 'overwrites' as const;
  }
  async ensureDatabase() {}
  async close() {}
}

/** A gateway's reading pipeline with a real buffer on disk and no network. */
export async function startBuffered(directory: string, bounds: Bounds, store: PointStore, knowsTime = () => true) {
  const clock = systemClock;
  const { bytesMax, segmentBytes } = bounds;
  const log = await openLog({ directory: join(directory, 'buffer'), bytesMax, segmentBytes }, { clock });
  const buffer = new RecordBuffer({ log, clock, groupBytesMax: segmentBytes / 4 });
  const path = join(directory, 'progress.json');
  const recovered = await recover(path, log, SILENT);
  const { dedupIndex, tally } = recovered;
  const registry = { noteBatch: () => {}, noteAvailability: () => {}, remove: () => {}, noteMeta: () => {} };
  const intake: Intake = new Intake(
    {
      clock,
      buffer,
      dedupIndex,
      tally,
      table: new SeriesTable(),
      registry,
      onRefused: () => {},
      assertRoom: () => care.assertRoom(),
    },
    recovered.takenPosition,
  );
  const replicator = new Replicator({
    buffer,
    clock,
    stores: [store],
    consistency: 'all',
    start: recovered.replication,
    random: seededRandom(1),
    latency: new RecentLatency(),
    handOffBytesMax: bytesMax / 2,
    batchBytesMax: 64 * 1024,
    lingerMs: 0,
    backoffMsMin: 5,
    backoffMsMax: 20,
    liveLateMsMax: 60_000,
    backfillLatencyMsMax: 1_000,
    backfillRateMin: 100_000,
    backfillRateMax: 100_000,
    onSettled: (batch, index, fate) => settleReading(recovered, batch, index, fate),
    keepRejected: async () => {},
    onUnreadable: () => {},
    onStoreState: () => {},
    onMissed: () => {},
  });
  const current = () => ({
    version: 3 as const,
    takenPosition: intake.takenPosition,
    replication: replicator.progress(),
    ledger: dedupIndex.snapshot(),
    written: { ...tally.written },
    unnumbered: { ...tally.unnumbered },
    touched: recovered.touched.snapshot(),
  });
  const saver = new ProgressSaver({ path, buffer, log: SILENT, clock, current });
  const care = new BufferLimits({
    gateway: 'gateway-1',
    bounds,
    log,
    buffer,
    clock,
    knowsTime,
    dedupIndex,
    tally,
    intake,
    replicator,
    save: () => saver.save(),
    freeBytes: async () => {
      const { bavail, bsize } = await statfs(directory);
      return bavail * bsize;
    },
    onDropPass: () => {},
  });
  replicator.start();
  return {
    log,
    intake,
    replicator,
    care,
    save: () => saver.save(),
    account: () => wholeAccount(dedupIndex, tally, intake.counters),
    stop: async () => {
      await replicator.stop();
      await saver.save();
      await buffer.close();
      await log.close();
    },
  };
}
