import { setMaxListeners } from 'node:events';
import { build } from 'hdr-histogram-js';
import { messageOf } from '../../core/base/errors/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import { type Clock, delay } from '../../core/base/time/index.ts';
import { HubClient } from '../../core/hub/client.ts';
import type { Credential } from '../../core/hub/token.ts';
import { withClaims } from './claims.ts';
import { SimSite, type SiteShape } from './sim-site.ts';

/** After its last reading, a site asks up to `tries` times, `pauseMs` apart, whether the hub has synced its readings to disk. */
const DRAIN = { tries: 4, pauseMs: 18_000 };

export interface SitesSummary {
  sites: number;
  readings: number;
  stored: number;
  rejected: number;
  /** The number of readings that the hub had reported as neither stored nor rejected by the end of the run. */
  unconfirmed: number;
  failedRequests: number;
  lastError: string | undefined;
  latencyMs: { p50: number; p99: number; max: number };
}

/**
 * Simulates a site for each credential until `durationMs` has passed or `signal` aborts. Each site sends once per `intervalMs`, and the
 * sites' start times are staggered evenly across that interval.
 */
export async function runSites(
  credentials: readonly Credential[],
  shape: SiteShape & { durationMs: number },
  { clock, random, signal }: { clock: Clock; random: Random; signal: AbortSignal },
): Promise<SitesSummary> {
  const [startMs, startWallMs, latency] = [clock.monotonicMs(), clock.wallMs(), build()];
  const errors = { failedRequests: 0, lastError: undefined as string | undefined };
  const fail = (error: unknown): void => {
    errors.failedRequests++;
    errors.lastError = messageOf(error);
  };
  setMaxListeners(0, signal);
  const run = async (credential: Credential, at: number): Promise<SimSite['counts']> => {
    const client = new HubClient(credential, { node: 'sim', clock });
    const site = new SimSite(withClaims(client, credential.id, shape.intervalMs), shape, random.fork(`site-${at}`));
    for (
      let dueMs = (at * shape.intervalMs) / credentials.length;
      dueMs < shape.durationMs;
      dueMs += shape.intervalMs
    ) {
      const lateMs = (): number => clock.monotonicMs() - startMs - dueMs;
      await delay(clock, Math.max(0, -lateMs()), signal);
      if (signal.aborted) break;
      site.sample(startWallMs + dueMs, dueMs);
      await site.send().then(() => latency.recordValue(Math.max(0, Math.round(lateMs()))), fail);
    }
    for (let tries = 0; site.hasUnconfirmed && tries < DRAIN.tries; tries++) {
      await delay(clock, DRAIN.pauseMs);
      await site.send().catch(fail);
    }
    client.close();
    return site.counts;
  };
  const counts = await Promise.all(credentials.map(run));
  const sum = (key: keyof SimSite['counts']): number => counts.reduce((total, each) => total + each[key], 0);
  const [readings, stored, rejected] = [sum('taken'), sum('stored'), sum('rejected')];
  const latencyMs = {
    p50: latency.getValueAtPercentile(50),
    p99: latency.getValueAtPercentile(99),
    max: latency.maxValue,
  };
  return {
    sites: credentials.length,
    readings,
    stored,
    rejected,
    unconfirmed: readings - stored - rejected,
    ...errors,
    latencyMs,
  };
}
