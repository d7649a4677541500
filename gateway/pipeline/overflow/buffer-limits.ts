import { LatticeError } from '../../../core/base/errors/index.ts';
import { DEVICES_MAX } from '../../../core/base/process/index.ts';
import { type Clock, delay } from '../../../core/base/time/index.ts';
import type { DurableLog, LogRecord } from '../../../core/base/wal/index.ts';
import type { DedupIndex, Tally } from '../accounting/index.ts';
import { type BufferRecord, decodeRecord, encodeRecord, isCounted, type RecordBuffer } from '../buffer/index.ts';
import type { Intake } from '../ingest/index.ts';
import type { Replicator } from '../replication/index.ts';
import { type DroppedReading, DroppedReadings } from './dropped-readings.ts';

/** Limit on tracked series. On reaching it, all per-series counters are reset, so thinning keeps one extra reading of each series. */
const SERIES_MAX = 5 * DEVICES_MAX;

/*
 * Space is freed by trimming the oldest segment, once all its records are stored, rejected or dropped.
 *
 *    log size   0 ......... softBytes ........... hardBytes ................... bytesMax
 *               accept all  | drop the oldest     | pause ingestion             | the log refuses
 *
 * To drop a segment: append gap records (which describe the loss) and copies of the readings that `thin` keeps, both of which are
 * accepted above hardBytes; once these are durable, update the accounting and the replication progress together; checkpoint;
 * trim. After a crash in between, the readings are still buffered, so the gap records overstate the loss until the pass is
 * repeated.
 */
export interface Bounds {
  bytesMax: number;
  segmentBytes: number;
  atBound: 'reject' | 'drop-oldest' | 'thin';
  /** `thin` keeps every nth reading of each series. */
  keepEvery: number;
  freeBytesMin: number;
  /** Older readings are dropped; 0 disables this. */
  ageMsMax: number;
}

export interface BufferLimitsOptions {
  gateway: string;
  bounds: Bounds;
  log: DurableLog;
  buffer: Pick<RecordBuffer, 'append'>;
  /** A clock whose wallMs() returns mesh time. */
  clock: Clock;
  /** Nothing is dropped for its age while this is false. Default: always true. */
  knowsTime?: (() => boolean) | undefined;
  dedupIndex: Pick<DedupIndex, 'drop'>;
  tally: Pick<Tally, 'dropUnnumbered'>;
  intake: Pick<Intake, 'noteKnown'>;
  replicator: Pick<Replicator, 'position' | 'isSettled' | 'dropBelow' | 'limitHandoff'>;
  /** Saves a checkpoint and trims the log. Never rejects. */
  save: () => Promise<void>;
  /** Free space on the log's disk. */
  freeBytes: () => Promise<number>;
  /** Called for each dropped reading, in the same event loop turn as the accounting change. */
  onDropped?: (reading: DroppedReading) => void;
  /** Called when thinning has copied records below a position to the end of the buffer. */
  onMoved?: (below: number) => void;
  /** Called after a pass that dropped records. */
  onDropPass: (what: { readings: number; others: number; why: 'bytes' | 'disk' | 'age' }) => void;
}

/** Headroom below `bytesMax`, in segments: dropping starts at SOFT_SEGMENTS, and ingestion pauses at HARD_SEGMENTS. */
const SOFT_SEGMENTS = 3;
const HARD_SEGMENTS = 2;
/** Reads are kept small, so that decoding them does not block the event loop. */
const READ_BYTES = 128 * 1024;
/** Readings dropped per event loop turn. */
const TURN_READINGS = 2_000;
/** How often the age limit is enforced. This is infrequent, since each pass writes a gap record for every device. */
const AGE_CHECK_MS = 60_000;

export class BufferLimits {
  readonly #options: BufferLimitsOptions;
  readonly #thinning: Thinning;
  /** Readings dropped since startup. */
  givenUp = 0;
  #free = { bytes: Number.POSITIVE_INFINITY, logBytes: 0 };
  #ageCheckMs = Number.NEGATIVE_INFINITY;

  constructor(options: BufferLimitsOptions) {
    this.#options = options;
    this.#thinning = new Thinning(options.bounds.keepEvery);
  }

  get fault(): unknown {
    try {
      this.assertRoom();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  /** Throws LOG_FULL or DISK_FULL while ingestion must pause. */
  assertRoom(): void {
    const { log, bounds } = this.#options;
    const { atBound, bytesMax, segmentBytes, freeBytesMin } = bounds;
    const isGivingUp = atBound !== 'reject';
    // With a dropping policy, ingestion pauses only at half of `freeBytesMin`: dropping starts at that limit and needs space
    // itself.
    const neededBytes = isGivingUp ? freeBytesMin / 2 : freeBytesMin;
    if (this.#freeBytes < neededBytes) {
      const detail = `The buffer disk has ${inMb(this.#freeBytes)} MB free, below the required ${inMb(neededBytes)} MB (buffer.freeBytesMin).`;
      throw new LatticeError('DISK_FULL', detail);
    }
    if (isGivingUp && log.bytes > bytesMax - HARD_SEGMENTS * segmentBytes) {
      throw new LatticeError('LOG_FULL', 'Buffer space is being freed.');
    }
  }

  /** Enforces the size, disk and age limits. Call it about once a second, never concurrently. Rejects on a disk error. */
  async look(): Promise<void> {
    const { log, replicator, bounds, save, freeBytes, clock } = this.#options;
    this.#free = { bytes: await freeBytes(), logBytes: log.bytes };
    // When disk space is short, first drops records kept only for an offline store (hinted handoff). Frees the shortfall plus one
    // segment, since only whole segments are trimmed.
    const shortBytes = this.#shortBytes;
    replicator.limitHandoff(shortBytes > 0 ? log.bytes - shortBytes - bounds.segmentBytes : undefined);
    const isAgeDue = clock.monotonicMs() - this.#ageCheckMs >= AGE_CHECK_MS && bounds.ageMsMax > 0;
    if (isAgeDue && this.#options.knowsTime?.() !== false) {
      this.#ageCheckMs = clock.monotonicMs();
      const oldestMs = clock.wallMs() - bounds.ageMsMax;
      await this.#dropRecords(log.durablePosition, 'age', (record) => stampOf(record) < oldestMs);
    }
    while (this.#excessBytes > 0) {
      const { firstPosition } = log;
      await save();
      const end = log.segmentEnd(log.firstPosition);
      if (this.#excessBytes <= 0 || bounds.atBound === 'reject' || end >= log.durablePosition) return;
      await this.#dropRecords(end, this.#shortBytes > 0 ? 'disk' : 'bytes');
      await save();
      if (log.firstPosition === firstPosition) return;
    }
  }

  /** The estimated free disk space: the last measurement, minus the log's growth since. */
  get #freeBytes(): number {
    return this.#free.bytes - (this.#options.log.bytes - this.#free.logBytes);
  }

  get #shortBytes(): number {
    return this.#options.bounds.freeBytesMin - this.#freeBytes;
  }

  get #excessBytes(): number {
    const { atBound, bytesMax, segmentBytes } = this.#options.bounds;
    const softBytes = atBound === 'reject' ? bytesMax : bytesMax - SOFT_SEGMENTS * segmentBytes;
    return Math.max(this.#options.log.bytes - softBytes, this.#shortBytes);
  }

  /** Drops unstored, unrejected records before buffer position `end`. Stops at the first one for which `isOld` returns false. */
  async #dropRecords(
    end: number,
    why: 'bytes' | 'disk' | 'age',
    isOld?: (record: BufferRecord) => boolean,
  ): Promise<void> {
    const { log, replicator, gateway, onDropPass } = this.#options;
    const isThinned = this.#options.bounds.atBound === 'thin' && why !== 'age';
    const givenUp = new DroppedReadings(gateway);
    let position = Math.max(log.firstPosition, replicator.position);
    let to = end;
    while (position < to) {
      const records = await log.read(position, READ_BYTES);
      const kept: LogRecord[] = [];
      for (const record of records) {
        if (record.position >= to) break;
        if (replicator.isSettled(record.position)) continue;
        const decoded = decodeRecord(record.payload);
        if (isOld?.(decoded) === false) {
          to = record.position;
          break;
        }
        if (isThinned && this.#thinning.keeps(decoded)) kept.push(record);
        else givenUp.add(record.position, decoded);
      }
      await this.#append(kept.map(({ payload }) => payload));
      position = (records.at(-1)?.position ?? to - 1) + 1;
    }
    // Stops if the expired range has only gap records (notes of earlier losses), which are not worth rewriting.
    if (why === 'age' && givenUp.readings.length + givenUp.others === 0) return;
    await this.#append(givenUp.gaps().map(encodeRecord));
    if (isThinned) this.#options.onMoved?.(to);
    const readings = await this.#release(givenUp.readings, to);
    this.givenUp += readings;
    if (readings + givenUp.others > 0) onDropPass({ readings, others: givenUp.others, why });
  }

  /** Appends gap records and the readings that thinning keeps. They must not be applied to the dedup index again. */
  async #append(payloads: readonly Uint8Array[]): Promise<void> {
    const positions = await Promise.all(payloads.map((payload) => this.#options.buffer.append(payload)));
    for (const position of positions) this.#options.intake.noteKnown(position);
  }

  /** Counts readings as dropped, in chunks. A checkpoint between two chunks sees consistent accounting and buffer positions. */
  async #release(readings: readonly DroppedReading[], end: number): Promise<number> {
    const { replicator, clock } = this.#options;
    let count = 0;
    for (let from = 0; from < readings.length; from += TURN_READINGS) {
      const turn = readings.slice(from, from + TURN_READINGS);
      // Skips readings that were stored in the meantime.
      for (const reading of turn) if (!replicator.isSettled(reading.position) && this.#drop(reading)) count++;
      replicator.dropBelow((turn.at(-1)?.position ?? 0) + 1);
      await delay(clock, 1);
    }
    replicator.dropBelow(end);
    return count;
  }

  /** Counts a reading as dropped. Returns false if another copy of it was already stored or rejected. */
  #drop(reading: DroppedReading): boolean {
    const { dedupIndex, tally, onDropped } = this.#options;
    const { site, device, deviceBoot, seq, isPlain } = reading;
    const isDropped = deviceBoot === undefined || dedupIndex.drop({ site, device, boot: deviceBoot.boot, seq });
    if (deviceBoot === undefined && !isPlain) tally.dropUnnumbered();
    if (isDropped) onDropped?.(reading);
    return isDropped;
  }
}

function stampOf(record: BufferRecord): number {
  switch (record.type) {
    case 'reading':
      return record.reading.tsMs;
    case 'health':
      return record.health.atMs;
    // Records of lost data get time 0, so they never stop age-based dropping. Dropped gap records are merged into new ones.
    case 'gap':
    case 'linkgap':
    case 'unreadable':
      return 0;
  }
}

function inMb(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}

/**
 * Keeps every nth reading of each series, which is a device and a set of metrics. Counts carry over between passes, so sparse
 * series are thinned too.
 */
class Thinning {
  readonly #keepEvery: number;
  readonly #counts = new Map<string, number>();

  constructor(keepEvery: number) {
    this.#keepEvery = keepEvery;
  }

  /** Whether thinning keeps the record. Only readings are kept; the caller merges gap records instead. */
  keeps(record: BufferRecord): boolean {
    if (!isCounted(record)) return false;
    const { site, device, metrics } = record.reading;
    const series = `${site}/${device}/${Object.keys(metrics).join()}`;
    const count = this.#counts.get(series) ?? 0;
    if (count === 0 && this.#counts.size >= SERIES_MAX) this.#counts.clear();
    this.#counts.set(series, (count + 1) % this.#keepEvery);
    return count === 0;
  }
}
