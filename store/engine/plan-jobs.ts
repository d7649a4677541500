import type { PolicyRecord } from './catalogue/index.ts';
import { type EraTime, toEraTime } from './era.ts';
import type { CompactJob, SealJob } from './maintenance/index.ts';
import type { Batch, StoredFile } from './points.ts';

export function filesOf(
  batch: Batch,
  { newId, nowNs }: { newId: () => number; nowNs: (policy: PolicyRecord) => bigint },
): SealJob['files'] {
  const byPolicy = Map.groupBy(batch.tables, ([measurement]) => measurement.policy);
  return [...byPolicy].map(([policy, tables]) => ({
    // The file id is allocated now, so that a later deletion gets a greater id, which shows that the file still has those points.
    id: newId(),
    policy: policy.id,
    generation: batch.generation,
    oldest: oldestOf(policy, nowNs(policy)),
    measurements: tables.map(([{ id, fields, deletions }, heads]) => ({
      id,
      fields: fields.size,
      deletions,
      tables: heads.map(({ era, rows, timesNs, previous, last, columns }) => ({
        era,
        rows,
        timesNs,
        previous,
        last,
        columns: Array.from(
          columns,
          (column) => column && { values: column.values, texts: column.texts, wide: column.wide },
        ),
      })),
    })),
  }));
}

/** Plans a job that rewrites a policy's files without their expired and deleted points. */
export function mergeOf(
  policy: PolicyRecord,
  inputs: readonly StoredFile[],
  nowNs: bigint,
): Omit<CompactJob, 'type' | 'places' | 'outputs'> {
  return {
    inputs: inputs.map(({ file, generation }) => ({ id: file.id, generation })),
    oldest: oldestOf(policy, nowNs),
    measurements: [...policy.measurements.values()].map((measurement) => ({
      id: measurement.id,
      fields: measurement.fields.size,
      series: Uint32Array.from([...measurement.seriesByKey.values()].map((series) => series.id)).sort(),
      deletions: measurement.deletions,
    })),
  };
}

function oldestOf({ durationNs }: PolicyRecord, nowNs: bigint): EraTime | undefined {
  return durationNs === 0n ? undefined : toEraTime(nowNs - durationNs);
}
