import { tryParseJson } from '../../../core/bytes/index.ts';
import { type JobRecord, jobRecordSchema } from '../../../core/protocol/index.ts';
import type { CallOptions, Coordinator, KeyValue } from '../../cluster/coordination/index.ts';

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
