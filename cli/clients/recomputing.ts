import { codeOf } from '../../core/base/errors/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { outputOf } from '../../core/clients/store-client/index.ts';
import { printWarning } from '../../core/inputs/data-files/index.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import { HUB_HISTORY } from '../../core/operations/hub-history.ts';
import { loadEndpoints } from '../../core/site/local-mesh/index.ts';

const ATTEMPTS = 10;
const RETRY_MS = 1_000;

/**
 * After a write that bypassed the gateways, starts to update the stored consumption, a hub's copy, and the rollups of InfluxDB,
 * which does not track changes. A failure is at most a warning.
 */
export async function startRecomputing(dataDir: string): Promise<void> {
  const endpoints = loadEndpoints(dataDir);
  if (!outputOf(endpoints.store).isEmbedded && !(await startJob(endpoints, 'rollups', ATTEMPTS)))
    printWarning('the rollups do not include these points yet; run `lattice jobs run rollups`');
  // Ask the gateways to send the new points to this site's hub, if it has one, and to recompute consumption totals. Failures are ignored,
  // since both tasks also run on a schedule.
  await callGateways(endpoints, HUB_HISTORY.check).catch(() => {});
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
