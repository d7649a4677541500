import type { Entry } from './entry.ts';
import type { Floor } from './floor.ts';
import { keepsSiblings, type Place, type StateValue } from './path.ts';
import type { Dot, VersionVector } from './version-vector.ts';

/** One write, as it travels. */
export interface DeltaEntry extends Place, Dot {
  stampMs: number;
  /** Above the stamp in the order of writes; mostly 0. */
  epoch: number;
  /** Undefined is a removal. */
  value: StateValue | undefined;
  /** The other writes that stand at this leaf with the sender. Whoever has more of what the sender knew may drop it. */
  beside: readonly Dot[];
}

/**
 * What a replica knew at `to` and did not know, or had not told, at `from`: whoever knows `from` may join it and knows `to` then. Almeida,
 * Shoker, Baquero 2018, "Delta state replicated data types", algorithm 2, with the causal condition of its section 7.
 */
export interface Delta {
  from: VersionVector;
  to: VersionVector;
  /**
   * The sender has dropped removals up to here, so that they are not among the entries. Who knows some of this and not all might keep what they
   * have removed. Nothing when `from` covers it.
   */
  floor: Floor;
  /** In the order of (replica, counter). */
  entries: readonly DeltaEntry[];
}

const NONE: readonly Dot[] = [];

export function deltaEntry(entry: Entry): DeltaEntry {
  const { doc, leaf, history, counter, stampMs, epoch, value } = entry;
  // One object and no spread: there may be a hundred thousand of them at once.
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
  // The chain stands in the order of arrival, which is not the same with everybody.
  return dots.sort(byDot);
}

export function byDot(one: Dot, other: Dot): number {
  if (one.replica !== other.replica) return one.replica < other.replica ? -1 : 1;
  return one.counter - other.counter;
}
