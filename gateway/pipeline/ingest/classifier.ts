import { deviceKey, isProbe, type StampedReading, shardOfReading } from '../../../core/protocol/index.ts';
import { type DedupIndex, fingerprintOf, type ReadingKey } from '../accounting/index.ts';

export type Verdict =
  | 'new'
  /** New, under a number that an earlier reading of the same boot had. */
  | 'renumbered'
  /** New, at the timestamp of an earlier point. */
  | 'overwrite'
  /** Read from the feed a second time, after a crash or failover. */
  | 'replay'
  /** Sent a second time by the device. */
  | 'duplicate';

/** Timestamps remembered per device; an overwrite of an older point is not noticed. */
const STAMPS_MAX = 256;
/** At the limit the device seen first is forgotten. */
const DEVICES_MAX = 40_000;
/** A double holds this many fractions of a millisecond beside a Unix time. */
const FRACTIONS = 2_048;

interface History {
  shard: number;
  /** A ring. */
  stamps: number[];
  count: number;
  newest: number;
  /** The latest renumbered reading without a timestamp. */
  last?: string;
}

/** Distinguishes new readings from retries, replays and overwrites. */
export class Classifier {
  readonly #dedupIndex: DedupIndex;
  readonly #histories = new Map<string, History>();

  constructor(dedupIndex: DedupIndex) {
    this.#dedupIndex = dedupIndex;
  }

  /** `mayBeReplay`: the dedup index may know the reading from this very message. */
  classify(reading: StampedReading, mayBeReplay: boolean): Verdict {
    if (isProbe(reading.device)) return 'new';
    const isRepeated = reading.tieBreak === undefined && this.#noteStamp(reading);
    const key = keyOf(reading);
    const boot = key && this.#dedupIndex.bootOf(key);
    if (key === undefined || boot === undefined) return isRepeated ? 'overwrite' : 'new';
    const { run } = boot;
    const isSeen = run.seen.has(key.seq);
    run.noteSeen(key.seq);
    if (!isSeen && !boot.has(key.seq)) {
      run.note(reading, key.seq);
      return isRepeated ? 'overwrite' : 'new';
    }
    if (isRepeated) return 'duplicate';
    // Older checkpoints have no marks to compare with. If it is a retry, it overwrites its own point.
    if (run.marks === undefined && reading.tieBreak === undefined) return 'replay';
    if (!run.isRestart(reading, key.seq)) return mayBeReplay && !isSeen ? 'replay' : 'duplicate';
    run.noteRestart(reading, key.seq);
    return this.#repeatsLast(reading) ? 'duplicate' : 'renumbered';
  }

  /** Call before the shards' messages may be read again. */
  forget(shards: ReadonlySet<number>): void {
    for (const [key, { shard }] of this.#histories) if (shards.has(shard)) this.#histories.delete(key);
    for (const shard of shards) this.#dedupIndex.forgetSeen(shard);
  }

  #repeatsLast(reading: StampedReading): boolean {
    const history = this.#historyOf(reading);
    const before = history.last;
    history.last = `${reading.boot}/${reading.seq}/${fingerprintOf(reading)}`;
    return history.last === before;
  }

  /** Returns whether a recent point of the device has the same timestamp. */
  #noteStamp(reading: StampedReading): boolean {
    const history = this.#historyOf(reading);
    const stamp = reading.tsMs + ((reading.seq ?? 0) % FRACTIONS) / FRACTIONS;
    if (stamp > history.newest) history.newest = stamp;
    else if (history.stamps.includes(stamp)) return true;
    history.stamps[history.count++ % STAMPS_MAX] = stamp;
    return false;
  }

  #historyOf({ site, device, shard }: StampedReading): History {
    const key = deviceKey(site, device);
    const known = this.#histories.get(key);
    if (known !== undefined) return known;
    if (this.#histories.size >= DEVICES_MAX) this.#histories.delete(this.#histories.keys().next().value as string);
    const history = { shard: shardOfReading({ site, device, shard }), stamps: [], count: 0, newest: 0 };
    this.#histories.set(key, history);
    return history;
  }
}

/** Undefined for a reading that the dedup index does not track. */
export function keyOf(reading: StampedReading): ReadingKey | undefined {
  const isTracked = reading.boot !== undefined && reading.seq !== undefined && !reading.isPlain;
  return isTracked ? (reading as ReadingKey) : undefined;
}
