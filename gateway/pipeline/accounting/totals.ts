import { z } from 'zod';
import type { BootCount } from './boot-dedup-index.ts';

const count = z.int();

/** Counts of readings with sequence numbers: sent = taken + dropped + missing, taken = stored + rejected + buffered + lost. */
export const totalsSchema = z.object({
  /** Inferred from the highest sequence numbers seen. */
  sent: count,
  /** Distinct readings that this or another gateway has buffered. */
  taken: count,
  /** Declared dropped by the device or its shim. */
  dropped: count,
  stored: count,
  /** Permanently rejected by the store. */
  rejected: count,
  /** In this gateway's buffer, and not yet stored by any gateway. */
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

/** How many sequence numbers were skipped; their readings are still in flight or are lost. */
export const missingIn = ({ sent, taken, dropped }: DedupTotals): number => sent - taken - dropped;

/** How many readings were lost to disk damage: they were ingested, but are not stored, rejected or still buffered. */
export const lostIn = ({ taken, stored, rejected, buffered }: DedupTotals): number =>
  Math.max(0, taken - stored - rejected - buffered);
