import { z } from 'zod';
import { agreedDays, type Days, readDays } from '../../core/clients/store-client/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { eachStore } from './store-damage.ts';

const TIMEOUT_MS = 5_000;
/** A store with more rows than this to scan counts as large: a failed scan is then attributed to its size instead of a fault. */
const LARGE_ROWS = 20_000_000;
const sizeSchema = z.object({ rows: z.number(), scannedMax: z.int() });

/**
 * Returns the embedded stores' number of reading rows if it is so large that a scan may fail. Undefined otherwise, or if a store does not
 * respond. `days` holds precomputed daily row counts; those rows need no scan, so they do not count toward the limit.
 */
export async function largeStore(
  endpoints: Endpoints,
  days?: Promise<Days>,
): Promise<{ rows: number; canScan: boolean } | undefined> {
  const path = `/store/size?db=${encodeURIComponent(endpoints.store.db)}`;
  const sizes = await eachStore(endpoints, TIMEOUT_MS, async (http) =>
    sizeSchema.parse(JSON.parse((await http.send({ method: 'GET', path })).body)),
  ).catch(() => []);
  const rows = Math.round(sizes.reduce((sum, size) => sum + size.rows, 0));
  const summarized = (await days)?.summaries.reduce((sum, day) => sum + day.rows, 0) ?? 0;
  const canScan = sizes.every(({ scannedMax }) => rows - summarized <= scannedMax);
  return rows - summarized > LARGE_ROWS || !canScan ? { rows, canScan } : undefined;
}

export async function storeDays(endpoints: Endpoints): Promise<Days> {
  return agreedDays(
    await eachStore(endpoints, TIMEOUT_MS, (http) => readDays(http, { db: endpoints.store.db, sum: 'true' })),
  );
}
