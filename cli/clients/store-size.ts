import { z } from 'zod';
import type { Endpoints } from '../../core/local-mesh/index.ts';
import { eachStore } from './store-damage.ts';

const TIMEOUT_MS = 5_000;
/** With fewer rows, a failed scan is a fault of the store, not of its size. */
const LARGE_ROWS = 20_000_000;
const sizeSchema = z.object({ rows: z.number(), scannedMax: z.int() });

/** The rows of readings in the embedded stores' indexes, if a scan may fail on so many and every store responds. */
export async function largeStore(endpoints: Endpoints): Promise<{ rows: number; canScan: boolean } | undefined> {
  const path = `/store/size?db=${encodeURIComponent(endpoints.store.db)}`;
  const sizes = await eachStore(endpoints, TIMEOUT_MS, async (http) =>
    sizeSchema.parse(JSON.parse((await http.send({ method: 'GET', path })).body)),
  ).catch(() => []);
  const rows = Math.round(sizes.reduce((sum, size) => sum + size.rows, 0));
  const canScan = sizes.every(({ scannedMax }) => rows <= scannedMax);
  return rows > LARGE_ROWS || !canScan ? { rows, canScan } : undefined;
}
