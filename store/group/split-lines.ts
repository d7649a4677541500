import { partOf } from '../../core/clients/store-client/index.ts';
import { newLine, parseLineAt, parseSeriesKey } from '../../core/inputs/line-protocol/index.ts';

const NEWLINE = 0x0a;
/** The most series keys whose partition is cached; senders repeat their keys. */
const KEYS_MAX = 10_000;

/**
 * Splits line protocol by partition. Malformed lines go to the `unreadable` partition, whose store reports the error. Lines
 * without a timestamp get `stamp` (in the request's unit), so that all replicas store the same one.
 */
export class LineSplitter {
  readonly #placedBy: string;
  readonly #partsOf = new Map<string, number>();

  constructor(placedBy: string) {
    this.#placedBy = placedBy;
  }

  split(body: Uint8Array, stamp: bigint, unreadable: number): Map<number, Uint8Array> {
    const bytes = Buffer.from(body.buffer, body.byteOffset, body.byteLength);
    const pieces = new Map<number, Uint8Array[]>();
    const line = newLine();
    let start = 0;
    while (start < bytes.length) {
      let part: number | undefined;
      let lacksStamp = false;
      const next = parseLineAt(bytes, start, line, {
        line: ({ key, stamp }) => {
          part = this.#partOf(key);
          lacksStamp = stamp === undefined;
          return undefined;
        },
        malformed: () => {
          part = unreadable;
        },
      });
      // `part` is undefined for comments and empty lines, which are skipped.
      if (part !== undefined) {
        const own = pieces.getOrInsert(part, []);
        own.push(...terminated(bytes.subarray(start, next), lacksStamp, stamp));
      }
      start = next;
    }
    return new Map([...pieces].map(([part, own]) => [part, Buffer.concat(own)]));
  }

  #partOf(key: string): number {
    const known = this.#partsOf.get(key);
    if (known !== undefined) return known;
    const series = parseSeriesKey(key);
    // An invalid series key goes to partition 0, whose store reports the error.
    const part = typeof series === 'string' ? 0 : partOf(series.measurement, series.tags.get(this.#placedBy));
    if (this.#partsOf.size >= KEYS_MAX) this.#partsOf.clear();
    this.#partsOf.set(key, part);
    return part;
  }
}

const BREAK = Buffer.from('\n');

function terminated(line: Buffer, lacksStamp: boolean, stamp: bigint): Buffer[] {
  if (!lacksStamp) return line.at(-1) === NEWLINE ? [line] : [line, BREAK];
  return [Buffer.from(line.toString('latin1').trimEnd(), 'latin1'), Buffer.from(` ${stamp}\n`)];
}
