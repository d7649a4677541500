import { fnv1a } from '../../../core/protocol/index.ts';
import { Column, FLAGS, Layout, NONE, type ReadingBatch, type Shape } from '../../series/index.ts';

/*
 * A timestamp in seconds or ISO 8601 does not identify a reading, since a door can open and close within one second. Each such reading
 * gets its own point, in the order of arrival. A retry is the reading that repeats both the timestamp and the values.
 */

/** A device keeps the readings that arrived within `ms` of its last, within these limits. The store can be asked for the others. */
const KEPT = { min: 2, max: 256, ms: 10_000 };
const WIDTH = 4;
/** The remainder of a reading's hash by this is the hash of its states, or 0 if it has none. */
const STATES = 2 ** 16;

const NAMES_HASH = new Column<Layout, number>(Layout);
const float = new Float64Array(1);
const words = new Int32Array(float.buffer);

/** Whether a reading has a timestamp from its device, but nothing that identifies it. */
export function isLooselyTimed(batch: ReadingBatch, index: number): boolean {
  return batch.tieBreak[index] !== NONE && !batch.has(index, FLAGS.receiveTimed);
}

/** A hash of a reading's fields and values. A state is a boolean, a text or a number that is 0 or 1. */
export function hashOf(batch: ReadingBatch, index: number): number {
  const { layout, kinds } = batch.shapes[index] as Shape;
  let hash = NAMES_HASH.get(layout) ?? NAMES_HASH.set(layout, fnv1a(JSON.stringify(layout.series)) | 0);
  let states = 0;
  for (let field = 0; field < kinds.length; field++) {
    const value = batch.values[(batch.valueAt[index] as number) + field] as number;
    float[0] = kinds[field] === 'string' ? fnv1a(batch.strings[value] as string) : value;
    hash = mix(mix(hash, words[0] as number), words[1] as number);
    if (kinds[field] !== 'number' || value === 0 || value === 1)
      states = mix(states + field + 1, (float[0] as number) << 8);
  }
  return (hash >>> 0) * STATES + (states && 1 + ((states >>> 0) % (STATES - 1)));
}

/** Round numbers differ only in their high bits, which a multiplication alone would never move down. */
function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word ^ (word >>> 16), 0x85ebca6b);
  return product ^ (product >>> 13);
}

/** A device's latest loosely timed readings. */
export class RecentReadings {
  /** Readings up to this timestamp may have been forgotten. */
  horizonMs = 0;
  #newestMs = 0;
  /** The timestamp, hash, tie break and receive time of each reading, in the order of arrival. */
  readonly #entries: number[] = [];

  /** Remembers a reading. Returns false if it is a retry. */
  add(batch: ReadingBatch, index: number, hash: number): boolean {
    const [tsMs, tieBreak] = [batch.tsMs[index] as number, batch.tieBreak[index] as number];
    const entries = this.#entries;
    for (let at = entries.length - WIDTH; at >= 0 && tsMs <= this.#newestMs; at -= WIDTH) {
      if (entries[at] !== tsMs) continue;
      // With the same tie break it is the same message, read from the feed again.
      if (entries[at + 1] === hash) return entries[at + 2] === tieBreak;
      // Open, closed and open again must end as open.
      const [states, others] = [hash % STATES, (entries[at + 1] as number) % STATES];
      if (states !== 0 && others !== 0 && states !== others) break;
    }
    const receivedMs = batch.receivedMs[index] as number;
    this.#newestMs = Math.max(this.#newestMs, tsMs);
    while (entries.length >= WIDTH * (receivedMs - (entries[3] as number) > KEPT.ms ? KEPT.min : KEPT.max)) {
      // Stays below the newest timestamp, or each update of a total that is dated at the start of its day would cost a lookup.
      this.horizonMs = Math.max(this.horizonMs, Math.min(entries[0] as number, this.#newestMs - 1));
      for (let part = 0; part < WIDTH; part++) entries.shift();
    }
    entries.push(tsMs, hash, tieBreak, receivedMs);
    return true;
  }
}
