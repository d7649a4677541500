import type { ClockStatus } from '../status/clock-status.ts';

/**
 * The largest tolerated difference between mesh time and the system clock. Copied from core/base/time/trust.ts, which this layer
 * cannot import.
 */
const DISAGREEMENT_MS = 5_000;
const UTC = { dateStyle: 'medium', timeStyle: 'short', timeZone: 'UTC' } as const;
const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

/** Describes a wrong mesh time or system clock and its remedy, without a final full stop; undefined if none is detected. */
export function wrongTimeText(id: string, { ms, aheadOfWallMs, doubt, isPinned }: ClockStatus): string | undefined {
  if (isPinned) return undefined;
  const shows = (): string => `${id}'s clock shows ${new Intl.DateTimeFormat('en-GB', UTC).format(ms)} UTC`;
  const wrongTimes = 'so readings get wrong timestamps; set the system clock';
  if (doubt === 'implausible') return `${shows()}, which is before this release, ${wrongTimes}`;
  if (doubt === 'behind') {
    return `${shows()}, which is before a time it recorded earlier, ${wrongTimes}, or confirm it with \`lattice time set --to wall --yes\``;
  }
  if (Math.abs(aheadOfWallMs) > DISAGREEMENT_MS) {
    return `Mesh time is ${offsetText(aheadOfWallMs)} ${id}'s system clock; check NTP on every machine`;
  }
  return doubt === 'disagrees' ? `${id} has no majority of system clocks for its mesh time` : undefined;
}

export function pinnedText(id: string, { aheadOfWallMs }: ClockStatus): string {
  return `An operator set mesh time, ${offsetText(aheadOfWallMs)} ${id}'s system clock; to follow the system clocks, run \`lattice time set --to wall --yes\``;
}

/** Such as `3 h behind` or `365 d ahead of`. */
function offsetText(aheadMs: number): string {
  const [unit, unitMs] = UNITS.find(([, ms]) => Math.abs(aheadMs) >= 2 * ms) ?? ['s', 1_000];
  return `${Math.round(Math.abs(aheadMs) / unitMs)} ${unit} ${aheadMs < 0 ? 'behind' : 'ahead of'}`;
}
