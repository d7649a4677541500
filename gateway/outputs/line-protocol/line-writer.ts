import { ByteWriter } from '../../../core/base/bytes/index.ts';
import { encodePoint, type PointFault } from '../../../core/inputs/line-protocol/encode.ts';
import { type Point, ReadingPoint } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import { Lines } from './lines.ts';
import { writeReading } from './write-reading.ts';

const LINE_BREAK = 0x0a;

/** Encodes lines straight to bytes, which is twice as fast as joining strings. */
export class LineWriter {
  readonly #writer = new ByteWriter();
  #ends: number[] = [];

  get count(): number {
    return this.#ends.length;
  }

  get bytes(): number {
    return this.#writer.at;
  }

  /** If the point cannot be encoded as line protocol, writes nothing and returns the reason. */
  add(point: Point): PointFault | undefined {
    const line = encodePoint(point);
    if (typeof line !== 'string') return line;
    this.#writer.utf8(line);
    this.#endLine();
    return undefined;
  }

  /** Like `add`, but encodes the batch's reading at `index`. */
  addReading(batch: ReadingBatch, index: number): PointFault | undefined {
    const start = this.#writer.at;
    if (writeReading(this.#writer, batch, index)) {
      this.#endLine();
      return undefined;
    }
    this.#writer.reset(start);
    return this.add(new ReadingPoint(batch.reading(index)));
  }

  /** Returns the lines and resets the writer. */
  take(): Lines {
    const lines = new Lines(this.#writer.copy(), this.#ends);
    this.#writer.reset();
    this.#ends = [];
    return lines;
  }

  #endLine(): void {
    this.#writer.byte(LINE_BREAK);
    this.#ends.push(this.#writer.at);
  }
}
