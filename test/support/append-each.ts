import type { DurableLog, RecordRun } from '../../core/base/wal/index.ts';

/** `appendRuns` for a fake log. */
export async function appendEach(log: Pick<DurableLog, 'append'>, runs: readonly RecordRun[]): Promise<number> {
  const records = runs.flatMap(({ bytes, offsets }) =>
    Array.from(offsets.subarray(1), (end, index) => bytes.subarray(offsets[index], end)),
  );
  const [first] = await Promise.all(records.map((record) => log.append(record)));
  return first as number;
}
