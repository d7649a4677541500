import type { Entry } from './entry.ts';
import type { Floor } from './floor.ts';
import { keepsSiblings, type Place, type StateValue } from './path.ts';
import type { Dot, VersionVector } from './version-vector.ts';

export interface DeltaEntry extends Place, Dot {
  stampMs: number;
  /** Compared before stampMs when ordering writes. Usually 0; raised to override a timestamp that is too far in the future. */
  epoch: number;
  /** Undefined marks a tombstone. */
  value: StateValue | undefined;
  /**
   * Ids of the writes that the sender keeps as concurrent values of this field. The receiver may drop any other that the sender
   * has seen.
   */
  beside: readonly Dot[];
}

/**
 * The changes between versions `from` and `to`. A replica that covers `from` may join it and then covers `to`. Almeida, Shoker,
 * Baquero 2018, "Delta state replicated data types", algorithm 2, with the causal condition of its section 7.
 */
export interface Delta {
  from: VersionVector;
  to: VersionVector;
  /**
   * The version up to which the sender has pruned tombstones, so that `entries` lacks them. A receiver that has not reached this
   * version might keep removed values. Empty if `from` already includes it.
   */
  floor: Floor;
  /** Sorted by (replica, counter). */
  entries: readonly DeltaEntry[];
}

const NONE: readonly Dot[] = [];

export function deltaEntry(entry: Entry): DeltaEntry {
  const { doc, leaf, history, counter, stampMs, epoch, value } = entry;
  // A plain literal without spread, for speed: there may be a hundred thousand at once.
  return {
    collection: doc.collection,
    key: doc.key,
    leaf,
    replica: history.replica,
    counter,
    stampMs,
    epoch,
    value,
    beside: keepsSiblings(leaf) ? besides(entry) : NONE,
  };
}

function besides(entry: Entry): readonly Dot[] {
  const first = entry.doc.leaf(entry.leaf);
  if (first === entry && entry.sibling === undefined) return NONE;
  const dots: Dot[] = [];
  for (let at = first; at !== undefined; at = at.sibling) {
    if (at !== entry) dots.push({ replica: at.replica, counter: at.counter });
  }
  // Sort, because concurrent values are linked in arrival order, which differs between replicas.
  return dots.sort(byDot);
}

export function byDot(one: Dot, other: Dot): number {
  if (one.replica !== other.replica) return one.replica < other.replica ? -1 : 1;
  return one.counter - other.counter;
}
