import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import type { CallOptions, Coordinator, KeyValue } from '../../cluster/coordination/index.ts';

const JOBS_PREFIX = 'lattice/jobs/';

export const jobKey = (name: string): string => `${JOBS_PREFIX}${name}`;

const startSchema = z.object({
  /** When the run started, on the wall clock of the gateway that ran it. */
  startedAtMs: z.number(),
  gateway: z.string(),
  fencingToken: z.number(),
});

/** A job's replicated state, which survives leader changes. */
export const jobRecordSchema = z.object({
  schedule: z.string(),
  /** The wall time at which the job is next due. A new leader runs it immediately if this is in the past. */
  nextDueMs: z.number(),
  /** The run in progress. A crashed leader's entry remains until the next run. */
  running: startSchema.optional(),
  last: startSchema
    .extend({ durationMs: z.number(), outcome: z.enum(['succeeded', 'failed']), detail: z.string().optional() })
    .optional(),
  /** Consecutive failures up to the last run. */
  failures: z.number().optional(),
});
export type JobRecord = z.infer<typeof jobRecordSchema>;

/** Undefined if the record is missing or this version cannot read it. */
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
