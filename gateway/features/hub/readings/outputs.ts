import { LatticeError } from '../../../../core/base/errors/index.ts';
import { serial } from '../../../../core/base/structures/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import type { Receipt } from '../../../../core/hub/readings.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore, WriteResult } from '../../../outputs/index.ts';

type Flush = NonNullable<Receipt['flush']>;
type Store = Pick<TimeSeriesStore, 'write' | 'volatility'>;

export interface Written {
  rejected: WriteResult['rejected'];
  flush: Flush | undefined;
}

const CHECK_MS = 2_000;

/** Writes to the hub's main store. Nothing is buffered for it: a site keeps its readings until the store has synced. */
export class HubOutputs {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #firstEpoch: number;
  #group: { points: Point[]; written: Promise<Written> } | undefined;
  readonly #inTurn = serial();
  #check: { atMs: number; state: Promise<{ epoch: number; flushMs: number; checkedMs: number }> } | undefined;

  /** An epoch identifies one run of the store. `firstEpoch` must be random, so that epochs differ between hub nodes and hub restarts. */
  constructor(store: Store, clock: Clock, firstEpoch: number) {
    this.#store = store;
    this.#clock = clock;
    this.#firstEpoch = firstEpoch;
  }

  async write(points: readonly Point[]): Promise<Written> {
    const before = await this.#checked(CHECK_MS);
    const { rejected } = await this.#store.write(points);
    return { rejected, flush: before && { ...before, dueMs: Math.ceil(this.#clock.monotonicMs() + before.flushMs) } };
  }

  /** Group commit: the batches that arrive during one write share the next. */
  async writeGrouped(points: readonly Point[]): Promise<Written> {
    if (this.#group === undefined) {
      const all: Point[] = [];
      const written = this.#inTurn(() => {
        this.#group = undefined;
        return this.write(all);
      });
      this.#group = { points: all, written };
    }
    const start = this.#group.points.push(...points) - points.length;
    const result = await this.#group.written;
    const own = result.rejected.filter(({ index }) => index >= start && index < start + points.length);
    return { ...result, rejected: own.map(({ index, reason }) => ({ index: index - start, reason })) };
  }

  /** Resolves once a write is durable. Rejects with STORE_UNREACHABLE if it may have been lost. */
  async flushed({ epoch, dueMs }: Flush, signal: AbortSignal): Promise<void> {
    await delay(this.#clock, Math.max(0, dueMs - this.#clock.monotonicMs()), signal);
    if (signal.aborted || (await this.#checked(this.#clock.monotonicMs() - dueMs))?.epoch !== epoch)
      throw new LatticeError('STORE_UNREACHABLE', "The hub's store restarted before its sync.");
  }

  /**
   * Fetches the store's epoch, which changes when the store restarts, or reuses a result younger than `ageMsMax`. Undefined for a store
   * whose writes are durable once acknowledged, since a restart then loses nothing.
   */
  #checked(ageMsMax: number) {
    const { volatility } = this.#store;
    if (volatility === undefined) return undefined;
    const atMs = Math.floor(this.#clock.monotonicMs());
    if (this.#check === undefined || atMs - this.#check.atMs >= ageMsMax) {
      const state = volatility
        .check()
        .then(({ generation, flushMs }) => ({ epoch: this.#firstEpoch + generation, flushMs, checkedMs: atMs }));
      this.#check = { atMs, state };
    }
    return this.#check.state;
  }
}
