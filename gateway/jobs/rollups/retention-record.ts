import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { retentionInJobRecord } from '../../../migrations/store.ts';
import { type Coordinator, fencedTransaction } from '../../cluster/coordination/index.ts';
import { type JobContext, jobKey } from '../scheduler/index.ts';

/*
 * KV key of the durations, in whole seconds, that Lattice has set on the readings' retention policy. The TSDB does not record
 * whether Lattice or a user set a duration. There are several while a change has not reached every TSDB.
 */
const KEY = 'lattice/retention';
const recordSchema = z.object({ durationsS: z.array(z.number()) });

type Group = Pick<Coordinator, 'get' | 'range' | 'transaction'>;

export const secondsOf = (keepMs: number): number => Math.round(keepMs / 1_000);

/**
 * Records the configured retention in the KV store before any TSDB gets it, and resolves with all recorded durations, in seconds.
 * Rejects with FENCED.
 */
export async function claimDuration(group: Group, keepMs: number | undefined, context: JobContext): Promise<number[]> {
  const textAt = async (key: string): Promise<string> =>
    (await group.get(key, { signal: context.signal }))?.value ?? '';
  const known = tryParseJson(await textAt(KEY), recordSchema)?.durationsS;
  const before = known ?? retentionInJobRecord(await textAt(jobKey('retention')));
  const all = [...new Set([...before, ...(keepMs === undefined ? [] : [secondsOf(keepMs)])])];
  if (all.length !== (known?.length ?? 0)) await saveDurations(group, all, context);
  return all;
}

export async function saveDurations(group: Group, durationsS: number[], { fence, signal }: JobContext): Promise<void> {
  await fencedTransaction(group, fence, [{ op: 'put', key: KEY, value: JSON.stringify({ durationsS }) }], { signal });
}
