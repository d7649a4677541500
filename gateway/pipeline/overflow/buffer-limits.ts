import { LatticeError } from '../../../core/errors/index.ts';
import { type Clock, delay } from '../../../core/time/index.ts';
import type { DurableLog, LogRecord } from '../../../core/wal/index.ts';
import type { DedupIndex, Tally } from '../accounting/index.ts';
import { type BufferRecord, decodeRecord, encodeRecord, type RecordBuffer } from '../buffer/index.ts';
import type { Intake } from '../ingest/index.ts';
import type { Replicator } from '../replication/index.ts';
import { type DroppedReading, DroppedReadings } from './dropped-readings.ts';
import { Thinning } from './thinning.ts';

/*
 * A buffer has room again when its oldest segment is trimmed, and that needs every record in it to be settled or given up.
 *
 *   bytes of the log   0 ......................... softBytes ........ hardBytes ........ bytesMax
 *                        all is taken             | the oldest goes  | nothing is taken | what the log itself refuses
 *                                                                      but gap records and copies, so that there is always a way out
 *
 * Giving up is: read the segment; append what stays (`thin`) and the gap records; when these are durable, change the account and what
 * counts as settled in one turn; save both; trim. After a crash in between the readings are still there and still to be stored,
 * and the gap records say too much rather than too little, until the same pass says the same again.
 */
export interface Bounds {
  bytesMax: number;
  segmentBytes: number;
  atBound: 'reject' | 'drop-oldest' | 'thin';
  /** Of each series, when it is thinned out. */
  keepEvery: number;
  /** What the disk must have free. */
  freeBytesMin: number;
  /** Readings that wait for longer are given up; 0 for never. */
  ageMsMax: number;
}

export interface BufferLimitsOptions {
  gateway: string;
  bounds: Bounds;
  log: DurableLog;
  /** Appends to `log`. */
  buffer: Pick<RecordBuffer, 'append'>;
  /** Wall time is that of the mesh. */
  clock: Clock;
  /** Whether that wall time is known: until then nothing is too old. Left out: always. */
  knowsTime?: (() => boolean) | undefined;
  dedupIndex: Pick<DedupIndex, 'giveUp'>;
  tally: Pick<Tally, 'giveUpUnnumbered'>;
  intake: Pick<Intake, 'noteKnown'>;
  replicator: Pick<Replicator, 'position' | 'isSettled' | 'giveUpBelow' | 'giveUpBeyondBound'>;
  /** Saves the progress, and trims what it covers. Never rejects. */
  save: () => Promise<void>;
  /** Of the disk that the log is on. */
  freeBytes: () => Promise<number>;
  /** Called for each dropped reading, in the turn in which it is settled. */
  onDropped?: (reading: DroppedReading) => void;
  /** Called when thinning has copied records below a position to the end of the buffer. */
  onMoved?: (below: number) => void;
  /** Told after each pass. */
  onGivenUp: (what: { readings: number; others: number; why: 'bytes' | 'disk' | 'age' }) => void;
}

/** Segments below the bound at which the oldest goes, and at which nothing more is taken meanwhile. */
const SOFT_SEGMENTS = 3;
const HARD_SEGMENTS = 2;
/** Small enough that decoding it holds nobody up. */
const READ_BYTES = 128 * 1024;
/** Readings whose account is changed in one turn. */
const TURN_READINGS = 2_000;
/** Each look at ages writes a gap record for every device, so they are seldom. */
const AGE_LOOK_MS = 60_000;

/** Keeps the buffer within its bounds of bytes, free disk and age. */
export class BufferLimits {
  readonly #options: BufferLimitsOptions;
  readonly #thinning: Thinning;
  /** Readings given up since the start. */
  givenUp = 0;
  #free = { bytes: Number.POSITIVE_INFINITY, logBytes: 0 };
  #ageLookMs = Number.NEGATIVE_INFINITY;

  constructor(options: BufferLimitsOptions) {
    this.#options = options;
    this.#thinning = new Thinning(options.bounds.keepEvery);
  }

  /** Why nothing may be taken from outside now, if that is so. */
  get fault(): unknown {
    try {
      this.assertRoom();
      return undefined;
    } catch (error) {
      return error;
    }
  }

  /** Throws LOG_FULL or DISK_FULL while nothing may be taken from outside. */
  assertRoom(): void {
    const { log, bounds } = this.#options;
    const { atBound, bytesMax, segmentBytes, freeBytesMin } = bounds;
    const isGivingUp = atBound !== 'reject';
    // Who gives up begins to at the bound, and needs some room for it.
    const neededBytes = isGivingUp ? freeBytesMin / 2 : freeBytesMin;
    if (this.#freeBytes < neededBytes) {
      const detail = `The buffer disk has ${inMb(this.#freeBytes)} MB free, below the required ${inMb(neededBytes)} MB (buffer.freeBytesMin).`;
      throw new LatticeError('DISK_FULL', detail);
    }
    if (isGivingUp && log.bytes > bytesMax - HARD_SEGMENTS * segmentBytes) {
      throw new LatticeError('LOG_FULL', 'Buffer space is being freed.');
    }
  }

  /** To be called every second or so, one at a time. Rejects when the disk refuses; the next look tries again. */
  async look(): Promise<void> {
    const { log, replicator, bounds, save, freeBytes, clock } = this.#options;
    this.#free = { bytes: await freeBytes(), logBytes: log.bytes };
    // First what only a store lacks that is away, while enough others have it; a segment more, since only whole ones can go.
    const shortBytes = this.#shortBytes;
    replicator.giveUpBeyondBound(shortBytes > 0 ? log.bytes - shortBytes - bounds.segmentBytes : undefined);
    const isAgeDue = clock.monotonicMs() - this.#ageLookMs >= AGE_LOOK_MS && bounds.ageMsMax > 0;
    if (isAgeDue && this.#options.knowsTime?.() !== false) {
      this.#ageLookMs = clock.monotonicMs();
      const oldestMs = clock.wallMs() - bounds.ageMsMax;
      await this.#giveUp(log.durablePosition, 'age', (record) => stampOf(record) < oldestMs);
    }
    while (this.#excessBytes > 0) {
      const { firstPosition } = log;
      await save();
      const end = log.segmentEnd(log.firstPosition);
      if (this.#excessBytes <= 0 || bounds.atBound === 'reject' || end >= log.durablePosition) return;
      await this.#giveUp(end, this.#shortBytes > 0 ? 'disk' : 'bytes');
      await save();
      if (log.firstPosition === firstPosition) return;
    }
  }

  /** As it was at the last look, less what the log has grown by. */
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

  /** Gives up what is not settled below the position, or up to the first record that is too good for it. */
  async #giveUp(end: number, why: 'bytes' | 'disk' | 'age', isOld?: (record: BufferRecord) => boolean): Promise<void> {
    const { log, replicator, gateway, onGivenUp } = this.#options;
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
    // Gaps alone are not worth writing again for their age.
    if (why === 'age' && givenUp.readings.length + givenUp.others === 0) return;
    await this.#append(givenUp.gaps().map(encodeRecord));
    if (isThinned) this.#options.onMoved?.(to);
    const readings = await this.#release(givenUp.readings, to);
    this.givenUp += readings;
    if (readings + givenUp.others > 0) onGivenUp({ readings, others: givenUp.others, why });
  }

  /** Copies, and gaps of which the ledger is told otherwise. */
  async #append(payloads: readonly Uint8Array[]): Promise<void> {
    const positions = await Promise.all(payloads.map((payload) => this.#options.buffer.append(payload)));
    for (const position of positions) this.#options.intake.noteKnown(position);
  }

  /** Some thousands in a turn: the account and what counts as settled may be saved between two, and agree. */
  async #release(readings: readonly DroppedReading[], end: number): Promise<number> {
    const { replicator, clock } = this.#options;
    let count = 0;
    for (let from = 0; from < readings.length; from += TURN_READINGS) {
      const turn = readings.slice(from, from + TURN_READINGS);
      // Some may have been stored in the meantime.
      for (const reading of turn) if (!replicator.isSettled(reading.position) && this.#drop(reading)) count++;
      replicator.giveUpBelow((turn.at(-1)?.position ?? 0) + 1);
      await delay(clock, 1);
    }
    replicator.giveUpBelow(end);
    return count;
  }

  /** Returns false if another copy of the reading is settled. */
  #drop(reading: DroppedReading): boolean {
    const { dedupIndex, tally, onDropped } = this.#options;
    const { site, device, life, seq, isPlain } = reading;
    const isDropped = life === undefined || dedupIndex.giveUp({ site, device, boot: life.boot, seq });
    if (life === undefined && !isPlain) tally.giveUpUnnumbered();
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
    // Gaps are never given up, but united with what is.
    case 'gap':
    case 'linkgap':
    case 'unreadable':
      return 0;
  }
}

function inMb(bytes: number): string {
  return (bytes / 1e6).toFixed(1);
}
