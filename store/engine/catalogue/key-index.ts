/*
 * Looks up a series by its key's raw bytes. Senders usually repeat their series order, so it first tries the key that followed
 * last time, which needs no hash.
 */
const SLOTS_MIN = 64;
const BYTES_MIN = 4_096;
/** The index is cleared at this many keys, which only series churn or an attack would reach. */
const KEYS_MAX = 1_000_000;

const SPACE = 0x20;
const NEWLINE = 0x0a;
const BACKSLASH = 0x5c;

/** FNV-1a. */
const HASH_START = 0x811c_9dc5;
const HASH_PRIME = 0x0100_0193;

export class KeyIndex<T> {
  readonly owners: T[] = [];
  #bytes = new Uint8Array(0);
  #words = new DataView(this.#bytes.buffer);
  #used = 0;
  #starts = new Uint32Array(0);
  #hashes = new Int32Array(0);
  #following = new Uint32Array(0);
  /** Open addressing: 1 + the key's index, or 0. */
  #slots = new Uint32Array(0);

  /** The index of the key from `start` to the next space, or -1. `before` is the previous line's key, or -1. */
  find(bytes: Uint8Array, start: number, before: number): number {
    if (this.owners.length === 0) return -1;
    const guess = before < 0 ? 0 : (this.#following[before] as number);
    if (this.#isAt(guess, bytes, start)) return guess;
    let hash = HASH_START;
    let at = start;
    for (; ; at++) {
      const byte = bytes[at];
      if (byte === SPACE) break;
      // Escaped keys and lines without fields are left to the parser.
      if (byte === undefined || byte === NEWLINE || byte === BACKSLASH) return -1;
      hash = Math.imul(hash ^ byte, HASH_PRIME);
    }
    const mask = this.#slots.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const key = (this.#slots[slot] as number) - 1;
      if (key < 0) return -1;
      if (this.#hashes[key] !== hash || !this.#isAt(key, bytes, start)) continue;
      if (before >= 0) this.#following[before] = key;
      return key;
    }
  }

  /** Like find(), but faster: it compares the predicted next key four bytes at a time. */
  findNext(bytes: Uint8Array, words: DataView, start: number, before: number): number {
    const guess = before < 0 ? 0 : (this.#following[before] as number);
    if (guess >= this.owners.length) return this.find(bytes, start, before);
    const from = this.#starts[guess] as number;
    const length = (this.#starts[guess + 1] as number) - from;
    if (length < 4 || bytes[start + length] !== SPACE) return this.find(bytes, start, before);
    const own = this.#words;
    let differences = words.getInt32(start, true) ^ own.getInt32(from, true);
    for (let at = length - 4; at > 0; at -= 4)
      differences |= words.getInt32(start + at, true) ^ own.getInt32(from + at, true);
    return differences === 0 ? guess : this.find(bytes, start, before);
  }

  lengthOf(key: number): number {
    return (this.#starts[key + 1] as number) - (this.#starts[key] as number);
  }

  /** Adds a new key, unless it contains escapes. */
  add(bytes: Uint8Array, start: number, end: number, owner: T): void {
    let hash = HASH_START;
    for (let at = start; at < end; at++) {
      if (bytes[at] === BACKSLASH) return;
      hash = Math.imul(hash ^ (bytes[at] as number), HASH_PRIME);
    }
    if (this.owners.length >= KEYS_MAX) this.clear();
    const key = this.owners.length;
    this.#makeRoom(end - start);
    this.#bytes.set(bytes.subarray(start, end), this.#used);
    this.#starts[key] = this.#used;
    this.#used += end - start;
    this.#starts[key + 1] = this.#used;
    this.#hashes[key] = hash;
    this.#following[key] = key + 1;
    this.owners.push(owner);
    this.#place(key);
  }

  clear(): void {
    // Returns early if empty: every series removal calls this, and zeroing the slots can touch a megabyte.
    if (this.owners.length === 0) return;
    this.owners.length = 0;
    this.#used = 0;
    this.#slots.fill(0);
  }

  #isAt(key: number, bytes: Uint8Array, start: number): boolean {
    if (key >= this.owners.length) return false;
    const from = this.#starts[key] as number;
    const length = (this.#starts[key + 1] as number) - from;
    if (bytes[start + length] !== SPACE) return false;
    // Compares backwards, since keys usually differ at the end.
    for (let at = length - 1; at >= 0; at--) if (bytes[start + at] !== this.#bytes[from + at]) return false;
    return true;
  }

  #place(key: number): void {
    const mask = this.#slots.length - 1;
    let slot = (this.#hashes[key] as number) & mask;
    while (this.#slots[slot] !== 0) slot = (slot + 1) & mask;
    this.#slots[slot] = key + 1;
  }

  #makeRoom(bytes: number): void {
    const keys = this.owners.length + 2;
    if (keys > this.#hashes.length) {
      const capacity = Math.max(SLOTS_MIN, this.#hashes.length * 2);
      this.#starts = grown(this.#starts, new Uint32Array(capacity + 1));
      this.#hashes = grown(this.#hashes, new Int32Array(capacity));
      this.#following = grown(this.#following, new Uint32Array(capacity));
      this.#slots = new Uint32Array(capacity * 2);
      for (let key = 0; key < this.owners.length; key++) this.#place(key);
    }
    if (this.#used + bytes <= this.#bytes.length) return;
    this.#bytes = grown(this.#bytes, new Uint8Array(Math.max(BYTES_MIN, (this.#used + bytes) * 2)));
    this.#words = new DataView(this.#bytes.buffer);
  }
}

function grown<A extends Uint8Array | Uint32Array | Int32Array>(from: A, into: A): A {
  into.set(from);
  return into;
}
