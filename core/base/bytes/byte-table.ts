export interface ByteEntry<Self> {
  /** The entry's key, as a string with one character per UTF-8 byte. `keyOf` converts text to this form. */
  readonly bytes: string;
  /** The next entry with the same hash; set by the table. */
  next: Self | undefined;
}

/** Longer chains indicate a hash-flooding attack. */
const CHAIN_MAX = 8;

/**
 * A cache keyed by a byte range, so a lookup neither decodes nor copies the key. When full, it ignores the next `max` additions and only
 * then clears itself. Clearing at once would evict every entry before its reuse when just over `max` keys are looked up in rotation.
 */
export class ByteTable<Entry extends ByteEntry<Entry>> {
  readonly #entries = new Map<number, Entry>();
  readonly #max: number;
  #size = 0;
  #skipped = 0;

  constructor(max: number) {
    this.#max = max;
  }

  clear(): void {
    this.#entries.clear();
    this.#size = this.#skipped = 0;
  }

  find(bytes: Uint8Array, start: number, end: number): Entry | undefined {
    let entry = this.#entries.get(hashOf(bytes, start, end));
    while (entry !== undefined && !isKey(entry.bytes, bytes, start, end)) entry = entry.next;
    return entry;
  }

  /** The key must be new. Returns false if its hash chain is full. */
  add(entry: Entry): boolean {
    if (this.#size >= this.#max) {
      if (this.#skipped++ < this.#max) return true;
      this.clear();
    }
    const hash = hashOf(Buffer.from(entry.bytes, 'latin1'), 0, entry.bytes.length);
    const next = this.#entries.get(hash);
    let chained = 0;
    for (let each = next; each !== undefined; each = each.next) chained += 1;
    if (chained >= CHAIN_MAX) return false;
    entry.next = next;
    this.#entries.set(hash, entry);
    this.#size += 1;
    return true;
  }
}

/**
 * Returns a table key: a string with one character for each UTF-8 byte of `text`. ASCII text is its own key and needs no extra memory,
 * whereas a typed array would cost about 250 bytes per key.
 */
export function keyOf(text: string): string {
  return Buffer.byteLength(text) === text.length ? text : Buffer.from(text).toString('latin1');
}

export function isKey(key: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (key.length !== end - start) return false;
  // Compare backwards, because mesh topics differ at the end.
  for (let at = key.length - 1; at >= 0; at--) if (key.charCodeAt(at) !== bytes[start + at]) return false;
  return true;
}

/** FNV-1a, 32 bits. */
function hashOf(bytes: Uint8Array, start: number, end: number): number {
  let hash = 0x811c9dc5;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ (bytes[at] as number), 0x01000193);
  return hash;
}
