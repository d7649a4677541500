import { printWarning } from '../../../core/data-files/index.ts';
import { codeOf } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { loadEndpoints } from '../../../core/local-mesh/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { outputOf, policyDurationMs, quoteIdentifier, type Series } from '../../../core/store-client/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import type { StoreRemote } from './remote.ts';

const ATTEMPTS = 10;
const RETRY_MS = 1_000;
const DAY_MS = 86_400_000;

/**
 * After a write that bypassed the gateways, starts to update the stored consumption, and the rollups of InfluxDB, which does not
 * track changes. A failure is at most a warning.
 */
export async function startRecomputing(dataDir: string): Promise<void> {
  const endpoints = loadEndpoints(dataDir);
  if (!outputOf(endpoints.store).isEmbedded && !(await startJob(endpoints, 'rollups', ATTEMPTS)))
    printWarning('the rollups do not include these points yet; run `lattice jobs run rollups`');
  // Its scheduled runs find the new points too, only later.
  await startJob(endpoints, 'consumption', 2);
}

/** Resolves with whether the job has started or is turned off. */
async function startJob(endpoints: ReturnType<typeof loadEndpoints>, name: string, attempts: number): Promise<boolean> {
  for (let attempt = 1; attempt <= attempts; attempt++) {
    // Asks every gateway, since only the leader accepts the job.
    const codes = await Promise.all(
      endpoints.gateways.map((at) =>
        callGateways(endpoints, GATEWAY.runJob, { at, params: { name } }).then(() => undefined, codeOf),
      ),
    );
    if (codes.includes(undefined) || codes.includes('JOB_UNKNOWN')) return true;
    if (!codes.includes('JOB_RUNNING')) break;
    await delay(systemClock, RETRY_MS);
  }
  return false;
}

/** A note on imported readings that are older than the embedded store's retention; undefined if retention is unlimited. */
export async function retentionNote(store: StoreRemote, database: string): Promise<string | undefined> {
  const q = `SHOW RETENTION POLICIES ON ${quoteIdentifier(database)}`;
  const { results } = (await store.ask('GET', '/query', { q })) as { results?: { series?: Series[] }[] };
  const { columns = [], values = [] } = results?.[0]?.series?.[0] ?? {};
  const duration = values.find((row) => row[columns.indexOf('default')] === true)?.[columns.indexOf('duration')];
  const days = policyDurationMs(String(duration ?? '0s')) / DAY_MS;
  if (!Number.isFinite(days) || !values.some(([name]) => name === '1m')) return undefined;
  return `Readings older than ${days} days are kept only as rollups. A rollup that already counts as many readings stays as it is.`;
}
