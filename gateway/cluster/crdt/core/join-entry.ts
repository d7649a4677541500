import type { DeltaEntry } from './delta.ts';
import type { Entries } from './entries.ts';
import type { Entry } from './entry.ts';
import { siblingsOf } from './entry.ts';
import { keepsSiblings } from './path.ts';
import { covers, type Dot, type VersionVector } from './version-vector.ts';

/**
 * Merges one write from a sender at version `to` (Almeida et al. 2018, figure 3). Local values of its field survive if the sender
 * has them too or has never seen them. In a last-writer-wins register, only the latest survives.
 */
export function joinEntry(entries: Entries, incoming: DeltaEntry, to: VersionVector): void {
  const history = entries.history(incoming.replica);
  const { collection, key, counter, beside } = incoming;
  // Skip a write that we have already seen: it is either present or was overwritten.
  if (counter <= history.counter) return;
  const doc = entries.documents.get(collection, key);
  const first = doc?.leaf(incoming.leaf);
  if (doc === undefined || first === undefined) {
    entries.insert(incoming, undefined);
  } else if (keepsSiblings(incoming.leaf)) {
    for (const at of siblingsOf(first)) if (at.history === history && at.counter === counter) return;
    entries.dropFrom(doc, incoming.leaf, (at) => covers(to, at) && !beside.some((dot) => isDot(dot, at)));
    entries.insert(incoming, undefined);
  } else if (isLater(incoming, first)) {
    entries.insert(incoming, first);
  }
}

/** Whether `one` wins over `other` in a last-writer-wins register: by epoch, then timestamp, replica id and counter. */
export function isLater(one: DeltaEntry, other: Entry): boolean {
  if (one.epoch !== other.epoch) return one.epoch > other.epoch;
  if (one.stampMs !== other.stampMs) return one.stampMs > other.stampMs;
  if (one.replica !== other.replica) return one.replica > other.replica;
  return one.counter > other.counter;
}

function isDot({ replica, counter }: Dot, entry: Entry): boolean {
  return entry.counter === counter && entry.replica === replica;
}
