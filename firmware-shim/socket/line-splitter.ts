import { isUtf8 } from 'node:buffer';

const NEWLINE = 0x0a;
/** Marks an oversized line; a symbol cannot collide with real text. */
export const TOO_LONG = Symbol('too long');

/** Splits a byte stream into lines. An oversized line is discarded and reported as TOO_LONG, so an endless line costs no memory. */
export class LineSplitter {
  readonly #lineBytesMax: number;
  #parts: Uint8Array[] = [];
  #bytes = 0;
  #isTooLong = false;

  constructor(lineBytesMax: number) {
    this.#lineBytesMax = lineBytesMax;
  }

  push(chunk: Uint8Array): (string | typeof TOO_LONG)[] {
    const lines: (string | typeof TOO_LONG)[] = [];
    let start = 0;
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      this.#take(chunk.subarray(start, end));
      lines.push(this.#line());
      start = end + 1;
    }
    this.#take(chunk.subarray(start));
    return lines;
  }

  /** The last line, if the stream ended without a newline. */
  end(): (string | typeof TOO_LONG)[] {
    return this.#bytes === 0 && !this.#isTooLong ? [] : [this.#line()];
  }

  #take(part: Uint8Array): void {
    if (part.length === 0) return;
    this.#bytes += part.length;
    if (this.#bytes <= this.#lineBytesMax) {
      this.#parts.push(part);
      return;
    }
    this.#isTooLong = true;
    this.#parts = [];
  }

  #line(): string | typeof TOO_LONG {
    const line = this.#isTooLong ? TOO_LONG : textOf(Buffer.concat(this.#parts));
    this.#parts = [];
    this.#bytes = 0;
    this.#isTooLong = false;
    return line;
  }
}

/** Reads UTF-8, or else the Latin-1 signs in units such as °C and µg/m³. Other invalid bytes become U+FFFD. */
export function textOf(bytes: Buffer): string {
  const latin1 = isUtf8(bytes) ? undefined : bytes.toString('latin1');
  return (latin1 === undefined || /[^\0-\x7f°²³µ]/.test(latin1) ? bytes.toString('utf8') : latin1).trim();
}
