import { z } from 'zod';
import type { Span } from '../../../../core/base/time/index.ts';
import type { DurableLog } from '../../../../core/base/wal/index.ts';
import type { ReadingCounts, Receipt } from '../../../../core/hub/readings.ts';
import type { StampedReading } from '../../../../core/protocol/index.ts';
import { decodeRecord, isCounted } from '../../../pipeline/buffer/index.ts';

/*
 * Tracks the buffered readings that the hub lacks as runs: ranges of consecutive buffer positions. The buffer deletes whole segments, and
 * each run lies within one, so the number and time range of readings that were deleted unsent are known exactly. Runs and counters are
 * saved together, so a crash reverts both, and the readings that are then resent are not counted twice.
 */

const count = z.int().min(0);
const span = z.tuple([z.number(), z.number()]);
const runSchema = z.object({ from: count, to: count, readings: count, span });
export const progressSchema = z.object({
  id: z.string(),
  /** The buffer's end when this node learnt of the hub. */
  start: count,
  scanned: count,
  scannedMs: z.number(),
  runs: z.array(runSchema),
  stored: count,
  rejected: count,
  missed: count,
  /** Readings that were buffered again after a crash or failover. They are sent, but not counted. */
  repeats: count.optional(),
  /** For each other node: how many of the readings that it reread after a failover this node has checked for repeats; see takeovers.ts. */
  takeovers: z.record(z.string(), count).optional(),
  reason: z.string().optional(),
  /** The time range in which the hub may lack readings that the buffer cannot supply. They are sent from the site's store instead. */
  gap: span.optional(),
});

/**
 * A range of consecutive buffer positions whose readings the hub still needs. `state` is absent until they are sent, `sending` during the
 * request, and then the hub's receipt.
 */
export type Run = z.output<typeof runSchema> & { deleted?: number; state?: 'sending' | Receipt | undefined };
export type Progress = Omit<z.output<typeof progressSchema>, 'runs'> & { runs: Run[] };
export type Entry = { position: number; reading: StampedReading };

const READ_BYTES = 64 * 1024;
/** How many records before and after a restart are searched for readings that were buffered twice. */
const RECENT_RECORDS = 10_000;

export const identityOf = ({ site, device, tsMs, tieBreak, seq }: StampedReading): string =>
  [site, device, tsMs, tieBreak ?? seq].join();
const hull = (one: Span | undefined, other: Span): Span =>
  one ? [Math.min(one[0], other[0]), Math.max(one[1], other[1])] : other;
const readingsIn = (runs: readonly Run[]): number => runs.reduce((sum, { readings }) => sum + readings, 0);

/** Tracks which buffered readings the hub still lacks. Calls of the asynchronous methods must not overlap. */
export class Backlog {
  readonly progress: Progress;
  readonly #log: DurableLog;
  readonly #connectedMs: number;
  #recent: Set<string> | undefined = new Set();

  constructor(log: DurableLog, progress: Progress, connectedMs: number) {
    this.#log = log;
    this.progress = progress;
    this.#connectedMs = connectedMs;
  }

  get waiting(): Run[] {
    return this.progress.runs.filter(({ state }) => state === undefined);
  }

  counts(): ReadingCounts {
    const { rejected, missed, reason, runs, repeats = 0 } = this.progress;
    const stored = Math.max(0, this.progress.stored - repeats);
    const backlog = readingsIn(this.waiting);
    return { sent: stored + rejected + readingsIn(runs) - backlog, stored, rejected, backlog, missed, reason };
  }

  noteGap(times: Span): void {
    this.progress.gap = hull(this.progress.gap, times);
  }

  recent(): AsyncGenerator<Entry> {
    const { scanned } = this.progress;
    return this.read(Math.max(0, scanned - RECENT_RECORDS), scanned);
  }

  /** At startup, rereads the last scanned readings so that repeats of them are recognised. Calls `onReading` for any that may be unsent. */
  async recall(onReading: (reading: StampedReading) => void): Promise<void> {
    const { runs, scanned } = this.progress;
    for await (const { position, reading } of this.recent()) {
      this.#isRepeat(reading);
      if (position >= (runs[0]?.from ?? scanned)) onReading(reading);
    }
  }

  /**
   * Queues for the hub the buffered readings that were synced to disk since the last call. Readings that the buffer deleted before they
   * were sent are counted as missed.
   */
  async scan(nowMs: number, onReading: (reading: StampedReading) => void): Promise<void> {
    const { progress } = this;
    const { firstPosition, durablePosition: end } = this.#log;
    for (const run of this.waiting) if (run.to <= firstPosition || run.to > end) this.#miss(run);
    if (progress.scanned < firstPosition || progress.scanned > end) {
      this.noteGap(hull([nowMs, nowMs + 1], [progress.scannedMs, progress.scannedMs]));
      // These records were trimmed before they were scanned. Their types are unknown, so each counts as a missed reading.
      progress.missed += Math.max(0, firstPosition - progress.scanned);
      progress.scanned = progress.scanned > end ? end : firstPosition;
    }
    for await (const { position, reading } of this.read(progress.scanned, end)) {
      const from = this.#isOneSegment(progress.scanned, position) ? progress.scanned : position;
      this.#append({ from, to: position + 1, readings: 1, span: [reading.tsMs, reading.tsMs + 1] });
      progress.scanned = position + 1;
      if (this.#isRepeat(reading)) progress.repeats = (progress.repeats ?? 0) + 1;
      onReading(reading);
    }
    const last = progress.runs.at(-1);
    if (last?.to === progress.scanned && this.#isOneSegment(last.from, end - 1)) last.to = end;
    Object.assign(progress, { scanned: end, scannedMs: nowMs });
  }

  /** The readings for the hub in a range of positions. */
  async *read(from: number, to: number): AsyncGenerator<Entry> {
    for (let next = from; next < to;) {
      const records = await this.#log.read(next, READ_BYTES);
      for (const { position, payload } of records) {
        if (position >= to) return;
        const record = decodeRecord(payload);
        if (isCounted(record) && (position >= this.progress.start || record.reading.tsMs >= this.#connectedMs))
          yield { position, reading: record.reading };
      }
      next = (records.at(-1)?.position ?? to) + 1;
    }
  }

  /** The oldest waiting readings. */
  async peek(countMax: number): Promise<Entry[]> {
    const entries: Entry[] = [];
    for (const run of this.waiting) {
      const before = entries.length;
      for await (const entry of this.read(run.from, run.to)) if (entries.push(entry) >= countMax) return entries;
      if (entries.length === before) this.#miss(run);
    }
    return entries;
  }

  /** Marks the first entries from `peek` as being sent, and returns their runs. `isSent` is false for a reading that a user has deleted. */
  take<E extends Entry>(entries: readonly E[], isSent: (entry: E) => boolean): Run[] {
    const { runs } = this.progress;
    return this.waiting.flatMap((run) => {
      const own = entries.filter(({ position }) => position >= run.from && position < run.to);
      const last = own.at(-1);
      if (last === undefined) return [];
      const rest = { ...run, from: last.position + 1, readings: run.readings - own.length };
      if (rest.readings > 0) {
        runs.splice(runs.indexOf(run) + 1, 0, rest);
        run.to = rest.from;
      }
      // A reading that a user has deleted is not sent, but it is still in the buffer, and a retry would read it again. So `readings`
      // includes it until the hub acknowledges the run.
      return Object.assign(run, {
        readings: own.length,
        deleted: own.length - own.filter(isSent).length,
        state: 'sending' as const,
      });
    });
  }

  /**
   * Applies the hub's receipt to the `taken` runs, and to earlier runs that the hub has acknowledged but not yet flushed to disk. Returns
   * whether any of those earlier runs may have been lost, and must be sent again.
   */
  settle(taken: readonly Run[], receipt: Receipt | undefined): boolean {
    const { progress } = this;
    for (const run of taken) run.state = receipt;
    let isLost = false;
    for (const [state, runs] of Map.groupBy(progress.runs, (run) => run.state)) {
      if (typeof state !== 'object' || receipt === undefined) continue;
      if (state.flush?.epoch !== receipt.flush?.epoch) {
        for (const run of runs) run.state = undefined;
        isLost = true;
      } else if ((state.flush?.dueMs ?? 0) <= (receipt.flush?.checkedMs ?? 0)) {
        const sent = runs.reduce((sum, { readings, deleted = 0 }) => sum + readings - deleted, 0);
        progress.stored += Math.max(0, sent - state.rejected);
        progress.rejected += Math.min(sent, state.rejected);
        progress.reason = state.reason ?? progress.reason;
        progress.runs = progress.runs.filter((run) => run.state !== state);
      }
    }
    for (const run of progress.runs.splice(0)) this.#append(run);
    return isLost;
  }

  /**
   * Queues a range of buffer positions for sending. It is merged with the previous range if both are unsent, adjacent and in the same
   * segment file of the buffer, which keeps the queue short.
   */
  #append(run: Run): void {
    const last = this.progress.runs.at(-1);
    if (last?.to === run.from && !last.state && !run.state && this.#isOneSegment(last.from, run.to - 1))
      Object.assign(last, { to: run.to, readings: last.readings + run.readings, span: hull(last.span, run.span) });
    else this.progress.runs.push(run);
  }

  #isRepeat(reading: StampedReading): boolean {
    const recent = this.#recent;
    if (recent === undefined) return false;
    const { size } = recent;
    if (size >= 2 * RECENT_RECORDS) this.#recent = undefined;
    return recent.add(identityOf(reading)).size === size;
  }

  #isOneSegment(first: number, last: number): boolean {
    return first >= this.#log.firstPosition && last < this.#log.segmentEnd(first);
  }

  #miss(run: Run): void {
    this.progress.missed += run.readings;
    this.noteGap(run.span);
    this.progress.runs = this.progress.runs.filter((other) => other !== run);
  }
}
