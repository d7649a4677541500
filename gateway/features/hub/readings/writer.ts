import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import { Quota } from '../../../../core/base/structures/index.ts';
import { type Clock, HOUR_MS } from '../../../../core/base/time/index.ts';
import { msOf } from '../../../../core/history/index.ts';
import { printable, type Receipt } from '../../../../core/hub/readings.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import { isBeyondRetention } from '../../../outputs/index.ts';
import type { Sender } from '../receiver.ts';
import type { Guard } from './guard.ts';
import type { HubOutputs } from './outputs.ts';
import { OPERATION_VALUES, type Usage } from './usage.ts';
import { validated } from './validate.ts';

export interface WriterOptions {
  outputs: HubOutputs;
  usage: Usage;
  clock: Clock;
  /** The latest timestamp to accept. */
  latestMs(): number;
  /** Rejects if free disk space is too low. A backlog (`isLive` false) needs more free space than live readings do. */
  checkSpace?(isLive: boolean): Promise<void>;
  signal: AbortSignal;
}

export interface WriteOptions {
  /** Live readings may use all of the day's quota. */
  isLive?: boolean;
  /** If false, the write may resolve before it is durable, and the caller must confirm it through the receipt's `flush`. */
  mustFlush?: boolean;
}

export type StoredListener = (from: Sender, points: readonly Point[]) => unknown;

/**
 * The size and age limits for a batch to be combined with other sites' batches into one write. A store may reject old points, and working
 * out which points it rejected would delay every site in that write.
 */
const GROUPED = { pointsMax: 1_000, ageMsMax: HOUR_MS };
/**
 * Before writing late readings, the hub reads the stored ones that they may overwrite. Each reading read counts as this many values against
 * the site's daily quota.
 */
const READ_COST = 0.1;

/** The one way by which a site's readings reach the hub's stores. */
export class HubWriter {
  readonly queue = new Quota('readings of sites that wait for the store', 200_000);
  /** Sites whose writes are refused while the hub rewrites their stored series. They buffer their readings and retry. */
  readonly paused = new Set<string>();
  /** Why the last write failed. */
  fault: string | undefined;
  guardOf: ((from: Sender) => Guard) | undefined;
  readonly #options: WriterOptions;
  readonly #listeners: StoredListener[] = [];

  constructor(options: WriterOptions) {
    this.#options = options;
  }

  /** The listener sees the points that the store accepted, in any order and perhaps repeatedly. The write awaits it, and fails with it. */
  onStored(listener: StoredListener): void {
    this.#listeners.push(listener);
  }

  /**
   * Durably writes back saved readings to undo a site's deletion or overwrite. Ignores the site's quota. Rejects with the store's errors.
   */
  async restore(from: Sender, points: readonly Point[]): Promise<void> {
    const { outputs, checkSpace, signal } = this.#options;
    const flushes: Receipt['flush'][] = [];
    for (let at = 0; at < points.length; at += GROUPED.pointsMax) {
      // Points read from VictoriaMetrics have only float fields. `validated` converts fields such as `seq` back to their proper types.
      const part = points.slice(at, at + GROUPED.pointsMax).map((point) => {
        const typed = validated(from.site, point, Number.POSITIVE_INFINITY);
        return typeof typed === 'string' ? point : typed;
      });
      await checkSpace?.(false);
      const written = await outputs.write(part);
      const refusal = written.rejected.find(({ reason }) => !isBeyondRetention(reason));
      if (refusal) throw new LatticeError('STORE_REJECTED', refusal.reason);
      flushes.push(written.flush);
      for (const listener of this.#listeners) await listener(from, part);
    }
    for (const flush of flushes) if (flush) await outputs.flushed(flush, signal);
  }

  /** Stores readings under the sender's name. Rejects with HUB_OVER_QUOTA or STORE_UNREACHABLE if the site must send them again. */
  async write(
    from: Sender,
    points: readonly Point[],
    options: WriteOptions = {},
  ): Promise<Receipt & { stored: number }> {
    const { outputs, usage, clock, checkSpace, signal } = this.#options;
    const { isLive = false, mustFlush = true } = options;
    const [nowMs, latestMs] = [clock.wallMs(), this.#options.latestMs()];
    if (this.paused.has(from.site) || !this.queue.allows(from.site, points.length))
      throw new LatticeError('STORE_UNREACHABLE', 'The hub is busy.');
    const [today, cost] = [usage.today(from.site, nowMs), usage.charge(from, points, nowMs, isLive)];
    let reason: string | undefined;
    const valid = points.flatMap((given) => {
      const point = validated(from.site, given, latestMs);
      const fault = typeof point === 'string' ? point : usage.admit(from, point);
      reason ??= fault;
      return fault === undefined ? (point as Point) : [];
    });
    this.queue.add(from.site, points.length);
    try {
      if (checkSpace && valid.length > 0) await checkSpace(isLive);
      const charge = (read: number): void => usage.chargeWork(from, read * READ_COST, nowMs);
      // `beforeWrite` drops readings that would overwrite or duplicate those that the hub's operator has restored. The dropped readings
      // count as stored, so that the site does not report them as rejected.
      const allowed = this.guardOf ? await this.guardOf(from).beforeWrite(valid, charge) : valid;
      const isGrouped = valid.length <= GROUPED.pointsMax && valid.every((one) => msOf(one) > nowMs - GROUPED.ageMsMax);
      const { rejected, flush } = await (isGrouped ? outputs.writeGrouped(allowed) : outputs.write(allowed));
      const refused = new Set(rejected.map(({ index }) => index));
      const stored = allowed.filter((_, at) => !refused.has(at));
      const accepted = valid.length - refused.size;
      for (const listener of this.#listeners) await listener(from, stored);
      if (flush !== undefined && mustFlush) await outputs.flushed(flush, signal);
      if (valid.length > 0) this.fault = undefined;
      reason ??= rejected[0]?.reason;
      today.values += OPERATION_VALUES * rejected.length;
      today.rejected += points.length - accepted;
      if (reason !== undefined) today.reason = printable(reason);
      return {
        stored: accepted,
        rejected: points.length - accepted,
        reason,
        flush: mustFlush ? undefined : flush,
      };
    } catch (cause) {
      today.values -= cost;
      this.fault = printable(messageOf(cause));
      // The store's own message has its address, which a site need not learn.
      throw new LatticeError('STORE_UNREACHABLE', 'The hub cannot write to its store.', { cause });
    } finally {
      this.queue.add(from.site, -points.length);
    }
  }
}
