import { z } from 'zod';
import type { BootCount } from './boot-dedup-index.ts';

const count = z.int().default(0);

/** The account of numbered readings: sent = taken + dropped + missing, taken = stored + rejected + buffered + lost. */
export const totalsSchema = z.object({
  /** Readings that devices have numbered, as far as has been heard. */
  sent: count,
  /** Distinct readings that are in the buffer or beyond it, here or at another gateway that has said so. */
  taken: count,
  /** Declared dropped by the device or its shim. */
  dropped: count,
  stored: count,
  /** Refused by the store for good. */
  rejected: count,
  /** In the buffer of this gateway, and stored by nobody yet. */
  buffered: count,
});
export type DedupTotals = z.infer<typeof totalsSchema>;

export const noTotals = (): DedupTotals => ({ sent: 0, taken: 0, dropped: 0, stored: 0, rejected: 0, buffered: 0 });

export function addTo(totals: DedupTotals, more: DedupTotals | BootCount): void {
  totals.sent += more.sent;
  totals.taken += more.taken;
  totals.dropped += more.dropped;
  totals.stored += more.stored;
  totals.rejected += more.rejected;
  totals.buffered += more.buffered;
}

/** Numbers that were skipped: on their way, or lost. */
export const missingIn = ({ sent, taken, dropped }: DedupTotals): number => sent - taken - dropped;

/** Taken, and neither settled nor in the buffer: what damage has cost. */
export const lostIn = ({ taken, stored, rejected, buffered }: DedupTotals): number =>
  Math.max(0, taken - stored - rejected - buffered);
