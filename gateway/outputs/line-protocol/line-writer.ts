import { ByteWriter } from '../../../core/bytes/index.ts';
import { type Point, ReadingPoint } from '../../../core/protocol/index.ts';
import { encodePoint, type PointFault } from './encode.ts';
import { Lines } from './lines.ts';
import { writeReading } from './write-reading.ts';

const LINE_BREAK = 0x0a;

/** Gathers the lines of points, as bytes from the beginning: texts that are joined and encoded later cost twice as much. */
export class LineWriter {
  readonly #writer = new ByteWriter();
  #ends: number[] = [];

  get count(): number {
    return this.#ends.length;
  }

  get bytes(): number {
    return this.#writer.at;
  }

  /** Nothing is written of a point that has no line. */
  add(point: Point): PointFault | undefined {
    const writer = this.#writer;
    if (!(point instanceof ReadingPoint && writeReading(writer, point))) {
      const line = encodePoint(point);
      if (typeof line !== 'string') return line;
      writer.utf8(line);
    }
    writer.byte(LINE_BREAK);
    this.#ends.push(writer.at);
    return undefined;
  }

  /** What was gathered, and begins anew. */
  take(): Lines {
    const lines = new Lines(this.#writer.copy(), this.#ends);
    this.#writer.reset();
    this.#ends = [];
    return lines;
  }
}
