import { z } from 'zod';
import { tryParseJson } from '../../core/bytes/index.ts';
import type { Endpoints } from '../../core/local-mesh/index.ts';
import { eachStore } from './store-damage.ts';

const TIMEOUT_MS = 2_000;
const healthSchema = z.object({ queries: z.object({ refused: z.int(), queued: z.int().default(0) }) });

/** Queries that the embedded stores have refused or queued since they started. A store that does not report it counts as 0. */
export async function limitedQueries(endpoints: Endpoints): Promise<{ refused: number; queued: number }> {
  const counts = await eachStore(endpoints, TIMEOUT_MS, (http) =>
    http.send({ method: 'GET', path: '/health' }).then(
      ({ body }) => tryParseJson(body, healthSchema)?.queries,
      () => undefined,
    ),
  );
  const total = (key: 'refused' | 'queued'): number => counts.reduce((sum, one) => sum + (one?.[key] ?? 0), 0);
  return { refused: total('refused'), queued: total('queued') };
}
