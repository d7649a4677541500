import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { writeFileAtomic } from '../../base/files/index.ts';

/* This file in the data folder records how many readings are known to be missing from the time-series store. */
const FILE = 'store-gap.json';
const schema = z.object({
  version: z.literal(1).optional(),
  acknowledged: z.number(),
  /** The missing readings that `status` last reported, and how many possible retries the site had counted by then. */
  reported: z.object({ readings: z.number(), suspects: z.number() }).optional(),
});
type StoreGap = z.infer<typeof schema>;

/** A file that is absent, damaged or of another version records no gap. */
export function readStoreGap(dataDir: string): StoreGap {
  const path = join(dataDir, FILE);
  return (existsSync(path) ? tryParseJson(readFileSync(path), schema) : undefined) ?? { acknowledged: 0 };
}

/** The acknowledged number of missing readings. */
export function acknowledgedStoreGap(dataDir: string): number {
  return readStoreGap(dataDir).acknowledged;
}

export function acknowledgeStoreGap(dataDir: string, readings: number): Promise<void> {
  return update(dataDir, { acknowledged: readings });
}

/**
 * Returns the missing readings to report, and records them if the counts are complete. Possible retries lower the measured `shortfall`, so a
 * loss that was reported before them stands as far as they could hide it. It never fails for a folder that is read-only or full.
 */
export async function reportStoreGap(
  dataDir: string,
  { shortfall, open, cleared, isComplete }: { shortfall: number; open: number; cleared: number; isComplete: boolean },
): Promise<number> {
  const { reported: last = { readings: 0, suspects: 0 } } = readStoreGap(dataDir);
  const hidden = Math.max(0, Math.min(open, open + cleared - last.suspects));
  const readings = Math.max(shortfall, Math.min(last.readings, shortfall + hidden));
  const suspects = readings > shortfall ? last.suspects : open + cleared;
  if (isComplete && (readings !== last.readings || (readings > 0 && suspects !== last.suspects)))
    await update(dataDir, { reported: readings > 0 ? { readings, suspects } : undefined }).catch(() => {});
  return readings;
}

function update(dataDir: string, change: Partial<StoreGap>): Promise<void> {
  return writeFileAtomic(join(dataDir, FILE), JSON.stringify({ ...readStoreGap(dataDir), ...change }));
}
