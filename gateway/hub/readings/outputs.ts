import { LatticeError } from '../../../core/errors/index.ts';
import type { Receipt } from '../../../core/hub/readings.ts';
import type { Point } from '../../../core/protocol/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type { TimeSeriesStore, WriteResult } from '../../outputs/index.ts';

type Flush = NonNullable<Receipt['flush']>;
type Store = Pick<TimeSeriesStore, 'write' | 'volatility'>;

export interface Written {
  /** The primary store's rejections. */
  rejected: WriteResult['rejected'];
  flush: Flush | undefined;
  /** Set if an extra output failed. */
  error?: unknown;
}

const CHECK_MS = 2_000;

/** Writes to the hub's store and its extra outputs. The hub buffers nothing: a site keeps its readings until all of them have synced. */
export class HubOutputs {
  /** Points that only an extra output rejected. */
  rejectedByCopies = 0;
  readonly #stores: readonly Store[];
  readonly #clock: Clock;
  readonly #firstEpoch: number;
  #group: { points: Point[]; written: Promise<Written> } | undefined;
  #lastGroup: Promise<unknown> = Promise.resolve();
  #check: { atMs: number; state: Promise<{ epoch: number; flushMs: number; checkedMs: number }> } | undefined;

  /** The primary store is first. `firstEpoch` must be random, so that a restart or another node has other epochs. */
  constructor(stores: readonly Store[], clock: Clock, firstEpoch: number) {
    this.#stores = stores;
    this.#clock = clock;
    this.#firstEpoch = firstEpoch;
  }

  async write(points: readonly Point[]): Promise<Written> {
    const before = this.#stores.some(({ volatility }) => volatility) ? await this.#checked(CHECK_MS) : undefined;
    const [primary, ...copies] = await Promise.allSettled(this.#stores.map((store) => store.write(points)));
    if (primary?.status !== 'fulfilled') throw primary?.reason;
    for (const copy of copies) if (copy.status === 'fulfilled') this.rejectedByCopies += copy.value.rejected.length;
    return {
      rejected: primary.value.rejected,
      flush: before && { ...before, dueMs: Math.ceil(this.#clock.monotonicMs() + before.flushMs) },
      error: copies.find((copy) => copy.status === 'rejected')?.reason,
    };
  }

  /** Group commit: the batches that arrive during one write share the next. */
  async writeGrouped(points: readonly Point[]): Promise<Written> {
    if (this.#group === undefined) {
      const all: Point[] = [];
      const written = this.#lastGroup.then(() => {
        this.#group = undefined;
        return this.write(all);
      });
      this.#group = { points: all, written };
      this.#lastGroup = written.catch(() => {});
    }
    const start = this.#group.points.push(...points) - points.length;
    const result = await this.#group.written;
    const own = result.rejected.filter(({ index }) => index >= start && index < start + points.length);
    return { ...result, rejected: own.map(({ index, reason }) => ({ index: index - start, reason })) };
  }

  /** Resolves once a write is durable. Rejects with STORE_UNREACHABLE if it may have been lost. */
  async flushed({ epoch, dueMs }: Flush, signal: AbortSignal): Promise<void> {
    await delay(this.#clock, Math.max(0, dueMs - this.#clock.monotonicMs()), signal);
    if (signal.aborted || (await this.#checked(this.#clock.monotonicMs() - dueMs)).epoch !== epoch)
      throw new LatticeError('STORE_UNREACHABLE', "The hub's store restarted before its sync.");
  }

  /** Checks the stores for a restart, unless that was done within `ageMsMax`. */
  #checked(ageMsMax: number) {
    const atMs = Math.floor(this.#clock.monotonicMs());
    if (this.#check === undefined || atMs - this.#check.atMs >= ageMsMax) {
      const state = Promise.all(this.#stores.flatMap(({ volatility }) => volatility?.check() ?? [])).then((all) => ({
        epoch: all.reduce((sum, { generation }) => sum + generation, this.#firstEpoch),
        flushMs: Math.max(...all.map(({ flushMs }) => flushMs)),
        checkedMs: atMs,
      }));
      this.#check = { atMs, state };
    }
    return this.#check.state;
  }
}
