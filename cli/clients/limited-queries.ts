import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';
import { eachStore } from './store-damage.ts';

const TIMEOUT_MS = 2_000;
const NEAR_SHARE = 0.8;
const refusedSchema = z.object({ requestsRefused: z.int().default(0) });
const healthSchema = refusedSchema.extend({
  queries: z.object({ refused: z.int(), queued: z.int().default(0) }),
  seriesLimited: z.int().default(0),
  seriesMax: z.int().default(1),
});

interface Limited {
  refused: number;
  queued: number;
  requestsRefused: number;
  series: { used: number; max: number } | undefined;
}

/** Requests that the embedded stores have refused or queued since they started, and a series limit that is near. */
export async function limitedQueries(endpoints: Endpoints): Promise<Limited> {
  const counts = await eachStore(endpoints, TIMEOUT_MS, (http) =>
    http.send({ method: 'GET', path: '/health' }).then(
      ({ body }) => tryParseJson(body, healthSchema),
      () => undefined,
    ),
  );
  const total = (key: 'refused' | 'queued'): number => counts.reduce((sum, one) => sum + (one?.queries[key] ?? 0), 0);
  const near = counts.find((one) => one && one.seriesLimited >= NEAR_SHARE * one.seriesMax);
  const series = near && { used: near.seriesLimited, max: near.seriesMax };
  const requestsRefused = counts.reduce((sum, one) => sum + (one?.requestsRefused ?? 0), 0);
  return { refused: total('refused'), queued: total('queued'), requestsRefused, series };
}

/** The number of requests that the console has refused since it started, for exceeding a quota; 0 if it is unreachable. */
export async function consoleRefusals(url: string): Promise<number> {
  try {
    const response = await fetch(new URL('/health', url), { signal: AbortSignal.timeout(TIMEOUT_MS) });
    return refusedSchema.parse(await response.json()).requestsRefused;
  } catch {
    return 0;
  }
}
