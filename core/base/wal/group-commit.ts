import { type ErrorCode, LatticeError } from '../errors/index.ts';
import { type Clock, delay } from '../time/index.ts';
import { FRAME_HEADER_BYTES } from './frame.ts';
import { GroupCommitDelay } from './group-commit-delay.ts';
import { type Appended, frameBytesOf, recordsIn } from './run.ts';
import type { AppendWaiter } from './types.ts';

export interface Entry {
  record: Appended;
  /** Including frame overhead. */
  bytes: number;
  waiter: AppendWaiter;
}

export interface GroupSink {
  /** Makes room for a frame, and resolves with the largest allowed group size. Rejects if there is no room. */
  room(frameBytes: number): Promise<number>;
  /** Writes and syncs the group, and resolves with its first position. On rejection, none of it is in the log. */
  commit(records: Appended[], bytes: number): Promise<number>;
}

export interface GroupOptions {
  groupBytesMax: number;
  groupDelayMs: number;
  groupDelayBytesMax: number;
  pendingBytesMax: number;
  adaptiveGroupDelay: boolean;
  /** The bytes that a frame adds to its record. Default: those of a plain log. */
  frameOverhead?: number;
}

export interface GroupCounters {
  /** Appends accepted above pendingBytesMax. */
  appendsSaturated: number;
  /** Appends rejected above REFUSE_FACTOR times pendingBytesMax. */
  appendsRefused: number;
  groups: number;
  groupsFailed: number;
}

/** Appends are rejected above this multiple of pendingBytesMax, which limits callers that do not await them. */
const REFUSE_FACTOR = 4;

/** Group commit (DeWitt et al. 1984): records that arrive during one sync share the next. Records are written in arrival order. */
export class GroupCommit {
  readonly counters: GroupCounters = { appendsSaturated: 0, appendsRefused: 0, groups: 0, groupsFailed: 0 };
  readonly #sink: GroupSink;
  readonly #options: GroupOptions;
  readonly #clock: Clock;
  readonly #frameOverhead: number;
  #queue: Entry[] = [];
  #head = 0;
  #pendingBytes = 0;
  #pendingRecords = 0;
  #running: Promise<void> | undefined;
  readonly #commitDelay: GroupCommitDelay | undefined;
  #gathering: { ended: AbortController; recordsMax: number } | undefined;
  #isClosed = false;

  constructor(sink: GroupSink, options: GroupOptions, clock: Clock) {
    this.#sink = sink;
    this.#options = options;
    this.#clock = clock;
    this.#frameOverhead = options.frameOverhead ?? FRAME_HEADER_BYTES;
    this.#commitDelay = options.adaptiveGroupDelay ? new GroupCommitDelay() : undefined;
  }

  get pendingRecords(): number {
    return this.#pendingRecords;
  }

  /** Unsynced bytes, including frame overhead. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  append(record: Appended, waiter: AppendWaiter): void {
    if (this.#pendingBytes >= this.#options.pendingBytesMax && !this.#admit(waiter)) return;
    const bytes = frameBytesOf(record, this.#frameOverhead);
    this.#pendingBytes += bytes;
    this.#pendingRecords += recordsIn(record);
    this.#queue.push({ record, bytes, waiter });
    if (this.#running === undefined) this.#running = this.#run();
    else if (this.#gathering !== undefined && this.#isGathered(this.#gathering)) this.#gathering.ended.abort();
  }

  /** Resolves once all pending appends have settled. */
  async drain(): Promise<void> {
    this.#isClosed = true;
    this.#gathering?.ended.abort();
    await this.#running;
  }

  #admit(waiter: AppendWaiter): boolean {
    if (this.#pendingBytes < REFUSE_FACTOR * this.#options.pendingBytesMax) {
      this.counters.appendsSaturated++;
      return true;
    }
    this.counters.appendsRefused++;
    waiter.refused(new LatticeError('LOG_FULL', `${this.#pendingBytes} bytes are waiting to be written.`));
    return false;
  }

  async #run(): Promise<void> {
    // Yield, so that the first group includes this turn's appends and input already received on other connections.
    await (this.#commitDelay === undefined ? Promise.resolve() : new Promise(setImmediate));
    while (this.pendingRecords > 0) {
      const { groupDelayMs } = this.#options;
      if (groupDelayMs > 0) await this.#gather(groupDelayMs, Number.POSITIVE_INFINITY);
      const commitDelay = this.#commitDelay?.wanted(this.pendingRecords, this.#clock.monotonicMs());
      if (commitDelay !== undefined) {
        await this.#gather(commitDelay.waitMs, commitDelay.records);
        this.#commitDelay?.came(this.pendingRecords);
      }
      await this.#commitOne();
    }
    this.#running = undefined;
  }

  /** Waits for more records, up to waitMs or recordsMax. */
  async #gather(waitMs: number, recordsMax: number): Promise<void> {
    const gathering = { ended: new AbortController(), recordsMax };
    if (this.#isClosed || this.#isGathered(gathering)) return;
    this.#gathering = gathering;
    await delay(this.#clock, waitMs, gathering.ended.signal);
    this.#gathering = undefined;
  }

  #isGathered({ recordsMax }: { recordsMax: number }): boolean {
    return this.pendingRecords >= recordsMax || this.#pendingBytes >= this.#options.groupDelayBytesMax;
  }

  async #commitOne(): Promise<void> {
    let taken: Entry[] = [];
    let bytes = 0;
    let first: number;
    try {
      const room = await this.#sink.room(this.#queue[this.#head]!.bytes);
      taken = this.#peek(Math.min(room, this.#options.groupBytesMax));
      bytes = bytesOf(taken);
      const records = taken.map((entry) => entry.record);
      const startMs = this.#clock.monotonicMs();
      first = await this.#sink.commit(records, bytes);
      this.#drop(taken);
      const endMs = this.#clock.monotonicMs();
      const group = { records: taken.length, tookMs: endMs - startMs, waiting: this.pendingRecords };
      this.#commitDelay?.groupEnded(group, endMs);
      this.counters.groups++;
    } catch (error) {
      if (taken.length === 0) taken = this.#peek(isRefusal(error, 'LOG_FULL') ? 0 : this.#options.groupBytesMax);
      this.#drop(taken);
      this.counters.groupsFailed++;
      for (const { waiter } of taken) waiter.refused(error);
      return;
    }
    for (const { record, waiter } of taken) {
      waiter.durable(first);
      first += recordsIn(record);
    }
  }

  /** The first entries that fit in bytesMax; at least one. */
  #peek(bytesMax: number): Entry[] {
    let end = this.#head;
    let bytes = 0;
    while (end < this.#queue.length) {
      bytes += this.#queue[end]!.bytes;
      if (bytes > bytesMax && end > this.#head) break;
      end++;
    }
    return this.#queue.slice(this.#head, end);
  }

  #drop(taken: readonly Entry[]): void {
    this.#head += taken.length;
    for (const { record, bytes } of taken) {
      this.#pendingBytes -= bytes;
      this.#pendingRecords -= recordsIn(record);
    }
    // Compacting at half is amortised O(1), unlike shifting on every group.
    if (this.#head * 2 >= this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }
}

function bytesOf(entries: Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.bytes;
  return bytes;
}

function isRefusal(error: unknown, code: ErrorCode): boolean {
  return error instanceof LatticeError && error.code === code;
}
