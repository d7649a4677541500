import { hearsPassersBy } from '../../../core/inputs/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import {
  ACCOUNT_LEAF,
  ADDRESS_LEAF,
  AVAILABILITY_LEAF,
  INPUT_LEAF,
  META_LEAF,
  REPORTING_LEAF,
  SEEN_LEAF,
} from './places.ts';

const [HOUR_MS, DAY_MS] = [3_600_000, 86_400_000];
/** A passer-by has been silent for this multiple of its visit, so that an alert for a real sensor opens first. */
const SILENT_VISITS = 24;
/** The least silence. A device that no receiver overheard may report weekly. */
const SILENCE_MS = { overheard: 3 * HOUR_MS, other: 8 * DAY_MS };
/** A car may pass twice, months apart. This silence is enough for any overheard device, and outlasts a winter's break. */
const GONE_MS = 300 * DAY_MS;

export type DeviceDoc = NonNullable<ReturnType<SharedState['state']['doc']>>;

export interface PasserBy {
  doc: DeviceDoc;
  /** The higher, the more likely it is the owner's. */
  rank: number;
  /** The time from its first reading to its last. */
  visitMs: number;
  seenMs: number;
}

/** Undefined unless the device was seen only briefly, and long ago. A user may still have claimed it. */
export function passerBy(doc: DeviceDoc, nowMs: number): PasserBy | undefined {
  const [input, seenMs] = [doc.leaf(INPUT_LEAF)?.value, doc.leaf(SEEN_LEAF)?.value];
  // Both leaves are written with the first reading. A clock step in either direction makes the visit look longer.
  const first = doc.leaf(input === undefined ? ACCOUNT_LEAF : INPUT_LEAF);
  if (first?.value === undefined || typeof seenMs !== 'number') return undefined;
  const [visitMs, silentMs, isOverheard] = [Math.abs(seenMs - first.stampMs), nowMs - seenMs, hearsPassersBy(input)];
  const isBrief = silentMs >= Math.max(SILENCE_MS[isOverheard ? 'overheard' : 'other'], SILENT_VISITS * visitMs);
  if (!(isBrief || (isOverheard && silentMs >= GONE_MS)) || isInstalled(doc)) return undefined;
  return { doc, rank: isBrief ? Number(!isOverheard) : 2, visitMs, seenMs };
}

/** Whether it announces itself, may be a switch, or has reported to an alert rule for a day. */
function isInstalled(doc: DeviceDoc): boolean {
  const has = (leaf: string): boolean => doc.leaf(leaf)?.value !== undefined;
  const reporting = doc.leaf(REPORTING_LEAF)?.value as { knownMs: number } | undefined;
  return (
    has(AVAILABILITY_LEAF) ||
    (has(META_LEAF) && !has(INPUT_LEAF)) ||
    (has(ADDRESS_LEAF) && [...doc.leaves()].some(({ value }) => typeof value === 'boolean')) ||
    (reporting?.knownMs ?? 0) >= DAY_MS
  );
}

/** By rank, then the shortest visits, in whole minutes, and of those the oldest. */
export function evictionOrder(one: PasserBy, other: PasserBy): number {
  const minutes = ({ visitMs }: PasserBy): number => Math.floor(visitMs / 60_000);
  return one.rank - other.rank || minutes(one) - minutes(other) || one.seenMs - other.seenMs;
}
