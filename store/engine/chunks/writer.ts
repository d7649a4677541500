import { closeSync, fdatasyncSync, fsyncSync, openSync, rmSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { crc32 } from 'node:zlib';
import { CIPHER_OVERHEAD_BYTES, type EncryptionKey, KEY_ID_BYTES, keyFor } from '../../../core/base/files/index.ts';
import { SectionWriter, writeChunk } from '../codec/index.ts';
import { ColumnBuilder, type Run } from '../columns.ts';
import { ENCRYPTED_FRAME_MAGIC, encodeFooter, encodeHeader, FRAME_MAGIC, HEADER_BYTES } from './frame.ts';

/** Rows per chunk: enough to compress well, and few enough to read a series' last minutes quickly. */
const CHUNK_ROWS = 8_192;
const CHUNK_COLUMNS = 256;
/** Small files are still split into this many chunks, since a bad sector loses a whole chunk. */
const CHUNKS_MIN = 32;
const CHUNK_ROWS_MIN = 256;

/** Writes a chunk file. Within each measurement and era (time partition), add points in order of series and then time. */
export class ChunkFileWriter {
  readonly #path: string;
  readonly #file: number;
  readonly #key: EncryptionKey | undefined;
  readonly #section = new SectionWriter();
  readonly #entries: Buffer[] = [];
  readonly #rowsMax: number;
  readonly #timesNs = new Float64Array(CHUNK_ROWS);
  #measurement = 0;
  #era = 0;
  #places = 0;
  #columns: (ColumnBuilder | undefined)[] = [];
  #series: number[] = [];
  #counts: number[] = [];
  #rowsHere = 0;
  #width = 0;
  #offset = 0;
  #isOpen = true;
  #rowsBefore = 0;

  /** Overwrites any file left by a killed process. */
  constructor(path: string, rowsExpected = Number.POSITIVE_INFINITY) {
    this.#rowsMax = Math.min(CHUNK_ROWS, Math.max(CHUNK_ROWS_MIN, Math.ceil(rowsExpected / CHUNKS_MIN)));
    this.#path = path;
    this.#key = keyFor(path);
    this.#file = openSync(path, 'w', 0o600);
  }

  /** Rows added so far. */
  get rows(): number {
    return this.#rowsBefore + this.#rowsHere;
  }

  get bytes(): number {
    return this.#offset;
  }

  /** Starts the chunks of a measurement and era (time partition); `places` is the measurement's field count. */
  begin(measurement: number, era: number, places: number): void {
    this.#flush();
    this.#measurement = measurement;
    this.#era = era;
    this.#places = places;
  }

  add(series: number, run: Run): void {
    if (this.#isTooWide(series, run)) this.#flush();
    let from = run.from;
    while (from < run.to) {
      if (this.#rowsHere === this.#rowsMax) this.#flush();
      const to = Math.min(run.to, from + this.#rowsMax - this.#rowsHere);
      this.#take(series, run, from, to);
      from = to;
    }
  }

  /** Appends an encoded chunk and completes its header. Without `packed`, it writes an invalid CRC to mark a damaged chunk. */
  addFrame(header: Buffer, packed: Uint8Array | undefined): void {
    const key = this.#key;
    let payload = packed ?? new Uint8Array(0);
    header.writeUInt32LE(key === undefined ? FRAME_MAGIC : ENCRYPTED_FRAME_MAGIC, 0);
    header.writeUInt32LE(payload.length + (key === undefined ? 0 : KEY_ID_BYTES + CIPHER_OVERHEAD_BYTES), 8);
    if (key !== undefined) payload = Buffer.concat([key.id, key.encrypt(payload, header.subarray(8))]);
    const crc = crc32(payload, crc32(header.subarray(8)));
    header.writeUInt32LE(packed === undefined ? ~crc >>> 0 : crc, 4);
    const entry = Buffer.from(header);
    entry.writeDoubleLE(this.#offset, 0);
    this.#entries.push(entry);
    this.#write(header);
    this.#write(payload);
    this.#offset += HEADER_BYTES + payload.length;
  }

  /** Makes the file durable. `hasLostFrames` writes an invalid index, so that readers keep reporting the damage. */
  finish(hasLostFrames = false): void {
    this.#flush();
    const index = Buffer.concat(this.#entries);
    this.#write(hasLostFrames ? Buffer.alloc(index.length + HEADER_BYTES) : index);
    this.#write(encodeFooter(index, this.#offset, this.#key !== undefined));
    fdatasyncSync(this.#file);
    this.#close();
    const directory = openSync(dirname(this.#path), 'r');
    fsyncSync(directory);
    closeSync(directory);
  }

  abandon(): void {
    this.#close();
    rmSync(this.#path, { force: true });
  }

  #close(): void {
    if (this.#isOpen) closeSync(this.#file);
    this.#isOpen = false;
  }

  /** Whether a new series would add columns to an already wide chunk; each column takes space for all rows. */
  #isTooWide(series: number, run: Run): boolean {
    if (this.#width < CHUNK_COLUMNS || this.#series.at(-1) === series) return false;
    for (let place = 0; place < this.#places; place++) {
      if (this.#columns[place] === undefined && run.column(place) !== undefined) return true;
    }
    return false;
  }

  #take(series: number, run: Run, from: number, to: number): void {
    const at = this.#rowsHere;
    for (let row = from; row < to; row++) this.#timesNs[at + row - from] = run.timesNs[row] as number;
    for (let place = 0; place < this.#places; place++) {
      const source = run.column(place);
      if (source === undefined) continue;
      if (this.#columns[place] === undefined) this.#width++;
      this.#columns[place] ??= new ColumnBuilder(this.#rowsMax);
      (this.#columns[place] as ColumnBuilder).copy(at, source, from, to);
    }
    const last = this.#series.length - 1;
    if (this.#series[last] === series) this.#counts[last] = (this.#counts[last] as number) + to - from;
    else {
      this.#series.push(series);
      this.#counts.push(to - from);
    }
    this.#rowsHere = at + to - from;
  }

  #flush(): void {
    const rows = this.#rowsHere;
    if (rows === 0) return;
    const times = this.#timesNs.subarray(0, rows);
    let firstNs = times[0] as number;
    let lastNs = firstNs;
    for (const time of times) {
      if (time < firstNs) firstNs = time;
      else if (time > lastNs) lastNs = time;
    }
    this.#section.reset();
    // Drop columns that have no values. A series read from a chunk brings along the columns of every other series in that chunk, so empty
    // columns would spread to more chunks with each merge.
    const columns = this.#columns.map((one) => (one?.values.subarray(0, rows).every(Number.isNaN) ? undefined : one));
    writeChunk(this.#section, { rows, series: this.#series, counts: this.#counts, timesNs: times, columns });
    const payload = this.#section.bytes;
    const header = encodeHeader(
      {
        measurement: this.#measurement,
        rows,
        era: this.#era,
        firstSeries: this.#series[0] as number,
        lastSeries: this.#series.at(-1) as number,
        firstNs,
        lastNs,
      },
      payload.length,
    );
    this.addFrame(header, payload);
    this.#rowsBefore += rows;
    this.#columns = [];
    this.#width = 0;
    this.#series = [];
    this.#counts = [];
    this.#rowsHere = 0;
  }

  #write(bytes: Uint8Array): void {
    let done = 0;
    while (done < bytes.length) done += writeSync(this.#file, bytes, done);
  }
}
