import { tryParseJson } from '../../../core/base/bytes/index.ts';
import type { JobsView } from '../../../core/protocol/index.ts';
import { type JobRecord, jobRecordSchema } from '../../../core/protocol/index.ts';
import type { CallOptions, Coordinator, KeyValue } from '../../cluster/coordination/index.ts';
import type { Job } from './types.ts';

const JOBS_PREFIX = 'lattice/jobs/';

export const jobKey = (name: string): string => `${JOBS_PREFIX}${name}`;

/** Undefined if the record is missing or damaged. */
export function jobRecordIn(found: KeyValue | undefined): JobRecord | undefined {
  if (found === undefined) return undefined;
  return tryParseJson(found.value, jobRecordSchema);
}

export async function readJobRecords(
  coordinator: Pick<Coordinator, 'range'>,
  options?: CallOptions,
): Promise<Map<string, JobRecord>> {
  const { keyValues } = await coordinator.range({ prefix: JOBS_PREFIX }, options);
  const records = new Map<string, JobRecord>();
  for (const found of keyValues) {
    const record = jobRecordIn(found);
    if (record !== undefined) records.set(found.key.slice(JOBS_PREFIX.length), record);
  }
  return records;
}

/** Combines the configured jobs with their stored records. A job that no leader has scheduled yet has no due time. */
export function jobsView(
  jobs: readonly Pick<Job, 'name' | 'schedule'>[],
  records: ReadonlyMap<string, JobRecord>,
  leader: string | undefined,
): JobsView {
  const known = jobs.map(({ name, schedule }) => ({ schedule, ...records.get(name), name }));
  const byName = known.sort((a, b) => (a.name < b.name ? -1 : 1));
  return { ...(leader !== undefined && { leader }), jobs: byName };
}
