import { type ClockEra, type StampedReading, shardOf } from '../../../core/protocol/index.ts';
import { Column, DeviceRow, FLAGS, NONE, ReadingBatch, type Shape, type Stage } from '../../series/index.ts';
import type { Outcomes } from '../accounting/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import { arrivesLikeRetry, Classifier, isBeyondMemory, isTracked, type Verdict } from './classifier.ts';
import type { Arrival, Decoded, DecodedMessage, DecoderOptions, Source } from './decoder-types.ts';
import { hashOf, isLooselyTimed, RecentReadings } from './retries.ts';

type Counting = Pick<Arrival, 'counts' | 'resumedMs' | 'unseenMs'>;

const NO_STAGES: readonly Stage[] = [];
const RECENT = new Column<DeviceRow, RecentReadings>(DeviceRow);

/**
 * Collects decoded readings in a batch. For each, it runs the stages that rewrite values, notes which deletions, renames and merges apply,
 * updates the device's live state, drops duplicates and counts the outcome.
 */
export class BatchBuilder {
  decoded: Decoded = emptyDecoded(0);
  nowMs = 0;
  /** The value of `options.names.revision`, which changes when a device is renamed, when fetched messages were last decoded. */
  namesRevision: number | undefined;
  readonly #options: DecoderOptions;
  readonly #classifier: Classifier;
  readonly #edits: EditFilter;
  /** The batch's readings below this index have been passed to the device registry. */
  #noted = 0;
  /** The broker whose feed brought the batch. */
  #origin = '';
  /** The current message's duplicates, collected only during a trace. */
  #duplicates: StampedReading[] | undefined;
  /** The hash of the last reading if it is loosely timed. It precedes the stages, whose results can differ for a retry. */
  #hash: number | undefined;

  constructor(options: DecoderOptions) {
    this.#options = options;
    this.#classifier = new Classifier(options.dedupIndex, options.table);
    this.#edits = options.filter ?? NO_EDITS;
  }

  forget(shards: ReadonlySet<number>): void {
    this.#classifier.forget(shards);
  }

  begin(capacity: number, nowMs: number, origin = ''): Decoded {
    this.#origin = origin;
    this.decoded = emptyDecoded(capacity);
    this.nowMs = nowMs;
    this.#noted = 0;
    return this.decoded;
  }

  applyStages(index: number, era: ClockEra | undefined, formerKey?: string): void {
    const { batch } = this.decoded;
    const atMs = (batch.receivedMs[index] as number) + (era?.offsetsMs.at(-1) ?? 0);
    this.#hash = isLooselyTimed(batch, index) ? hashOf(batch, index) : undefined;
    for (const stage of this.#options.stages ?? NO_STAGES) stage.apply(batch, index, atMs, formerKey);
  }

  /**
   * Gives a reading a receipt (the last edit's id and the device's name on arrival) if it arrived before a deletion, rename or merge, or
   * after one that would otherwise be applied to it.
   */
  noteReceipt(index: number, after?: string, own = ''): void {
    const { batch } = this.decoded;
    const edits = this.#edits;
    const row = (batch.shapes[index] as Shape).device;
    const isUnordered = after === undefined && batch.has(index, FLAGS.history) && edits.isCutOff();
    if (
      !(after === undefined && !isUnordered ? edits.concerns(row, batch.tsMs[index] as number) : edits.appliesTo(row))
    )
      return;
    const device = after === undefined ? row.device : (edits.namesAfter(after).get(own) ?? own);
    const receivedMs = isUnordered ? Math.floor(batch.receivedMs[index] as number) : undefined;
    batch.setReceipt(index, { after: after ?? edits.latestId, device, receivedMs });
    if (after !== undefined && edits.losesValues(batch.reading(index)))
      batch.flags[index] = (batch.flags[index] as number) | FLAGS.removed;
  }

  noteLive(): void {
    const { batch } = this.decoded;
    if (this.#noted < batch.count) this.#options.registry.noteBatch(batch, this.#noted, batch.count);
    this.#noted = batch.count;
  }

  /** Classifies and counts the batch's last reading, and removes it if it is a duplicate. */
  takeReading(index: number, era: ClockEra | undefined, mayBeReplay: boolean, counting: Counting): void {
    const { counts } = counting;
    const { batch, eras } = this.decoded;
    const { device: row } = batch.shapes[index] as Shape;
    // The dedup index tracks a device in the shard of its name, so it cannot track readings that arrive on another shard. A renamed device
    // still publishes under its original name, so the index only notes which sequence numbers have arrived, under that original name.
    const isRenamed = Boolean(this.namesRevision) && this.#options.names?.isRenamed(row.device) === true;
    if (isRenamed && isTracked(batch, index)) {
      const [site, device] = [row.site, this.#options.names!.ownName(row.device)];
      const key = { site, device, boot: batch.strings[batch.boot[index]!]!, seq: batch.seq[index]! };
      if (batch.shard[index] === shardOf(site, device)) {
        this.#options.dedupIndex.adoptRestored(key, row.device);
        this.#options.dedupIndex.noteRenamed(key);
      }
    }
    if (batch.shard[index] !== row.shard || isRenamed) markPlain(batch, index);
    const isRetry =
      (isRenamed && this.#classifier.isRecentRetry(batch, index)) || this.#repeatsValues(index, mayBeReplay, counting);
    const verdict = isRetry ? 'duplicate' : this.#classifier.classify(batch, index, mayBeReplay);
    if (counts !== undefined && !row.isProbe) {
      count(counts, batch, index, verdict);
      if (batch.tieBreak[index] === NONE) this.#countPossibleRetry(index, verdict, mayBeReplay, counts, counting);
    }
    if (verdict === 'overwrite' && counts !== undefined && batch.receipts?.has(index))
      this.decoded.repeated.push({ index, counts });
    // Statistics count a repeated history once. Metric topics are exempt, since their lists may share times.
    if (verdict === 'overwrite' && batch.has(index, FLAGS.history))
      if (batch.has(index, FLAGS.foreign) || !batch.has(index, FLAGS.offState))
        batch.flags[index] = (batch.flags[index] as number) | FLAGS.known;
    if (verdict === 'duplicate' || verdict === 'overwrite') this.#options.onRepeated?.(row, verdict);
    eras[index] = era;
    if (verdict !== 'duplicate') return;
    this.#options.dedupIndex.countDuplicate();
    this.#duplicates?.push(batch.reading(index));
    this.noteLive();
    batch.pop();
    this.#noted = index;
  }

  /** Whether a loosely timed reading is a retry. If only the store can tell, the reading is listed for a lookup. */
  #repeatsValues(index: number, mayBeReplay: boolean, { counts, resumedMs = 0, unseenMs = 0 }: Counting): boolean {
    const { batch, loose } = this.decoded;
    const { device: row } = batch.shapes[index] as Shape;
    if (this.#hash === undefined || counts === undefined || row.isProbe) return false;
    const recent = RECENT.get(row) ?? RECENT.set(row, new RecentReadings());
    if (!recent.add(batch, index, this.#hash)) return true;
    const tsMs = batch.tsMs[index] as number;
    const mayBeStored = mayBeReplay || (batch.receivedMs[index] as number) < resumedMs;
    counts.newestMs = Math.max(counts.newestMs, Math.ceil(tsMs));
    if (tsMs <= recent.horizonMs || tsMs <= (unseenMs < Infinity ? unseenMs : resumedMs))
      loose.push({ index, counts, mayBeStored });
    return false;
  }

  /** Counts a reading with its own timestamp as uncertain or suspect, if it may repeat one that this gateway does not remember. */
  #countPossibleRetry(
    index: number,
    verdict: Verdict,
    mayBeReplay: boolean,
    counts: Outcomes,
    counting: Counting,
  ): void {
    const { batch, old } = this.decoded;
    const { resumedMs = 0, unseenMs = 0 } = counting;
    const tsMs = batch.tsMs[index] as number;
    const mayBeStored = mayBeReplay || (batch.receivedMs[index] as number) < resumedMs;
    const isSuspect = arrivesLikeRetry(batch, index, this.#origin) && tsMs <= unseenMs;
    if (isTracked(batch, index)) {
      const isEarlier = Math.min(tsMs, batch.receivedMs[index] as number) < resumedMs;
      if (verdict === 'replay' || (verdict === 'new' && (isEarlier || isSuspect))) counts.uncertain++;
      return;
    }
    if (verdict !== 'new') return;
    counts.newestMs = Math.max(counts.newestMs, Math.ceil(tsMs));
    if (isSuspect) counts.suspect++;
    // The store cannot clear a suspect whose original may still be unread.
    if (isSuspect ? unseenMs < Infinity : !mayBeStored && isOld(batch, index, resumedMs))
      old.push({ index, counts, isSuspect, mayBeStored });
  }

  noteRepeat(source: Source, { counts }: Counting): void {
    if (counts !== undefined) counts.duplicates++;
    this.#options.dedupIndex.countDuplicate();
    this.#options.onRepeated?.(source, 'duplicate');
  }

  /** Returns the records, rejections and duplicates that `decode` adds. */
  trace(decode: () => void): DecodedMessage {
    const { batch, records, refusals } = this.decoded;
    const before = { readings: batch.count, records: records.length, refusals: refusals.length };
    const duplicates: StampedReading[] = [];
    this.#duplicates = duplicates;
    decode();
    this.#duplicates = undefined;
    const added = records.slice(before.records);
    this.decoded.traced ??= new Map();
    for (let index = before.readings; index < batch.count; index++) {
      const record = { type: 'reading', reading: batch.reading(index) } as const;
      this.decoded.traced.set(index, record);
      added.push(record);
    }
    return { records: added, refusals: refusals.slice(before.refusals), duplicates };
  }
}

function emptyDecoded(capacity: number): Decoded {
  return {
    batch: new ReadingBatch(capacity),
    eras: new Array(capacity),
    records: [],
    refusals: [],
    old: [],
    repeated: [],
    loose: [],
  };
}

/** Whether the reading may overwrite a point that the gateway does not remember, so that the store must be queried to find out. */
function isOld(batch: ReadingBatch, index: number, resumedMs: number): boolean {
  return (
    (batch.tsMs[index] as number) < resumedMs || isBeyondMemory(batch, index) || batch.receipts?.has(index) === true
  );
}

function markPlain(batch: ReadingBatch, index: number): void {
  batch.flags[index] = (batch.flags[index] as number) | FLAGS.plain;
}

/** Counts a reading's outcome, and sets FLAGS.plain if the dedup index does not track it by sequence number. */
function count(counts: Outcomes, batch: ReadingBatch, index: number, verdict: Verdict): void {
  if (verdict === 'duplicate') {
    counts.duplicates++;
    return;
  }
  counts.stored++;
  if (verdict === 'overwrite') counts.overwritten++;
  if (verdict === 'renumbered' || !isTracked(batch, index)) {
    markPlain(batch, index);
    counts.plain++;
  }
}
