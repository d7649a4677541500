import { rmSync } from 'node:fs';
import { changeCatalogue } from '../catalogue/database-file.ts';
import { ChunkFileWriter } from '../chunks/index.ts';
import { ERA_NS, offsetIn } from '../era.ts';
import { headRun } from '../head/index.ts';
import { withoutDeleted } from '../read/index.ts';
import { between } from '../read/search.ts';
import { chunkPath, type JobResult, type SealJob } from './jobs.ts';

/** Flushes in-memory points to chunk files. All or nothing, so that retries after a full disk leave no partial files behind. */
export function seal(job: SealJob): JobResult {
  const result: JobResult = { files: [], chunks: 0, damaged: 0, bytes: 0 };
  const changes = [...job.changes];
  try {
    for (const file of job.files) {
      const { rows, bytes } = writeFile(job, file);
      if (rows === 0) continue;
      result.files.push({ id: file.id, rows });
      result.bytes += bytes;
      changes.push(['addFile', file.id, file.policy, file.generation]);
    }
    changeCatalogue(job.places.catalogue, changes);
  } catch (error) {
    for (const { id } of result.files) rmSync(chunkPath(job.places, id), { force: true });
    throw error;
  }
  return result;
}

function writeFile({ places }: SealJob, file: SealJob['files'][number]): { rows: number; bytes: number } {
  const rows = file.measurements.flatMap(({ tables }) => tables).reduce((sum, table) => sum + table.rows, 0);
  const writer = new ChunkFileWriter(chunkPath(places, file.id), rows);
  try {
    for (const { id, fields, deletions, tables } of file.measurements) {
      for (const table of tables.toSorted((a, b) => a.era - b.era)) {
        const oldestNs = file.oldest === undefined ? 0 : offsetIn(table.era, file.oldest);
        writer.begin(id, table.era, fields);
        for (let series = 0; series < table.last.length; series++) {
          const run = headRun(table, series);
          if (run === undefined) continue;
          for (const left of withoutDeleted(run, series, file.generation, deletions)) {
            writer.add(series, oldestNs <= 0 ? left : between(left, oldestNs, ERA_NS));
          }
        }
      }
    }
    if (writer.rows === 0) writer.abandon();
    else writer.finish();
    return { rows: writer.rows, bytes: writer.bytes };
  } catch (error) {
    writer.abandon();
    throw error;
  }
}
