import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { recordDamage } from '../../../core/base/files/index.ts';
import type { Clock, HlcClock, HlcPutBack, Timer } from '../../../core/base/time/index.ts';
import type { DurableLog, LogGap } from '../../../core/base/wal/index.ts';
import { parseMeshTopic } from '../../../core/protocol/index.ts';
import {
  type Applied,
  type BatchRecord,
  type BrokerRecord,
  type BrokerState,
  type DeliveryId,
  encodeRecord,
  type PublishRecord,
  type Session,
  type StateLimits,
  shardsOf,
} from '../state/index.ts';
import { mirrorCheckpoint, writeCheckpoint } from './checkpoint-file.ts';
import { CommitQueue } from './commit-queue.ts';
import { DeferredWrites } from './deferred-writes.ts';
import { checkpointLoss, journalLoss, loadCheckpoint, replayJournal } from './recovery.ts';

export interface StoreOptions {
  /** Called with the checkpoint's state. */
  beforeReplay?: (state: BrokerState) => void;
  /** Called after journal replay, before the recovered state is saved. If it rejects, the damaged files are not overwritten. */
  afterReplay?: (state: BrokerState, hasLostState: boolean) => Promise<void>;
  /** Called once the last change is applied. */
  onClose?: () => Promise<void>;
  brokerId: string;
  /** The checkpoint's directory. */
  directory: string;
  log: DurableLog;
  bounds: StateLimits;
  /** The journal's size limit. A checkpoint is written at least every eighth of it. */
  journalBytesMax: number;
  clock: Clock;
  /** Timestamps retained messages and client id claims. */
  hlc: HlcClock;
  logger: Logger;
  /** Default: ACK_DELAY_MS. */
  ackDelayMs?: number;
}

export interface Committed {
  position: number;
  applied: Applied;
}

/** Called between applying a record and routing its messages. */
export type BeforeRouting = (position: number, applied: Applied) => void;

const CHECKPOINT_BYTES_MAX = 32 * 1_024 * 1_024;
const CHECKPOINT_RETRY_MS = 5_000;
const MOVE_RETRY_MS = 5_000;
/**
 * How long subscribers' acknowledgements wait to be journalled together with another write. A crash in that time loses them, and the
 * acknowledged messages are delivered again.
 */
const ACK_DELAY_MS = 50;
/** How long a health report waits for others to share its sync. A site's brokers and gateways all report at the same time. */
const HEALTH = { delayMs: 50, reportsMax: 16 };
/** Limits of `defer`. The delay covers the time from a device's CONNACK to its first reading on Wi-Fi. */
const DEFERRED = { delayMs: 100, recordsMax: 256 };
/** Total id length per acknowledgement record, far below the record size limit. */
const ACK_CHARS_MAX = 128 * 1_024;

/** The persistent state and its write-ahead journal. Changes are appended, synced and then applied. */
export class BrokerStore {
  readonly state: BrokerState;
  readonly log: DurableLog;
  readonly queue: CommitQueue;
  readonly hlc: HlcClock;
  readonly #options: StoreOptions;
  readonly #acks = new Map<string, DeliveryId[]>();
  /** Client ids whose `end` record is not yet synced. */
  readonly #ending = new Set<string>();
  readonly #seenGaps = new Set<number>();
  readonly #deferred: DeferredWrites;
  #ackTimer: Timer | undefined;
  #retryTimer: Timer | undefined;
  #moveTimer: Timer | undefined;
  #bytesSinceCheckpoint = 0;
  /** The first journal position that recovery needs. */
  #replayFrom: number;
  #checkpoint: Promise<void> | undefined;
  #closing: Promise<void> | undefined;
  /** Whether the journal has restarted at positions that may have been used before. */
  readonly isJournalNew: boolean;
  /** Called before an append, so that an earlier open batch is written first. */
  beforeAppend: () => void = () => {};
  /** Called before every write, so that deferred records keep their order and share its sync. */
  flushDeferred: () => void = () => {};
  /** Called after each record has taken effect. Its bytes may be reused once the call returns. */
  onRecord: (position: number, record: Buffer) => void = () => {};
  /** The error code of the last write, if it failed. */
  fault: string | undefined;
  /** Called when a write fails, before its own callback. */
  onFault: (error: unknown) => void = () => {};
  /** While set, every write fails with this error, except QoS 0 packets for the feed. */
  refusal: LatticeError | undefined;
  /** Called synchronously when a record of local messages is applied, except for fast-path batches. */
  onPublished: (position: number, record: PublishRecord | BatchRecord) => void = () => {};
  onApplied: (applied: Applied) => void = () => {};

  private constructor(options: StoreOptions, state: BrokerState, isJournalNew: boolean) {
    this.#options = options;
    this.isJournalNew = isJournalNew;
    this.state = state;
    this.#replayFrom = state.position + 1;
    this.log = options.log;
    this.queue = new CommitQueue(options.log, options.clock);
    this.#deferred = new DeferredWrites(options.clock);
    this.hlc = options.hlc;
  }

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
    const { isWhole, bytes } = await replayJournal(state, log);
    store.#bytesSinceCheckpoint = bytes;
    const hasLostState = isLost || isBehind || !isWhole;
    await options.afterReplay?.(state, hasLostState);
    if (isLost) await recordDamage(directory, checkpointLoss(directory));
    const gaps = store.#newGaps(Math.min(firstWanted, state.feed.neededFrom(state.position + 1)));
    if (gaps.length > 0 || (hasLostState && !isLost)) await recordDamage(directory, journalLoss(directory, gaps));
    const { bytesMax = Number.POSITIVE_INFINITY } = bounds;
    const hasNewLimit = state.retained.bytesMax !== bytesMax;
    state.retained.bytesMax = bytesMax;
    // Write a new checkpoint if the old one is no longer valid, or the next start could skip the records written from now on.
    if (state.classifySessions() || hasLostState || isDamaged || hasNewLimit) await store.#requireCheckpoint();
    await store.#restoreHlc();
    const nowMs = options.clock.monotonicMs();
    for (const session of state.sessions.values()) {
      session.offlineSinceMs = nowMs;
      session.continueMessageIds();
    }
    return store;
  }

  /** False while writes fail. Nothing is then delivered before its sync, since subscribers would get each of the sender's retries. */
  get isWritable(): boolean {
    return this.fault === undefined && this.refusal === undefined;
  }

  get replayFrom(): number {
    return this.#replayFrom;
  }

  /** Moves sessions to other keys, atomically by one checkpoint. Call it before the first commit. */
  async rekeySessions(keyOf: (session: Session) => string): Promise<void> {
    await this.#checkpoint;
    const moving = [...this.state.sessions.values()].filter((session) => keyOf(session) !== session.clientId);
    for (const session of moving) this.state.rekeySession(session, keyOf(session));
    if (moving.length > 0) await this.#requireCheckpoint();
  }

  /** Syncs a change, then applies it. On a journal error it rejects and nothing changes. */
  commit(record: BrokerRecord, beforeRouting?: BeforeRouting, mayWait?: boolean): Promise<Committed> {
    return new Promise((resolve, reject) => {
      this.commitWith(record, (position, applied) => resolve({ position, applied }), reject, beforeRouting, mayWait);
    });
  }

  /** Like commit(). The callbacks run in journal order, synchronously after the change is applied. With `mayWait`, it waits briefly for another write. */
  commitWith(
    record: BrokerRecord,
    onCommitted: (position: number, applied: Applied) => void,
    onFailed: (error: unknown) => void,
    beforeRouting?: BeforeRouting,
    mayWait = false,
  ): void {
    this.beforeAppend();
    const isHealthReport =
      record.kind === 'batch'
        ? record.link !== undefined && record.messages.every(isHealth)
        : record.kind === 'publish' && isHealth(record);
    const write = this.#writeOf(record, onCommitted, onFailed, beforeRouting);
    if ((mayWait || isHealthReport) && this.queue.isIdle && this.#deferred.size < HEALTH.reportsMax)
      this.#deferred.add(write, HEALTH.delayMs);
    else write();
  }

  /**
   * Commits a record that no client waits for with the next write, or after DEFERRED.delayMs. No later record is synced before it,
   * so a crash that loses it leaves the state of a slightly earlier crash. It can overtake the fast path's open batch.
   */
  defer(record: BrokerRecord, onFailed: (error: unknown) => void, onCommitted = (): void => {}): void {
    const write = this.#writeOf(record, onCommitted, onFailed);
    if (this.#deferred.size < DEFERRED.recordsMax) this.#deferred.add(write, DEFERRED.delayMs);
    else write();
  }

  #writeOf(
    record: BrokerRecord,
    onCommitted: (position: number, applied: Applied) => void,
    onFailed: (error: unknown) => void,
    beforeRouting?: BeforeRouting,
  ): () => void {
    const encoded = encodeRecord(record);
    // Point the payload into the encoded record, so that the socket's buffer can be freed.
    const own =
      'payload' in record ? { ...record, payload: encoded.subarray(encoded.length - record.payload.length) } : record;
    if (own.kind === 'end') this.#ending.add(own.clientId);
    const committed = (position: number): void => {
      if (own.kind === 'end') this.#ending.delete(own.clientId);
      if (own.kind === 'publish' && own.receipt !== undefined) this.state.feed.count(own.receipt.shard);
      const applied = this.state.apply(position, own);
      if ((own.kind === 'publish' || own.kind === 'batch') && own.link === undefined) this.onPublished(position, own);
      beforeRouting?.(position, applied);
      this.onApplied(applied);
      onCommitted(position, applied);
    };
    const failed = (error: unknown): void => {
      if (own.kind === 'end') this.#ending.delete(own.clientId);
      onFailed(error);
    };
    return () => this.#append(encoded, committed, failed);
  }

  isEnding(clientId: string): boolean {
    return this.#ending.has(clientId);
  }

  /**
   * Commits an already encoded record (state/receipts.ts). `onCommitted` must apply it to the state synchronously, and the bytes
   * must not change until then. `refusal` does not apply to QoS 0 packets, since nobody is promised a second copy of them.
   */
  commitPackets(
    encoded: Buffer,
    onCommitted: (position: number) => void,
    onFailed: (error: unknown) => void,
    qos: 0 | 1 = 1,
  ): void {
    const count = (position: number): void => {
      const shards = shardsOf(encoded);
      for (let index = 0; index < shards.length; index++) this.state.feed.count(shards[index] as number);
      onCommitted(position);
    };
    this.#append(encoded, count, onFailed, qos > 0);
  }

  /** Deletes the segments not needed by recovery, the links or the feed (from `feedPosition` on). */
  async trim(feedPosition: number): Promise<void> {
    await this.log.trim(Math.min(this.#replayFrom, feedPosition));
    this.state.feed.forgetMarksBelow(this.log.firstPosition);
  }

  /** Appends the open batch and the deferred records, so that they get earlier positions than anything that follows. */
  appendWaiting(): void {
    this.beforeAppend();
    this.#deferred.flush();
  }

  /** Appends the deferred records, after what `flushDeferred` appends. */
  appendDeferred(): void {
    this.#deferred.flush();
  }

  /** Calls back once all earlier changes have taken effect; synchronously if none is pending. */
  after(callback: () => void): void {
    this.appendWaiting();
    this.queue.after(callback);
  }

  /** Journals a subscriber's acknowledgement. The caller has already removed the delivery from its queue. */
  acknowledged(clientId: string, id: DeliveryId): void {
    const ids = this.#acks.get(clientId);
    if (ids === undefined) this.#acks.set(clientId, [id]);
    else ids.push(id);
    this.#ackTimer ??= this.#options.clock.setTimer(this.#options.ackDelayMs ?? ACK_DELAY_MS, () => this.#recordAcks());
  }

  /** Flushes, writes a final checkpoint and closes the journal. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.appendWaiting();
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

  #append(
    encoded: Buffer,
    onCommitted: (position: number) => void,
    onFailed: (error: unknown) => void,
    mayRefuse = true,
  ): void {
    this.#deferred.flush();
    this.flushDeferred();
    this.#recordAcks();
    const { refusal } = this;
    if (refusal !== undefined && mayRefuse) {
      this.queue.after(() => onFailed(refusal));
      return;
    }
    const fail = (error: unknown): void => {
      this.fault = codeOf(error);
      this.onFault(error);
      onFailed(error);
    };
    // Refuse writes before the journal, at its size limit, evicts a segment that recovery still needs.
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

  /** Records corruption that readers have found since startup. */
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
      // Retry the checkpoint's mirror copy, because trimming the journal may have made room.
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
   * Restores the hybrid logical clock above the timestamps on disk. Implausibly high ones came from a wrong wall clock, and are
   * shifted back before any new timestamp is issued.
   */
  async #restoreHlc(): Promise<void> {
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

  /**
   * Shifts retained messages' timestamps after the clock stepped back. The `putBack` journal record marks where corrected ones
   * begin.
   */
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
    // The acknowledgements are already applied, so a failed write only risks redelivery after a crash.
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
}

/** Splits acknowledgements to fit the record size limit: a share member's whole queue may be reassigned at once. */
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

/** Handles a journal that is older than the checkpoint. Sessions keep their messages, but all stored journal positions are reset. */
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
    // Rename the existing delivery ids, because they derive from journal positions, which will now be reused.
    for (const delivery of session.queue.deliveries()) delivery.id = `old:${delivery.id}`;
  }
  for (const will of state.wills.values()) will.appliedPosition = -1;
}

function isHealth({ topic, qos, retain }: Pick<PublishRecord, 'topic' | 'qos' | 'retain'>): boolean {
  return qos === 0 && retain && parseMeshTopic(topic)?.kind === 'health';
}
