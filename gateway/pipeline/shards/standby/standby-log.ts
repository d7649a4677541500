import { parseMeshTopic } from '../../../../core/protocol/index.ts';
import type { DurableLog, LogCursor, LogRecord } from '../../../../core/wal/index.ts';
import { decodeMirrored, encodeMirrored, type MirroredMessage } from './record.ts';
import { TakenOver } from './taken-over.ts';

const READ_BYTES = 256 * 1024;
/** Looked at in one go of tidying, so that it does not hold up what comes in. */
const TRIM_RECORDS_MAX = 20_000;

export interface StandByLogCounters {
  /** Messages that were kept, since the start. */
  mirrored: number;
  /** Records that went at the bound, since the start. */
  dropped: number;
}

/**
 * What a gateway keeps of shards that others own: every message that its owner makes something lasting of, on disk before it
 * is acknowledged, until the owner has stored it.
 */
export class StandByLog {
  readonly #log: DurableLog;
  readonly #cursor: LogCursor;
  readonly #takenOver: TakenOver;
  /** On their way to the disk. */
  readonly #pending = new Set<Promise<number>>();
  /** Records below it need not be kept. */
  #firstOpen: number;
  #isTrimming = false;
  readonly counters: StandByLogCounters = { mirrored: 0, dropped: 0 };

  /** `cursor`: remembers over restarts what need not be kept: its segment is on the disk for longer. */
  constructor(log: DurableLog, cursor: LogCursor, takenOver = new TakenOver()) {
    this.#log = log;
    this.#cursor = cursor;
    this.#takenOver = takenOver;
    this.#firstOpen = Math.max(log.firstPosition, cursor.position);
  }

  get bytes(): number {
    return this.#log.bytes;
  }

  /** Records from the oldest on that is not known to be stored. */
  get records(): number {
    return this.#log.nextPosition - Math.max(this.#firstOpen, this.#log.firstPosition);
  }

  /** Resolves when the message may be acknowledged; rejects when the disk failed and it has to come again. */
  async keep(message: MirroredMessage): Promise<void> {
    switch (parseMeshTopic(message.topic)?.kind) {
      case 'state':
      case 'backfill':
      case 'gap':
      case 'linkgap':
        await this.#append(encodeMirrored(message));
        this.counters.mirrored++;
        return;
      default:
      // Health is told anew every few seconds, what is retained is asked for by the next owner, and the rest is its owner's to answer.
    }
  }

  /**
   * Hands over all that is kept of these shards and was not before, in order, and resolves when `take` has taken them all. What comes for
   * them from then on has to go elsewhere already.
   */
  async handOver(shards: ReadonlySet<number>, take: (message: MirroredMessage) => Promise<void>): Promise<void> {
    // What does not get to the disk is not acknowledged, and comes again to whoever has the shard then.
    await Promise.allSettled(this.#pending);
    const end = this.#log.durablePosition;
    let position = Math.max(this.#firstOpen, this.#log.firstPosition);
    while (position < end) {
      const records = await this.#log.read(position, READ_BYTES);
      const messages = records.flatMap(({ position: at, payload }) => {
        const message = decodeMirrored(payload);
        if (message === undefined || !shards.has(message.shard) || this.#takenOver.has(message.shard, at)) return [];
        return [message];
      });
      await Promise.all(messages.map((message) => take(message)));
      position = (records.at(-1)?.position ?? end - 1) + 1;
    }
    await this.#takenOver.note(shards, end);
  }

  /** Lets go of what need not be kept: all before the first message of which `needsKeeping` says that it has to stay. */
  async trim(needsKeeping: (message: MirroredMessage) => Promise<boolean> | boolean): Promise<void> {
    if (this.#isTrimming) return;
    this.#isTrimming = true;
    try {
      this.#firstOpen = Math.max(this.#firstOpen, this.#dropped());
      const end = Math.min(this.#log.durablePosition, this.#firstOpen + TRIM_RECORDS_MAX);
      while (this.#firstOpen < end) {
        const records = await this.#log.read(this.#firstOpen, READ_BYTES);
        if (!(await this.#pass(records, needsKeeping))) break;
        // Nothing readable up to the end: all of it was damaged.
        if (records.length === 0) this.#firstOpen = end;
      }
      this.#cursor.advance(this.#firstOpen);
      await this.#log.trim(this.#firstOpen);
    } finally {
      this.#isTrimming = false;
    }
  }

  async close(): Promise<void> {
    await this.#log.close();
  }

  async #append(record: Uint8Array): Promise<void> {
    const append = this.#log.append(record);
    this.#pending.add(append);
    try {
      await append;
    } finally {
      this.#pending.delete(append);
    }
  }

  /** False at a record that has to stay. */
  async #pass(
    records: readonly LogRecord[],
    needsKeeping: (message: MirroredMessage) => Promise<boolean> | boolean,
  ): Promise<boolean> {
    for (const { position, payload } of records) {
      const message = decodeMirrored(payload);
      if (message !== undefined && (await needsKeeping(message))) return false;
      this.#firstOpen = position + 1;
    }
    return true;
  }

  /** Up to where the bound has dropped records; those that were open are counted. */
  #dropped(): number {
    const { firstPosition } = this.#log;
    if (firstPosition > this.#firstOpen) this.counters.dropped += firstPosition - this.#firstOpen;
    return firstPosition;
  }
}
