import { resolve } from 'node:path';
import { io } from '../../../core/base/command/io.ts';
import { duration, table } from '../../../core/base/command/output.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import type { JobsView } from '../../../core/protocol/index.ts';
import { loadEndpoints, storeTitle } from '../../../core/site/local-mesh/index.ts';
import { engineAdvice } from '../../clients/external-store.ts';
import { awaitJob, engineJobs, progressOf, type RunOptions, readJobs } from '../../clients/jobs.ts';
import { type MeshOptions, printJson } from '../../clients/site.ts';

export async function listJobs({ data, json }: MeshOptions): Promise<number> {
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
