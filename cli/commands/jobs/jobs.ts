import { resolve } from 'node:path';
import { io } from '../../../core/command/io.ts';
import { duration, table } from '../../../core/command/output.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { type Endpoints, loadEndpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { GATEWAY } from '../../../core/operations/gateway.ts';
import { hasPolicies } from '../../../core/store-client/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { type JobsView, jobsViewSchema } from '../../../gateway/jobs/scheduler/index.ts';
import { engineAdvice, externalStoreError } from '../../clients/external-store.ts';
import { printJson } from '../../clients/site.ts';

interface Options {
  data: string;
  json: boolean;
}
type Run = NonNullable<JobsView['jobs'][number]['last']>;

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

/** Throws UNREACHABLE, COORDINATION_UNAVAILABLE and the leader's errors. */
export async function runJob({ data, json, name, timeoutS }: Options & { name: string; timeoutS: number }) {
  const endpoints = loadEndpoints(resolve(data));
  const engineJob = engineJobs(endpoints).find((job) => job === name);
  if (engineJob !== undefined) throw externalStoreError(endpoints.store, engineJob);
  const { leader } = await readJobs(endpoints);
  const at = endpoints.gateways.find(({ id }) => id === leader);
  if (at === undefined) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The gateways have no leader.');
  const { startedAtMs } = await callGateways(endpoints, GATEWAY.runJob, { at, params: { name } });
  const last = await endOf(endpoints, { name, startedAtMs, leader, timeoutMs: timeoutS * 1_000 });
  if (json) printJson({ name, ...last });
  else io().stdout.write(`${name} ${last.outcome} after ${duration(last.durationMs)}: ${last.detail ?? 'done'}\n`);
  return last.outcome === 'succeeded' ? EXIT.ok : EXIT.failed;
}

export function jobsTable({ leader, jobs }: JobsView): string {
  const at = (ms: number | undefined): string => (ms === undefined ? '-' : new Date(ms).toISOString().slice(0, 19));
  const rows = jobs.map(({ name, schedule, nextDueMs, running, last }) => [
    ...[name, schedule, at(last?.startedAtMs), last?.gateway ?? '-'],
    last === undefined ? '-' : duration(last.durationMs),
    running === undefined ? (last?.outcome ?? '-') : 'running',
    ...[at(nextDueMs), leader ?? 'no leader', last?.detail ?? ''],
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
  return callGateways(endpoints, { ...GATEWAY.jobs, response: jobsViewSchema });
}

interface Begun {
  name: string;
  startedAtMs: number;
  leader: string | undefined;
  timeoutMs: number;
}

async function endOf(endpoints: Endpoints, { name, startedAtMs, leader, timeoutMs }: Begun): Promise<Run> {
  const endMs = systemClock.monotonicMs() + timeoutMs;
  while (systemClock.monotonicMs() < endMs) {
    const view = await readJobs(endpoints);
    const last = view.jobs.find((job) => job.name === name)?.last;
    if (last !== undefined && last.startedAtMs >= startedAtMs) return last;
    if (view.leader !== leader) {
      throw new LatticeError('JOBS_ELSEWHERE', `The run was aborted because ${leader} lost leadership.`);
    }
    await delay(systemClock, POLL_MS);
  }
  throw new LatticeError('COORDINATION_TIMEOUT', `${name} is still running; check \`lattice jobs\`.`);
}
