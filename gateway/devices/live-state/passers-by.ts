import { hearsPassersBy } from '../../../core/inputs/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { ADDRESS_LEAF, AVAILABILITY_LEAF, INPUT_LEAF, SEEN_LEAF } from './places.ts';

const HOUR_MS = 3_600_000;
/** The longest time between a passer-by's first and last reading. */
const VISIT_MS_MAX = HOUR_MS;
/** It must have been silent for this long, and for this multiple of its visit, so that an alert for a real sensor opens first. */
const SILENCE = { msMin: 3 * HOUR_MS, visits: 24 };

export type DeviceDoc = NonNullable<ReturnType<SharedState['state']['doc']>>;

export interface PasserBy {
  doc: DeviceDoc;
  visitMs: number;
  seenMs: number;
}

/** Undefined unless a receiver heard the device only briefly, and long ago. A user may still have claimed it. */
export function passerBy(doc: DeviceDoc, nowMs: number): PasserBy | undefined {
  const input = doc.leaf(INPUT_LEAF);
  if (input === undefined || !hearsPassersBy(input.value)) return undefined;
  const seenMs = doc.leaf(SEEN_LEAF)?.value;
  const isConnected = [ADDRESS_LEAF, AVAILABILITY_LEAF].some((leaf) => doc.leaf(leaf)?.value !== undefined);
  if (typeof seenMs !== 'number' || isConnected) return undefined;
  // Every release writes the input once, with the first reading. A clock step in either direction makes the visit look longer.
  const visitMs = Math.abs(seenMs - input.stampMs);
  const isGone = nowMs - seenMs >= Math.max(SILENCE.msMin, SILENCE.visits * visitMs);
  return visitMs <= VISIT_MS_MAX && isGone ? { doc, visitMs, seenMs } : undefined;
}

/** The shortest visits first, in whole minutes, and of those the oldest. */
export function evictionOrder(one: PasserBy, other: PasserBy): number {
  return Math.floor(one.visitMs / 60_000) - Math.floor(other.visitMs / 60_000) || one.seenMs - other.seenMs;
}
