/** The timestamps of one series. Most files are in order, which needs no hashing. */
interface Seen {
  /** Timestamps that came in strictly rising or strictly falling order, up to `length`. */
  run: BigInt64Array;
  length: number;
  /** How often a timestamp was seen, unless that is once and it is in the run. */
  others: Map<bigint, number> | undefined;
}

/** Counts how often each series had a timestamp, in two generations of `capacity` timestamps. */
export class RecentTimestamps {
  readonly #capacity: number;
  #recent = new Map<string, Seen>();
  #older = new Map<string, Seen>();
  #size = 0;

  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** Adds the timestamp, and returns how often the series had it before. */
  count(series: string, timeNs: bigint): number {
    const seen = this.#recent.get(series) ?? { run: new BigInt64Array(4), length: 0, others: undefined };
    if (!this.#recent.has(series)) this.#recent.set(series, seen);
    const recently = countIn(seen, timeNs);
    const repeats = recently || countIn(this.#older.get(series), timeNs);
    if (repeats > 0 || !extend(seen, timeNs)) {
      seen.others ??= new Map();
      seen.others.set(timeNs, repeats + 1);
    }
    if (recently === 0 && ++this.#size >= this.#capacity) {
      [this.#older, this.#recent, this.#size] = [this.#recent, new Map(), 0];
    }
    return repeats;
  }
}

function countIn(seen: Seen | undefined, timeNs: bigint): number {
  if (seen === undefined) return 0;
  const counted = seen.others?.get(timeNs);
  if (counted !== undefined) return counted;
  const { run, length } = seen;
  if (length === 0 || isBeyond(seen, timeNs)) return 0;
  const isRising = (run[0] as bigint) < (run[length - 1] as bigint);
  for (let low = 0, high = length; low < high;) {
    const middle = (low + high) >> 1;
    if (run[middle] === timeNs) return 1;
    if ((run[middle] as bigint) < timeNs === isRising) low = middle + 1;
    else high = middle;
  }
  return 0;
}

function isBeyond({ run, length }: Seen, timeNs: bigint): boolean {
  const first = run[0] as bigint;
  const last = run[length - 1] as bigint;
  return timeNs > last ? last >= first : timeNs < last && last <= first;
}

function extend(seen: Seen, timeNs: bigint): boolean {
  if (BigInt.asIntN(64, timeNs) !== timeNs || (seen.length > 0 && !isBeyond(seen, timeNs))) return false;
  if (seen.length === seen.run.length) {
    const longer = new BigInt64Array(2 * seen.length);
    longer.set(seen.run);
    seen.run = longer;
  }
  seen.run[seen.length++] = timeNs;
  return true;
}
