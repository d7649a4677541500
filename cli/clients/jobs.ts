import { resolve } from 'node:path';
import { io } from '../../core/base/command/io.ts';
import { codeOf, LatticeError } from '../../core/base/errors/index.ts';
import { delay, systemClock } from '../../core/base/time/index.ts';
import { callGateways } from '../../core/clients/gateway-client/index.ts';
import { hasPolicies } from '../../core/clients/store-client/index.ts';
import { GATEWAY } from '../../core/operations/gateway.ts';
import type { JobsView } from '../../core/protocol/index.ts';
import { type Endpoints, loadEndpoints } from '../../core/site/local-mesh/index.ts';
import { externalStoreError } from './external-store.ts';

import type { MeshOptions } from './site.ts';

export interface RunOptions extends MeshOptions {
  name: string;
  timeoutS: number;
  wait?: boolean | undefined;
}
type JobView = JobsView['jobs'][number];
type Run = NonNullable<JobView['last']>;

const POLL_MS = 250;

/** Runs a job to its end. Throws UNREACHABLE, COORDINATION_UNAVAILABLE and the leader's errors. */
export async function awaitJob({ data, json, name, timeoutS, wait }: RunOptions): Promise<Run> {
  const endpoints = loadEndpoints(resolve(data));
  const engineJob = engineJobs(endpoints).find((job) => job === name);
  if (engineJob !== undefined) throw externalStoreError(endpoints.store, engineJob);
  const { leader } = await readJobs(endpoints);
  const at = endpoints.gateways.find(({ id }) => id === leader);
  if (at === undefined) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The gateways have no leader.');
  const endMs = systemClock.monotonicMs() + timeoutS * 1_000;
  const start = () =>
    callGateways(endpoints, GATEWAY.runJob, { at, params: { name } }).catch((error) =>
      wait && codeOf(error) === 'JOB_RUNNING' ? undefined : Promise.reject(error),
    );
  // If the job is already running, that run may miss the latest changes. With `wait`, the loop below starts a new run once it ends.
  let begun = await start();
  let last: Run | undefined;
  let shown: string | undefined;
  while (systemClock.monotonicMs() < endMs) {
    const view = await readJobs(endpoints);
    const job = view.jobs.find((one) => one.name === name);
    if (begun && job?.last && job.last.startedAtMs >= begun.startedAtMs) last = job.last;
    if (last !== undefined) break;
    if (view.leader !== leader)
      throw new LatticeError('JOBS_ELSEWHERE', `The run was aborted because ${leader} lost leadership.`);
    const progress = progressOf(job?.running);
    if (progress && progress !== shown && !json) io().stderr.write(`${name}: ${progress}\n`);
    shown = progress;
    await delay(systemClock, POLL_MS);
    if (job?.running === undefined) begun ??= await start();
  }
  if (last === undefined)
    throw new LatticeError('COORDINATION_TIMEOUT', `${name} is still running; check \`lattice jobs\`.`);
  return last;
}

export function engineJobs({ store }: Endpoints): ('rollups' | 'retention')[] {
  return hasPolicies(store) ? [] : ['rollups', 'retention'];
}

export function readJobs(endpoints: Endpoints): Promise<JobsView> {
  return callGateways(endpoints, GATEWAY.jobs);
}

export function progressOf(running: JobView['running']): string | undefined {
  const progress = running?.progress;
  return progress && `${progress.done} of ${progress.total} ${progress.what}`;
}
