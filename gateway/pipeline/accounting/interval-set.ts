/**
 * A set of integers as sorted, disjoint, inclusive ranges: [[1, 500], [503, 900]]. Sequence numbers mostly arrive in order, so
 * one range can hold millions.
 */
export class IntervalSet {
  #ranges: [number, number][];
  #size: number;

  constructor(ranges: readonly (readonly [number, number])[] = []) {
    this.#ranges = ranges.map(([from, to]) => [from, to]);
    this.#size = this.#ranges.reduce((total, [from, to]) => total + to - from + 1, 0);
  }

  get size(): number {
    return this.#size;
  }

  /** 0 when empty. */
  get max(): number {
    return this.#ranges.at(-1)?.[1] ?? 0;
  }

  get ranges(): readonly (readonly [number, number])[] {
    return this.#ranges;
  }

  has(value: number): boolean {
    const range = this.#ranges[this.#indexAtOrAfter(value)];
    return range !== undefined && range[0] <= value;
  }

  /** Adds the numbers from `from` to `to`, inclusive. Returns how many were new. */
  addRange(from: number, to: number): number {
    const first = this.#indexAtOrAfter(from - 1);
    let start = from;
    let end = to;
    let merged = 0;
    let known = 0;
    for (let next = this.#ranges[first]; next !== undefined && next[0] <= to + 1; next = this.#ranges[first + merged]) {
      start = Math.min(start, next[0]);
      end = Math.max(end, next[1]);
      known += next[1] - next[0] + 1;
      merged++;
    }
    this.#ranges.splice(first, merged, [start, end]);
    const added = end - start + 1 - known;
    this.#size += added;
    return added;
  }

  /** False if the number was already present. */
  add(value: number): boolean {
    const last = this.#ranges.at(-1);
    if (last !== undefined && value <= last[1]) return this.addRange(value, value) === 1;
    if (value - 1 === last?.[1]) last[1] = value;
    // Uses a literal, since `push` on an empty array would make V8 reserve 16 more elements for each device.
    else if (last === undefined) this.#ranges = [[value, value]];
    else this.#ranges.push([value, value]);
    this.#size++;
    return true;
  }

  /** False if the number was absent. */
  delete(value: number): boolean {
    const index = this.#indexAtOrAfter(value);
    const range = this.#ranges[index];
    if (range === undefined || range[0] > value) return false;
    const [from, to] = range;
    if (from === to) this.#ranges.splice(index, 1);
    else if (value === from) range[0]++;
    else if (value === to) range[1]--;
    else {
      range[1] = value - 1;
      this.#ranges.splice(index + 1, 0, [value + 1, to]);
    }
    this.#size--;
    return true;
  }

  /** Removes all numbers up to and including `upTo`; returns how many. */
  cut(upTo: number): number {
    const before = this.#size;
    while (this.#ranges[0] !== undefined && this.#ranges[0][0] <= upTo) {
      const [from, to] = this.#ranges[0];
      if (to <= upTo) {
        this.#ranges.shift();
        this.#size -= to - from + 1;
      } else {
        this.#ranges[0][0] = upTo + 1;
        this.#size -= upTo - from + 1;
      }
    }
    return before - this.#size;
  }

  shiftLowest(): readonly [number, number] | undefined {
    const lowest = this.#ranges.shift();
    if (lowest !== undefined) this.#size -= lowest[1] - lowest[0] + 1;
    return lowest;
  }

  missingIn(from: number, to: number): number {
    let present = 0;
    for (const [start, end] of this.#ranges) {
      const low = Math.max(start, from);
      const high = Math.min(end, to);
      if (low <= high) present += high - low + 1;
    }
    return to - from + 1 - present;
  }

  #indexAtOrAfter(value: number): number {
    let low = 0;
    let high = this.#ranges.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#ranges[middle] as [number, number])[1] < value) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
