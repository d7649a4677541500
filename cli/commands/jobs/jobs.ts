import { resolve } from 'node:path';
import { duration, table } from '../../../core/command/output.ts';
import { EXIT, LatticeError } from '../../../core/errors/index.ts';
import { type Endpoints, loadEndpoints, storeTitle } from '../../../core/local-mesh/index.ts';
import { hasPolicies } from '../../../core/store-client/index.ts';
import { delay, systemClock } from '../../../core/time/index.ts';
import { type JobsView, jobsViewSchema } from '../../../gateway/jobs/scheduler/index.ts';
import { askGateways } from '../../clients/ask-gateways.ts';
import { engineAdvice, leftToEngine } from '../../clients/external-store.ts';
import { printJson } from '../../clients/site.ts';

interface Options {
  data: string;
  json: boolean;
}
type Run = NonNullable<JobsView['jobs'][number]['last']>;

const POLL_MS = 250;

/** Prints when each job ran and will run. Throws UNREACHABLE. */
export async function listJobs({ data, json }: Options): Promise<number> {
  const endpoints = loadEndpoints(resolve(data));
  const view = await readJobs(endpoints);
  if (json) printJson(view);
  else
    process.stdout.write(
      `${[jobsTable(view), ...engineJobs(endpoints).map((job) => `No ${job} job on ${storeTitle(endpoints.store)}. ${engineAdvice(endpoints.store, job)}`)].join('\n')}\n`,
    );
  return view.jobs.some(({ last }) => last?.outcome === 'failed') ? EXIT.failed : EXIT.ok;
}

/** Has the leader run a job, and tells how it went. Throws UNREACHABLE, COORDINATION_UNAVAILABLE, and what the leader says. */
export async function runJob({ data, json, name, timeoutS }: Options & { name: string; timeoutS: number }) {
  const endpoints = loadEndpoints(resolve(data));
  const engineJob = engineJobs(endpoints).find((job) => job === name);
  if (engineJob !== undefined) throw leftToEngine(endpoints.store, engineJob);
  const { leader } = await readJobs(endpoints);
  const gateways = endpoints.gateways.filter(({ id }) => id === leader);
  if (gateways.length === 0) throw new LatticeError('COORDINATION_UNAVAILABLE', 'The gateways have no leader.');
  const path = `/jobs/${encodeURIComponent(name)}/run`;
  const { startedAtMs } = (await askGateways({ ...endpoints, gateways }, path, {})) as { startedAtMs: number };
  const last = await endOf(endpoints, { name, startedAtMs, leader, timeoutMs: timeoutS * 1_000 });
  if (json) printJson({ name, ...last });
  else process.stdout.write(`${name} ${last.outcome} after ${duration(last.durationMs)}: ${last.detail ?? 'done'}\n`);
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

/** The jobs that the site's external store has no use for. */
function engineJobs({ store }: Endpoints): ('rollups' | 'retention')[] {
  return hasPolicies({ driver: store.driver ?? 'embedded', bucket: store.bucket }) ? [] : ['rollups', 'retention'];
}

async function readJobs(endpoints: Endpoints): Promise<JobsView> {
  const { data } = jobsViewSchema.safeParse(await askGateways(endpoints, '/jobs'));
  if (data === undefined) throw new LatticeError('UNREACHABLE', 'The gateways sent an invalid response.');
  return data;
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
