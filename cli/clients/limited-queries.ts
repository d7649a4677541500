import { z } from 'zod';
import { tryParseJson } from '../../core/bytes/index.ts';
import type { Endpoints } from '../../core/local-mesh/index.ts';
import { eachStore } from './store-damage.ts';

const TIMEOUT_MS = 2_000;
const healthSchema = z.object({ queries: z.object({ refused: z.int() }) });

/** Queries that the embedded stores have refused since they started. A store that does not report it counts as 0. */
export async function refusedQueries(endpoints: Endpoints): Promise<number> {
  const counts = await eachStore(endpoints, TIMEOUT_MS, (http) =>
    http.send({ method: 'GET', path: '/health' }).then(
      ({ body }) => tryParseJson(body, healthSchema)?.queries.refused ?? 0,
      () => 0,
    ),
  );
  return counts.reduce((sum, refused) => sum + refused, 0);
}
