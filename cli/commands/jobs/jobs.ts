import { resolve } from 'node:path';
import { io } from '../../../core/command/io.ts';
import { duration, table } from '../../../core/command/output.ts';
import { codeOf, EXIT, LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { type Endpoints, loadEndpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import type { JobsView } from '../../../core/protocol/index.ts';
import { hasPolicies } from '../../../core/store-client/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { engineAdvice, externalStoreError } from '../../clients/external-store.ts';
import { printJson } from '../../clients/site.ts';

interface Options {
  data: string;
  json: boolean;
}
interface RunOptions extends Options {
  name: string;
  timeoutS: number;
  wait?: boolean | undefined;
}
type JobView = JobsView['jobs'][number];
type Run = NonNullable<JobView['last']>;

const POLL_MS = 250;

export async function listJobs({ data, json }: Options): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const view = await readJobs(endpoints);
  if (json) printJson(view);
  else
    io().stdout.write(
      `${[jobsTable(view), ...engineJobs(endpoints).map((job) => `No ${job} job on ${storeTitle(endpoints.store)}. ${engineAdvice(endpoints.store, job)}`)].join('\n')}\n`,
    );
  return view.jobs.some(({ last }) => last?.outcome === 'failed') ? EXIT.failed : EXIT.ok;
}

export async function runJob(options: RunOptions): Promise<number> {
  const [{ json, name }, last] = [options, await awaitJob(options)];
  if (json) printJson({ name, ...last });
  else io().stdout.write(`${name} ${last.outcome} after ${duration(last.durationMs)}: ${last.detail ?? 'done'}\n`);
  return last.outcome === 'succeeded' ? EXIT.ok : EXIT.failed;
}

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

export function jobsTable({ leader, jobs }: JobsView): string {
  const at = (ms: number | undefined): string => (ms === undefined ? '-' : new Date(ms).toISOString().slice(0, 19));
  const rows = jobs.map(({ name, schedule, nextDueMs, running, last }) => [
    ...[name, schedule, at(last?.startedAtMs), last?.gateway ?? '-'],
    last === undefined ? '-' : duration(last.durationMs),
    running === undefined ? (last?.outcome ?? '-') : 'running',
    ...[at(nextDueMs), leader ?? 'no leader', progressOf(running) ?? last?.detail ?? ''],
  ]);
  return table(
    ['JOB', 'SCHEDULE', 'LAST RUN (UTC)', 'GATEWAY', 'DURATION', 'RESULT', 'NEXT RUN (UTC)', 'LEADER', 'DETAIL'],
    rows,
  );
}

function engineJobs({ store }: Endpoints): ('rollups' | 'retention')[] {
  return hasPolicies(store) ? [] : ['rollups', 'retention'];
}

function readJobs(endpoints: Endpoints): Promise<JobsView> {
  return callGateways(endpoints, GATEWAY.jobs);
}

function progressOf(running: JobView['running']): string | undefined {
  const progress = running?.progress;
  return progress && `${progress.done} of ${progress.total} ${progress.what}`;
}
