import { codeOf, ERROR_CODES, messageOf } from '../../core/base/errors/index.ts';
import { repeat, type Timer } from '../../core/base/time/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import { Placement, type TimeSeriesStore } from '../outputs/index.ts';
import { settleReading } from '../pipeline/accounting/index.ts';
import type { RecordBuffer, Slice } from '../pipeline/buffer/index.ts';
import type { DeadLetters } from '../pipeline/dead-letters/index.ts';
import type { Owners } from '../pipeline/replication/index.ts';
import {
  BehindNotices,
  placedOwners,
  RecentLatency,
  Replicator,
  RewriteProbes,
} from '../pipeline/replication/index.ts';
import type { PipelineWatch } from '../pipeline/trace/index.ts';

import type { ReadingsOptions } from './readings-options.ts';
import type { Unstored } from './unstored.ts';

const LATENCY_PERIOD_MS = 60_000;
const BEHIND_INTERVAL_MS = 5_000;

interface Parts {
  buffer: RecordBuffer;
  unstored: Unstored;
  notices: DeadLetters;
  watch: PipelineWatch;
}

/** Copies the buffer to the stores, and reports on each store. */
export class Outputs {
  readonly replicator: Replicator;
  readonly latency = new RecentLatency();
  /** Decides which members of a store group keep a reading; undefined without a group. */
  readonly owners: Owners | undefined;
  readonly #buffer: RecordBuffer;
  readonly #options: ReadingsOptions;
  readonly #rewrites: RewriteProbes;
  readonly #timers: Timer[] = [];

  constructor(options: ReadingsOptions, { buffer, unstored, notices, watch }: Parts) {
    this.#buffer = buffer;
    const { config, deps, meshClock, recovered, stores, asked = 1 } = options;
    const { clock, random, log } = deps;
    this.#options = options;
    this.#rewrites = new RewriteProbes(clock);
    this.owners = config.store.group && placedOwners(new Placement(config.store.group), asked, stores.length);
    this.replicator = new Replicator({
      buffer,
      stores,
      clock: meshClock,
      random,
      edits: options.devices.filter,
      latency: this.latency,
      start: recovered.replication,
      owners: this.owners,
      handOffBytesMax: config.buffer.bytesMax / 2,
      ...config.replication,
      onSettled: (batch, index, fate, position) => {
        settleReading(recovered, batch, index, fate);
        if (fate === 'rejected') unstored.recount(batch.reading(index), position, fate);
      },
      onCopied: (store, slice, indexes) => {
        watch.copied(store.name, slice.span);
        // Marks the readings' minutes as needing a rollup only after a write to a store that serves queries, since only those
        // have rollups.
        if (stores.indexOf(store) < asked) this.#noteTouched(slice, indexes);
      },
      keepRejected: (rejected, store) => unstored.rejectedByStore(rejected, store.name),
      onUnreadable: (bytes) => notices.unreadable(bytes),
      onStoreState: (store, isUp, error) => this.#logStoreState(store, isUp, error),
      onMissed: (store, records) => {
        const { code, what } = { code: 'STORE_MISSES_READINGS' as const, ...ERROR_CODES.STORE_MISSES_READINGS };
        log.error({ code, store: store.name, records }, what);
      },
    });
  }

  /** Performs any postponed writes. Small writes are postponed only for a store that runs in this process. */
  flushDeferred(): Promise<unknown> {
    return Promise.all(this.#options.stores.map(({ deferral }) => deferral?.flush()));
  }

  start(): void {
    const { deps, group, asked: members = 1 } = this.#options;
    const { clock } = deps;
    this.replicator.start();
    if (group !== undefined) {
      const notices = new BehindNotices({
        replicator: this.replicator,
        buffer: this.#buffer,
        flushDeferred: () => this.flushDeferred(),
        group,
        members,
      });
      this.#timers.push(repeat(clock, BEHIND_INTERVAL_MS, () => notices.look()));
    }
    for (const store of this.#options.stores) this.#rewrites.look(store);
    this.#timers.push(repeat(clock, LATENCY_PERIOD_MS, () => this.latency.rotate()));
  }

  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    await this.#rewrites.stop();
    await this.replicator.stop();
  }

  /** The status of every output, the primary store first. */
  status(): NonNullable<GatewayStatus['stores']> {
    const { stores } = this.#options;
    return this.replicator.status().map((one, at) => {
      const store = stores[at];
      return store === undefined ? one : { ...one, rewrites: this.#rewrites.of(store) };
    });
  }

  #noteTouched({ batch }: Slice, indexes: readonly number[]): void {
    const { touched } = this.#options.recovered;
    for (const index of indexes) if (!batch.shapes[index]?.device.isProbe) touched.note(batch.tsMs[index] as number);
  }

  #logStoreState(target: TimeSeriesStore, isUp: boolean, error: unknown): void {
    const { log } = this.#options.deps;
    const { name: store } = target;
    if (isUp) {
      log.info({ store }, 'store accepts writes again');
      this.#rewrites.look(target);
    } else log.warn({ store, code: codeOf(error), reason: messageOf(error) }, 'store write failed; buffering readings');
  }
}
