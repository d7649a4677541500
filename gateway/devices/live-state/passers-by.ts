import { DAY_MS, HOUR_MS } from '../../../core/base/time/index.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { hearsPassersBy } from '../registry/passers-by.ts';
import {
  ACCOUNT_LEAF,
  ADDRESS_LEAF,
  AVAILABILITY_LEAF,
  INPUT_LEAF,
  META_LEAF,
  REPORTING_LEAF,
  SEEN_LEAF,
} from './places.ts';

const VISIT_MS_MAX = HOUR_MS;
/**
 * A passer-by is a device that may be evicted because it was only seen in passing. One that a radio receiver overheard briefly, such as a
 * car's tyre sensor, qualifies once its silence has lasted both `msMin` and `visits` times the span of its readings. That leaves time for a
 * real sensor's silence alert to open first.
 */
const SILENCE = { msMin: 3 * HOUR_MS, visits: 24 };
/**
 * The silence after which two other kinds of device become passers-by: those overheard for longer than VISIT_MS_MAX, and those that a user
 * set up but that reported for less than that. It exceeds a year, since the owner may use a device only once a year.
 */
const GONE_MS = 400 * DAY_MS;

export type DeviceDoc = NonNullable<ReturnType<SharedState['state']['doc']>>;

export interface PasserBy {
  doc: DeviceDoc;
  isOverheard: boolean;
  /** The time from its first reading to its last. */
  visitMs: number;
  seenMs: number;
}

/**
 * Returns the device as a candidate for eviction if it has long been silent, and either was picked up by a radio receiver or reported only
 * briefly. It looks only at the device's document, so the caller must check whether a user wants the device kept.
 */
export function passerBy(doc: DeviceDoc, nowMs: number): PasserBy | undefined {
  const [input, seenMs] = [doc.leaf(INPUT_LEAF)?.value, doc.leaf(SEEN_LEAF)?.value];
  // INPUT_LEAF or ACCOUNT_LEAF is written at the device's first reading, so its timestamp starts `visitMs`. Math.abs keeps a backward clock
  // step from making `visitMs` negative, which would count as brief and get the device evicted early.
  const first = doc.leaf(input === undefined ? ACCOUNT_LEAF : INPUT_LEAF);
  if (first?.value === undefined || typeof seenMs !== 'number') return undefined;
  const [visitMs, silentMs, isOverheard] = [Math.abs(seenMs - first.stampMs), nowMs - seenMs, hearsPassersBy(input)];
  const isBrief = visitMs <= VISIT_MS_MAX;
  if (!isBrief && !isOverheard) return undefined;
  const limitMs = isBrief && isOverheard ? Math.max(SILENCE.msMin, SILENCE.visits * visitMs) : GONE_MS;
  return silentMs < limitMs || isInstalled(doc, isOverheard) ? undefined : { doc, isOverheard, visitMs, seenMs };
}

/** Whether a device looks deliberately installed: it announces itself, may be a switch, or is watched by an alert rule. */
function isInstalled(doc: DeviceDoc, isOverheard: boolean): boolean {
  const has = (leaf: string): boolean => doc.leaf(leaf)?.value !== undefined;
  const reporting = doc.leaf(REPORTING_LEAF)?.value as { knownMs: number } | undefined;
  // A decoder may write metadata that has only a name and the model 'unknown'. That does not count as the device announcing itself.
  const meta = doc.leaf(META_LEAF)?.value as { model: string } | undefined;
  const isDescribed = meta !== undefined && (meta.model !== 'unknown' || !has(INPUT_LEAF));
  return (
    has(AVAILABILITY_LEAF) ||
    (has(ADDRESS_LEAF) && [...doc.leaves()].some(({ value }) => typeof value === 'boolean')) ||
    (isOverheard ? (reporting?.knownMs ?? 0) >= DAY_MS : isDescribed || has(REPORTING_LEAF))
  );
}

/** Devices picked up by a radio receiver come first, then those that reported for the fewest minutes, then those silent the longest. */
export function evictionOrder(one: PasserBy, other: PasserBy): number {
  const minutes = ({ visitMs }: PasserBy): number => Math.floor(visitMs / 60_000);
  return (
    Number(other.isOverheard) - Number(one.isOverheard) || minutes(one) - minutes(other) || one.seenMs - other.seenMs
  );
}
