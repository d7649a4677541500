import { statSync } from 'node:fs';
import type { FastifyInstance } from 'fastify';
import { DELIVERY } from '../../core/operations/delivery.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import {
  createReader,
  type EngineReader,
  hasPolicies,
  type StoreConfig,
  type StoreCount,
} from '../../core/store-client/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { router } from './router.ts';

/** How far around now to search for readings of synthetic test devices: longer than a test's timeout plus the expected clock skew. */
const PROBE_WINDOW_MS = 15 * 60_000;

/** Counts the store's readings, which may scan all of it. */
export async function countStore(
  { store, dataDir }: { store: StoreConfig; dataDir: string },
  clock: Clock,
  omitsSite: ((site: string) => boolean) | undefined,
): Promise<StoreCount> {
  const reader = createReader(store, { clock });
  // An unknown retention counts as unlimited, so that it never excuses a loss.
  const [{ oldestMs = Number.POSITIVE_INFINITY, ...counts }, retentionMs = Number.POSITIVE_INFINITY] =
    await Promise.all([reader.countReadings(omitsSite), reader.retentionMs()]).finally(() => reader.close());
  if (hasPolicies(store)) return { ...counts, mayHaveExpired: Number.isFinite(retentionMs) };
  // Readings may have expired only if the site, or its oldest reading, is nearly as old as the retention period.
  const sinceMs = Math.min(oldestMs, statSync(dataDir).birthtimeMs);
  return { ...counts, mayHaveExpired: clock.wallMs() - sinceMs > 0.9 * retentionMs };
}

/** Store queries for `status` and `doctor`, which then need neither the store's credentials nor its query language. */
export function storeRoutes(
  app: FastifyInstance,
  { site, store, dataDir }: { site: string; store: StoreConfig; dataDir: string },
  clock: Clock,
  remoteSites?: () => ((site: string) => boolean) | undefined,
): void {
  const withReader = async <T>(ask: (reader: EngineReader) => Promise<T>): Promise<T> => {
    const reader = createReader(store, { clock });
    return ask(reader).finally(() => reader.close());
  };
  /** Concurrent requests share one count, which may scan the whole store. */
  let counting: Promise<StoreCount> | undefined;
  const route = router(app);
  route(DELIVERY.storeCount, () => {
    counting ??= countStore({ store, dataDir }, clock, remoteSites?.()).finally(() => {
      counting = undefined;
    });
    return counting;
  });
  route(DELIVERY.storeProbes, ({ query }) => {
    const nowMs = Math.round(clock.wallMs());
    const series = { measurement: MEASUREMENTS.probe, site, ...query, metric: 'probe' };
    const range = { ...series, fromMs: nowMs - PROBE_WINDOW_MS, toMs: nowMs + PROBE_WINDOW_MS };
    return withReader(async (reader) => ({
      marks: await reader.values(range),
      buckets: (await reader.buckets(range, 10_000)).length,
    }));
  });
}
