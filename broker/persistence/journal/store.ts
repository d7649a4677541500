import type { Logger } from 'pino';
import { asBuffer } from '../../../core/bytes/index.ts';
import { codeOf, LatticeError, messageOf } from '../../../core/errors/index.ts';
import { recordDamage } from '../../../core/files/index.ts';
import type { Clock, HlcClock, HlcPutBack, Timer } from '../../../core/time/index.ts';
import type { DurableLog, LogGap } from '../../../core/wal/index.ts';
import {
  type Applied,
  type BatchRecord,
  BRIDGE_SESSION_PREFIX,
  type BrokerRecord,
  type BrokerState,
  type DeliveryId,
  decodeRecord,
  encodeRecord,
  IngestedCursor,
  type PublishRecord,
  type Session,
  type StateBounds,
  shardsOf,
} from '../state/index.ts';
import { mirrorCheckpoint, writeCheckpoint } from './checkpoint-file.ts';
import { CommitQueue } from './commit-queue.ts';
import { checkpointLoss, journalLoss, loadCheckpoint } from './recovery.ts';

export interface StoreOptions {
  /** Called with the checkpoint's state. */
  beforeReplay?: (state: BrokerState) => void;
  /** Called before recovery makes the state final. If it rejects, the evidence of a loss stays on disk. */
  afterReplay?: (state: BrokerState, hasLostState: boolean) => Promise<void>;
  /** Called once the last change is applied. */
  onClose?: () => Promise<void>;
  brokerId: string;
  /** Folder of the checkpoint. */
  directory: string;
  log: DurableLog;
  bounds: StateBounds;
  /** Bound of the journal; a checkpoint is written each time that an eighth of it is new. */
  journalBytesMax: number;
  clock: Clock;
  /** Stamps what this broker retains and claims. */
  hlc: HlcClock;
  logger: Logger;
  /** Default: ACK_DELAY_MS. */
  ackDelayMs?: number;
}

export interface Committed {
  position: number;
  applied: Applied;
}

const READ_BYTES = 1_024 * 1_024;
const CHECKPOINT_BYTES_MAX = 32 * 1_024 * 1_024;
const CHECKPOINT_RETRY_MS = 5_000;
const MOVE_RETRY_MS = 5_000;
/** Acknowledgements of subscribers wait this long for company; after a crash they may be delivered again. */
const ACK_DELAY_MS = 50;
/** Of client ids and delivery ids in one record, which is far below its bound then. */
const ACK_CHARS_MAX = 128 * 1_024;

/** The persistent state and the journal that makes it so: changes are appended, synced, applied, and then seen. */
export class BrokerStore {
  readonly state: BrokerState;
  readonly log: DurableLog;
  readonly queue: CommitQueue;
  readonly hlc: HlcClock;
  readonly #options: StoreOptions;
  readonly #acks = new Map<string, DeliveryId[]>();
  /** Client ids whose sessions end as soon as that is synced. */
  readonly #ending = new Set<string>();
  readonly #seenGaps = new Set<number>();
  #ackTimer: Timer | undefined;
  #retryTimer: Timer | undefined;
  #moveTimer: Timer | undefined;
  #bytesSinceCheckpoint = 0;
  /** Recovery needs the journal from here on. */
  #replayFrom: number;
  #checkpoint: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  /** Whether the journal has begun anew, at positions that were in use before or might have been. */
  readonly isJournalNew: boolean;
  /** Called before something takes its place in the journal, so that what came earlier and is still being gathered goes first. */
  beforeAppend: () => void = () => {};
  /** Called before every write, so that deferred records keep their order and share its sync. */
  flushDeferred: () => void = () => {};
  /** Called after each record has taken effect. Its bytes may be reused once the call returns. */
  onRecord: (position: number, record: Buffer) => void = () => {};
  /** The error code of the last write, if it failed. */
  fault: string | undefined;
  /** Told of each record of messages that did not come over a link, in the turn in which it is applied; packets are left out. */
  onPublished: (position: number, record: PublishRecord | BatchRecord) => void = () => {};
  /** Told of each change right after it was applied. */
  onApplied: (applied: Applied) => void = () => {};

  private constructor(options: StoreOptions, state: BrokerState, isJournalNew: boolean) {
    this.#options = options;
    this.isJournalNew = isJournalNew;
    this.state = state;
    this.#replayFrom = state.position + 1;
    this.log = options.log;
    this.queue = new CommitQueue(options.log, options.clock);
    this.hlc = options.hlc;
  }

  /** Loads the checkpoint and replays the journal behind it. */
  static async open(options: StoreOptions): Promise<BrokerStore> {
    const { directory, log, bounds, logger } = options;
    const { state, isDamaged, isLost } = await loadCheckpoint(options);
    const isBehind = log.nextPosition <= state.position;
    if (isBehind) restartPositions(state, options);
    const firstWanted = state.position + 1;
    if (log.firstPosition > firstWanted) {
      logger.error(
        { code: 'JOURNAL_DAMAGED', from: firstWanted, to: log.firstPosition - 1 },
        'journal is missing records needed for recovery',
      );
    }
    const store = new BrokerStore(options, state, isBehind || log.nextPosition === 0);
    options.beforeReplay?.(state);
    const isWhole = await store.#replay(firstWanted);
    const hasLostState = isLost || isBehind || !isWhole;
    await options.afterReplay?.(state, hasLostState);
    if (isLost) await recordDamage(directory, checkpointLoss(directory));
    const gaps = store.#newGaps(Math.min(firstWanted, state.feed.neededFrom(state.position + 1)));
    if (gaps.length > 0 || (hasLostState && !isLost)) await recordDamage(directory, journalLoss(directory, gaps));
    const { bytesMax = Number.POSITIVE_INFINITY } = bounds;
    const hasNewLimit = state.retained.bytesMax !== bytesMax;
    state.retained.bytesMax = bytesMax;
    // By the checkpoint on disk the next start would pass over what comes now.
    if (state.classifySessions() || hasLostState || isDamaged || hasNewLimit) await store.#requireCheckpoint();
    await store.#takeUpStamps();
    const nowMs = options.clock.monotonicMs();
    for (const session of state.sessions.values()) {
      session.awaySinceMs = nowMs;
      session.continueMessageIds();
    }
    return store;
  }

  /** Moves sessions to other keys, atomically by one checkpoint. Call it before the first commit. */
  async rekeySessions(keyOf: (session: Session) => string): Promise<void> {
    await this.#checkpoint;
    const moving = [...this.state.sessions.values()].filter((session) => keyOf(session) !== session.clientId);
    for (const session of moving) this.state.rekeySession(session, keyOf(session));
    if (moving.length > 0) await this.#requireCheckpoint();
  }

  /** Makes a change durable, then applies it. Rejects with the journal's error; then nothing has changed. */
  commit(record: BrokerRecord): Promise<Committed> {
    return new Promise((resolve, reject) => {
      this.commitWith(record, (position, applied) => resolve({ position, applied }), reject);
    });
  }

  /** The same with callbacks, which run in the order of the journal, in the turn in which the change is applied. */
  commitWith(
    record: BrokerRecord,
    onCommitted: (position: number, applied: Applied) => void,
    onFailed: (error: unknown) => void,
  ): void {
    this.beforeAppend();
    const encoded = encodeRecord(record);
    // The payload is a view on the record from here on, so that the socket's buffer behind it can go.
    const own =
      'payload' in record ? { ...record, payload: encoded.subarray(encoded.length - record.payload.length) } : record;
    if (own.kind === 'end') this.#ending.add(own.clientId);
    this.#append(
      encoded,
      (position) => {
        if (own.kind === 'end') this.#ending.delete(own.clientId);
        if (own.kind === 'publish' && own.receipt !== undefined) this.state.feed.count(own.receipt.shard);
        const applied = this.state.apply(position, own);
        if ((own.kind === 'publish' || own.kind === 'batch') && own.link === undefined) this.onPublished(position, own);
        this.onApplied(applied);
        onCommitted(position, applied);
      },
      (error) => {
        if (own.kind === 'end') this.#ending.delete(own.clientId);
        onFailed(error);
      },
    );
  }

  /** Whether the session of a client id is about to end. */
  isEnding(clientId: string): boolean {
    return this.#ending.has(clientId);
  }

  /**
   * Makes a batch of packets durable: a record of state/receipts.ts, as it is. Whoever is called back applies it to the state, in the
   * same turn. The bytes are to stay as they are until then.
   */
  commitPackets(encoded: Buffer, onCommitted: (position: number) => void, onFailed: (error: unknown) => void): void {
    const count = (position: number): void => {
      const shards = shardsOf(encoded);
      for (let index = 0; index < shards.length; index++) this.state.feed.count(shards[index] as number);
      onCommitted(position);
    };
    this.#append(encoded, count, onFailed);
  }

  /** Deletes the segments that neither recovery, nor a link, nor the feed (from `feedPosition` on) needs. */
  async trim(feedPosition: number): Promise<void> {
    await this.log.trim(Math.min(this.#replayFrom, feedPosition));
    this.state.feed.forgetMarksBelow(this.log.firstPosition);
  }

  /** Calls back after everything that came so far has taken effect; at once when there is nothing. */
  after(callback: () => void): void {
    this.beforeAppend();
    this.queue.after(callback);
  }

  /** Notes that a subscriber has acknowledged a delivery, which was taken out of its queue already. */
  acknowledged(clientId: string, id: DeliveryId): void {
    const ids = this.#acks.get(clientId);
    if (ids === undefined) this.#acks.set(clientId, [id]);
    else ids.push(id);
    this.#ackTimer ??= this.#options.clock.setTimer(this.#options.ackDelayMs ?? ACK_DELAY_MS, () => this.#recordAcks());
  }

  /** Writes what is pending and a last checkpoint, and closes the journal. Safe twice. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.beforeAppend();
    this.#recordAcks();
    this.#retryTimer?.cancel();
    this.#moveTimer?.cancel();
    await this.queue.idle();
    await this.#checkpoint;
    if (this.#bytesSinceCheckpoint > 0) await this.#writeCheckpoint();
    this.#retryTimer?.cancel();
    await this.#options.onClose?.();
    await this.log.close();
  }

  #append(encoded: Buffer, onCommitted: (position: number) => void, onFailed: (error: unknown) => void): void {
    this.flushDeferred();
    const fail = (error: unknown): void => {
      this.fault = codeOf(error);
      onFailed(error);
    };
    // Above its bound the journal drops its oldest segment; the state must not depend on that one any more.
    if (this.#bytesSinceCheckpoint > this.#options.journalBytesMax / 2) {
      this.#checkpointIfDue();
      this.queue.after(() => fail(new LatticeError('LOG_FULL', 'Checkpoints have been failing for too long.')));
      return;
    }
    this.queue.append(
      encoded,
      (position) => {
        this.#bytesSinceCheckpoint += encoded.length;
        this.fault = undefined;
        onCommitted(position);
        this.state.feed.passed(position, encoded.length);
        this.onRecord(position, encoded);
        this.#checkpointIfDue();
        if (this.log.gaps.length > 0) this.#reportGaps();
      },
      fail,
    );
  }

  /** Damage that a reader has met since the start. */
  #reportGaps(): void {
    const { directory } = this.#options;
    const gaps = this.#newGaps(0);
    if (gaps.length > 0) void recordDamage(directory, journalLoss(directory, gaps));
  }

  /** The damaged ranges from a position on that no earlier call has seen. */
  #newGaps(fromPosition: number): LogGap[] {
    const gaps = this.log.gaps.filter((gap) => gap.cause === 'damaged' && !this.#seenGaps.has(gap.toPosition));
    for (const { toPosition } of gaps) this.#seenGaps.add(toPosition);
    return gaps.filter(({ toPosition }) => toPosition >= fromPosition);
  }

  #checkpointIfDue(): void {
    const threshold = Math.min(CHECKPOINT_BYTES_MAX, this.#options.journalBytesMax / 8);
    if (this.#bytesSinceCheckpoint <= threshold || this.#retryTimer !== undefined) return;
    this.#checkpoint ??= this.#writeCheckpoint().finally(() => {
      this.#checkpoint = undefined;
    });
  }

  /** Writes a checkpoint. If that fails, commits are refused until a retry succeeds. */
  #requireCheckpoint(): Promise<void> {
    this.#bytesSinceCheckpoint = this.#options.journalBytesMax;
    return this.#writeCheckpoint();
  }

  async #writeCheckpoint(): Promise<void> {
    const covered = this.#bytesSinceCheckpoint;
    try {
      const feedPosition = this.state.feed.neededFrom(this.state.position + 1);
      const { directory, logger } = this.#options;
      const replayFrom = await writeCheckpoint(directory, this.state);
      const isMirrored = await mirrorCheckpoint(directory).then(
        () => true,
        () => false,
      );
      this.#replayFrom = replayFrom;
      this.#bytesSinceCheckpoint -= covered;
      await this.trim(feedPosition);
      // Trimming may have made room.
      if (!isMirrored) {
        await mirrorCheckpoint(directory).catch((error: unknown) =>
          logger.warn({ reason: messageOf(error) }, 'could not copy the checkpoint'),
        );
      }
    } catch (cause) {
      this.#options.logger.error({ error: messageOf(cause) }, 'checkpoint failed; retrying');
      this.#retryTimer = this.#options.clock.setTimer(CHECKPOINT_RETRY_MS, () => {
        this.#retryTimer = undefined;
        this.#checkpointIfDue();
      });
    }
  }

  /**
   * The clock goes on above the stamps on disk. Those that are beyond belief were written while the wall clock was wrong: they are
   * moved back before anything is stamped, as they are when the clock is put right while the broker runs.
   */
  async #takeUpStamps(): Promise<void> {
    let moved: Promise<unknown> = Promise.resolve();
    const stop = this.hlc.onPutBack((putBack) => {
      moved = this.#moveStamps(putBack);
    });
    this.hlc.restore(this.state.retained.latestStampMs);
    this.hlc.now();
    stop();
    await moved;
    this.hlc.onPutBack((putBack) => void this.#moveStamps(putBack));
  }

  /** In the journal it stands behind all that was stamped before, and before all that is stamped from now on. */
  async #moveStamps(putBack: HlcPutBack): Promise<void> {
    const { logger } = this.#options;
    const byMs = Math.round(putBack.fromMs - putBack.toMs);
    try {
      await this.commit({ kind: 'putBack', ...putBack });
      logger.warn({ byMs }, 'clock stepped back; adjusted the timestamps of retained messages');
    } catch (error) {
      logger.error({ error: messageOf(error) }, 'failed to adjust timestamps after a clock step; retrying');
      if (this.#closing !== undefined) return;
      this.#moveTimer = this.#options.clock.setTimer(MOVE_RETRY_MS, () => void this.#moveStamps(putBack));
    }
  }

  #recordAcks(): void {
    this.#ackTimer?.cancel();
    this.#ackTimer = undefined;
    if (this.#acks.size === 0) return;
    const parts = [...ackParts(this.#acks)];
    this.#acks.clear();
    // They took effect when they came; a failure only means that a crash would deliver again.
    for (const acks of parts) {
      this.#append(
        encodeRecord({ kind: 'acked', acks }),
        (position) => {
          this.state.position = position;
        },
        () => {},
      );
    }
  }

  /** Returns false when records are missing. Offsets behind those cannot be reproduced, so the feed's epoch ends. */
  async #replay(fromPosition: number): Promise<boolean> {
    const { state, log } = this;
    const { feed } = state;
    const cursor = new IngestedCursor();
    let next = fromPosition;
    let isWhole = true;
    for (
      let records = await log.read(next, READ_BYTES);
      records.length > 0;
      records = await log.read(next, READ_BYTES)
    ) {
      for (const { position, payload } of records) {
        isWhole &&= position === next;
        if (!isWhole) feed.epoch = undefined;
        // A copy, so that one small payload does not keep the whole chunk in memory.
        state.apply(position, decodeRecord(Uint8Array.from(payload)));
        cursor.open(asBuffer(payload));
        while (cursor.next()) {
          feed.count(cursor.shard);
          if (cursor.account().startsWith(BRIDGE_SESSION_PREFIX))
            feed.noteBridged(cursor.topic(), cursor.bytes.subarray(cursor.payloadStart, cursor.payloadEnd));
        }
        feed.passed(position, payload.length);
        this.#bytesSinceCheckpoint += payload.length;
        next = position + 1;
      }
    }
    if (isWhole && next >= log.nextPosition) return true;
    feed.epoch = undefined;
    state.position = log.nextPosition - 1;
    return false;
  }
}

/** In several records, since one has a bound, and all that waited for a member of a share may go to another at once. */
function* ackParts(acks: ReadonlyMap<string, readonly DeliveryId[]>): Generator<[string, DeliveryId[]][]> {
  let part: [string, DeliveryId[]][] = [];
  let chars = 0;
  for (const [clientId, ids] of acks) {
    let some: DeliveryId[] = [];
    part.push([clientId, some]);
    chars += clientId.length;
    for (const id of ids) {
      if (chars > ACK_CHARS_MAX) {
        yield part;
        some = [];
        part = [[clientId, some]];
        chars = clientId.length;
      }
      some.push(id);
      chars += String(id).length;
    }
  }
  if (part.length > 0) yield part;
}

/** The journal begins anew while the checkpoint does not: what the sessions hold stays, their positions mean nothing. */
function restartPositions(state: BrokerState, { log, logger }: StoreOptions): void {
  logger.error(
    { code: 'JOURNAL_DAMAGED', checkpoint: state.position, journal: log.nextPosition },
    'the journal is older than the checkpoint',
  );
  state.position = log.nextPosition - 1;
  state.feed.epoch = undefined;
  state.feed.marks = state.feed.marks.filter(({ position }) => position < log.nextPosition);
  for (const session of state.sessions.values()) {
    session.appliedPosition = -1;
    // The positions that they were named after will be in use again.
    for (const delivery of session.queue.deliveries()) delivery.id = `old:${delivery.id}`;
  }
  for (const will of state.wills.values()) will.appliedPosition = -1;
}
