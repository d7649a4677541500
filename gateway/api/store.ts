import { statSync } from 'node:fs';
import type { FastifyInstance } from 'fastify';
import type { Clock } from '../../core/base/time/index.ts';
import {
  createReader,
  type EngineReader,
  hasPolicies,
  type StoreConfig,
  type StoreCount,
} from '../../core/clients/store-client/index.ts';
import { DELIVERY } from '../../core/operations/delivery.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { router } from './router.ts';

/** How far around now to search for readings of synthetic test devices: longer than a test's timeout plus the expected clock skew. */
const PROBE_WINDOW_MS = 15 * 60_000;

/** The stored readings before a time, which a retention has deleted or soon will: all, and those with a sequence number. */
export type Expired = { beforeMs: number; points: number; numbered: number };
export type Expiry = { readonly current: Expired | undefined; advance(): Promise<void> };

export const withDeleted = ({ points, numbered, deleted }: Omit<StoreCount, 'mayHaveExpired'>) => ({
  points: points + (deleted?.points ?? 0),
  numbered: numbered + (deleted?.numbered ?? 0),
});

/** Counts the store's readings, which may scan all of it. */
export async function countStore(
  { store, dataDir }: { store: StoreConfig; dataDir: string },
  clock: Clock,
  omitsSite: ((site: string) => boolean) | undefined,
  counted?: Expired,
): Promise<StoreCount> {
  const reader = createReader(store, { clock });
  // An unknown retention counts as unlimited, so that it never excuses a loss.
  const [{ oldestMs = Number.POSITIVE_INFINITY, ...counts }, old, retentionMs = Number.POSITIVE_INFINITY] =
    await Promise.all([
      reader.countReadings(omitsSite, counted && [counted.beforeMs, Infinity]),
      counted && reader.countReadings(omitsSite, [-Infinity, counted.beforeMs]),
      reader.retentionMs(),
    ]).finally(() => reader.close());
  if (counted && old) {
    const [points, numbered] = [counts.points + old.points, counts.numbered + old.numbered];
    const expired = { points: counted.points - old.points, numbered: counted.numbered - old.numbered };
    return { ...counts, points, numbered, expired, mayHaveExpired: counted.beforeMs < clock.wallMs() - retentionMs };
  }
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
  expiry?: Expiry,
): void {
  const withReader = async <T>(ask: (reader: EngineReader) => Promise<T>): Promise<T> => {
    const reader = createReader(store, { clock });
    return ask(reader).finally(() => reader.close());
  };
  /** Concurrent requests share one count, which may scan the whole store. */
  let counting: Promise<StoreCount> | undefined;
  const route = router(app);
  route(DELIVERY.storeCount, () => {
    const count = () => countStore({ store, dataDir }, clock, remoteSites?.(), expiry?.current);
    counting ??= Promise.resolve(expiry?.advance())
      .then(count)
      .finally(() => {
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
