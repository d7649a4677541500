import type { BufferRecord, Readable } from './record.ts';

export interface LocatedRecord {
  position: number;
  record: BufferRecord;
}

/** Of what is kept, as it stands on the disk; in memory it is some ten times as much. */
const BYTES_MAX = 512 * 1024;

/**
 * The newest records of the buffer as they were taken in. A store that keeps up is copied to from here, and the disk is read for one that does not. Of
 * records that are on the disk already; those that others have appended are a hole, behind which it begins anew.
 */
export class RecentRecords {
  #located: LocatedRecord[] = [];
  #bytesOf: number[] = [];
  /** What was dropped at the front, and not moved away yet. */
  #head = 0;
  #bytes = 0;

  note(position: number, record: Readable, bytes: number): void {
    const newest = this.#located.at(-1);
    if (newest !== undefined && newest.position + 1 !== position) this.#clear();
    this.#located.push({ position, record });
    this.#bytesOf.push(bytes);
    this.#bytes += bytes;
    while (this.#bytes > BYTES_MAX) this.#dropOldest();
    if (this.#head * 2 <= this.#located.length) return;
    this.#located = this.#located.slice(this.#head);
    this.#bytesOf = this.#bytesOf.slice(this.#head);
    this.#head = 0;
  }

  /** Nobody reads what is below any more. */
  forgetBelow(position: number): void {
    const newest = this.#located.at(-1);
    if (newest === undefined) return;
    if (newest.position < position) this.#clear();
    else while ((this.#located[this.#head] as LocatedRecord).position < position) this.#dropOldest();
  }

  /** Records from a position on, at most so many bytes of them but at least one; undefined when the disk has to be asked. */
  read(fromPosition: number, bytesMax: number): LocatedRecord[] | undefined {
    const first = this.#located[this.#head];
    if (first === undefined || fromPosition < first.position) return undefined;
    const from = this.#head + fromPosition - first.position;
    if (from >= this.#located.length) return undefined;
    let to = from;
    for (let bytes = 0; to < this.#located.length; to++) {
      bytes += this.#bytesOf[to] as number;
      if (bytes > bytesMax && to > from) break;
    }
    return this.#located.slice(from, to);
  }

  #dropOldest(): void {
    this.#bytes -= this.#bytesOf[this.#head++] as number;
  }

  #clear(): void {
    this.#located = [];
    this.#bytesOf = [];
    this.#head = 0;
    this.#bytes = 0;
  }
}
