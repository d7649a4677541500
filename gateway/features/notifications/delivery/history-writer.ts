import { LatticeError } from '../../../../core/base/errors/index.ts';
import { type Clock, delay } from '../../../../core/base/time/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { TimeSeriesStore, Volatility, WriteResult } from '../../../outputs/index.ts';

export type HistoryStore = Pick<TimeSeriesStore, 'write' | 'volatility'>;

const CHECK_MS = 2_000;
/** Limit on points that the store has not flushed. Beyond it a write fails, and its event stays in the notification queue. */
const UNFLUSHED_MAX = 10_000;

/** Writes alert history to one store. If the store acknowledges from memory and restarts before a flush, the points are resent. */
export class HistoryWriter {
  readonly #store: HistoryStore;
  readonly #clock: Clock;
  readonly #stopped: AbortSignal;
  readonly #unflushed = new Map<Point, { generation: number; writtenMs: number }>();
  #isWatching = false;

  constructor(store: HistoryStore, clock: Clock, stopped: AbortSignal) {
    this.#store = store;
    this.#clock = clock;
    this.#stopped = stopped;
  }

  async write(point: Point, signal: AbortSignal): Promise<WriteResult> {
    const { volatility } = this.#store;
    if (volatility === undefined) return this.#store.write([point], signal);
    if (this.#unflushed.size >= UNFLUSHED_MAX)
      throw new LatticeError('STORE_UNREACHABLE', 'Too many events await a flush.');
    const { generation } = await volatility.current(signal);
    const result = await this.#store.write([point], signal);
    if (result.rejected.length > 0) return result;
    this.#unflushed.set(point, { generation, writtenMs: this.#clock.monotonicMs() });
    if (!this.#isWatching) void this.#watch(volatility);
    return result;
  }

  async #watch(volatility: Volatility): Promise<void> {
    this.#isWatching = true;
    while (this.#unflushed.size > 0) {
      await delay(this.#clock, CHECK_MS, this.#stopped);
      if (this.#stopped.aborted) return;
      // Ignores a failure: the points are kept for the next check, and `status` reports the store's outage.
      await this.#settle(volatility).catch(() => {});
    }
    this.#isWatching = false;
  }

  async #settle(volatility: Volatility): Promise<void> {
    const askedMs = this.#clock.monotonicMs();
    const { generation, flushMs } = await volatility.check(this.#stopped);
    const lost: Point[] = [];
    for (const [point, sent] of this.#unflushed) {
      if (sent.generation < generation) lost.push(point);
      else if (askedMs - sent.writtenMs >= flushMs) this.#unflushed.delete(point);
    }
    if (lost.length === 0) return;
    await this.#store.write(lost, this.#stopped);
    for (const point of lost) this.#unflushed.set(point, { generation, writtenMs: this.#clock.monotonicMs() });
  }
}
