import pino from 'pino';
import type { VirtualClock } from '../../../../core/base/time/index.ts';
import { type StampedReading, shardOf } from '../../../../core/protocol/index.ts';
import { countLeftOver, Gatherer, Statistics } from '../../../../gateway/analytics/statistics/index.ts';
import { State } from '../../../../gateway/cluster/crdt/core/index.ts';
import { DocRef } from '../../../../gateway/cluster/crdt/types/index.ts';
import { encodeRecord } from '../../../../gateway/pipeline/buffer/index.ts';
import { FLAGS, ReadingBatch, SeriesTable } from '../../../../gateway/series/index.ts';
import { MemoryLog } from '../../../support/memory-log.ts';

/** One gateway's statistics over in-memory state. Flushed counts survive a simulated crash; the rest is lost. */
export class CountingGateway {
  readonly buffer = new MemoryLog();
  readonly state: State;
  readonly statistics: Statistics;
  readonly shared;
  readonly shards = new Set<number>();
  table = new SeriesTable();
  gatherer: Gatherer;
  readonly #clock: VirtualClock;

  constructor(clock: VirtualClock, name: string, site = 'north') {
    let lastMs = 0;
    const stampMs = (): number => (lastMs = Math.max(lastMs + 1 / 1_024, clock.wallMs()));
    const state = new State({ replica: `${site}/${name}~1`, stampMs });
    this.#clock = clock;
    this.state = state;
    this.shared = {
      state,
      isWhole: true,
      doc: (collection: string, key: string) => new DocRef(state, collection, key),
    };
    this.statistics = new Statistics(this.shared);
    this.gatherer = this.#newGatherer();
  }

  /** Takes ownership of these readings' shards. */
  owns(...readings: readonly StampedReading[]): void {
    for (const { site, device } of readings) this.shards.add(shardOf(site, device));
  }

  async take(reading: StampedReading, keptMs?: number): Promise<void> {
    await this.buffer.append(encodeRecord({ type: 'reading', reading }));
    this.note(reading, keptMs);
  }

  /** Counts a reading in the statistics. Pass `keptMs`, its receive time, if another gateway owned the shard at that time. */
  note(reading: StampedReading, keptMs?: number): void {
    const batch = new ReadingBatch();
    const shape = this.table.rowOf(reading.site, reading.device).shapeOf(reading.metrics);
    batch.append(shape, reading, keptMs, keptMs === undefined ? 0 : FLAGS.inherited);
    this.gatherer.noteBatch(batch);
  }

  /** Restarts as after SIGKILL: only the flushed state and the buffer survive. */
  async restart(options: { isUnobserved?: boolean; isAlone?: boolean } = {}): Promise<void> {
    this.table = new SeriesTable();
    this.gatherer = this.#newGatherer(options);
    await countLeftOver(this.buffer, this.gatherer, 0);
  }

  /** Replicates this gateway's state to `other`. */
  tell(other: CountingGateway): void {
    other.state.join(this.state.since(other.state.vector()));
  }

  #newGatherer(options = {}): Gatherer {
    return new Gatherer({
      ...options,
      clock: this.#clock,
      shared: this.shared,
      log: pino({ level: 'silent' }),
      owns: (shard) => this.shards.has(shard),
      position: () => this.buffer.nextPosition,
    });
  }
}

export function readingOf(device: string, tsMs: number, temperature: number, site = 'north'): StampedReading {
  return { site, device, tsMs, boot: undefined, seq: undefined, timeQuality: 'sync', metrics: { temperature } };
}
