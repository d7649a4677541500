import { ChunkCache, ChunkFile, ChunkFileWriter } from '../chunks/index.ts';
import { ERA_NS } from '../era.ts';
import { fileSources, readRuns } from '../read/index.ts';
import { type CompactJob, chunkPath, type JobResult } from './jobs.ts';

const CACHE_BYTES = 16 * 1024 * 1024;

export function compact(job: CompactJob): JobResult {
  const { places, inputs } = job;
  const files = inputs.map(({ id, generation }) => ({ generation, file: new ChunkFile(id, chunkPath(places, id)) }));
  const rows = files.reduce((sum, { file }) => sum + file.rows, 0);
  const writer = new ChunkFileWriter(chunkPath(places, job.id), rows);
  try {
    for (const measurement of job.measurements) writeMeasurement(writer, job, measurement, files);
    const faulty = files.flatMap(({ file }) => (wouldLose(file, job) ? [file.id] : []));
    const isEmpty = writer.rows === 0 || faulty.length > 0;
    if (isEmpty) writer.abandon();
    else writer.finish();
    return {
      files: isEmpty ? [] : [{ id: job.id, rows: writer.rows }],
      chunks: files.reduce((sum, { file }) => sum + file.entries.count, 0),
      damaged: files.reduce((sum, { file }) => sum + file.damaged.size, 0),
      faulty,
      bytes: writer.bytes,
    };
  } catch (error) {
    writer.abandon();
    throw error;
  } finally {
    for (const { file } of files) file.close();
  }
}

function wouldLose(file: ChunkFile, { expendable }: CompactJob): boolean {
  if (expendable === undefined) return file.isDamaged;
  const entries = new Set(expendable.entries);
  return file.isComplete !== expendable.isComplete || [...file.damaged].some((at) => !entries.has(at));
}

/** Writes one era (eight-week time partition) at a time, so that each era's chunks are filled before the next starts. */
function writeMeasurement(
  writer: ChunkFileWriter,
  { oldest }: CompactJob,
  { id, fields, series, deletions }: CompactJob['measurements'][number],
  files: readonly { file: ChunkFile; generation: number }[],
): void {
  const cache = new ChunkCache(CACHE_BYTES);
  const eras = new Set(files.flatMap(({ file }) => file.groups(id).map((group) => group.era)));
  for (const era of [...eras].sort((a, b) => a - b)) {
    const start = { era, offsetNs: 0 };
    if (oldest !== undefined && oldest.era > era) continue;
    const from = oldest !== undefined && oldest.era === era ? oldest : start;
    const range = { from, to: { era, offsetNs: ERA_NS - 1 }, isDescending: false };
    writer.begin(id, era, fields);
    for (const one of series) {
      const sources = files.flatMap(({ file, generation }) => fileSources(file, generation, id, one, cache, deletions));
      for (const run of readRuns(sources, range)) writer.add(one, run);
    }
  }
}
