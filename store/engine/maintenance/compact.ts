import { ChunkCache, ChunkFile, ChunkFileWriter } from '../chunks/index.ts';
import { ERA_NS, eraOfMonth, monthStartNs, offsetIn, toEraTime } from '../era.ts';
import { fileSources, readRuns } from '../read/index.ts';
import { type CompactJob, chunkPath, type JobResult } from './jobs.ts';

const CACHE_BYTES = 16 * 1024 * 1024;

export function compact(job: CompactJob): JobResult {
  const { places, inputs } = job;
  const files = inputs.map(({ id, generation }) => ({ generation, file: new ChunkFile(id, chunkPath(places, id)) }));
  const writers: ChunkFileWriter[] = [];
  try {
    if (job.firstChunk) files[0]?.file.groupFrom(job.firstChunk);
    const rows = files.reduce((sum, { file }) => sum + file.rows, 0);
    const written = job.outputs.flatMap(({ id, months }) => {
      const writer = new ChunkFileWriter(chunkPath(places, id), rows);
      writers.push(writer);
      for (const measurement of job.measurements) writeMeasurement(writer, { ...job, months }, measurement, files);
      if (writer.rows === 0) writer.abandon();
      else writer.finish();
      return writer.rows === 0 ? [] : { id, rows: writer.rows };
    });
    const faulty = files.flatMap(({ file }) => (wouldLose(file, job) ? [file.id] : []));
    if (faulty.length > 0) for (const writer of writers) writer.abandon();
    return {
      files: faulty.length > 0 ? [] : written,
      chunks: files.reduce((sum, { file }) => sum + file.entries.count, 0),
      damaged: files.reduce((sum, { file }) => sum + file.damaged.size, 0),
      faulty,
      bytes: writers.reduce((sum, { bytes }) => sum + bytes, 0),
    };
  } catch (error) {
    for (const writer of writers) writer.abandon();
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
  { oldest, months }: CompactJob & { months?: readonly number[] | undefined },
  { id, fields, series, deletions }: CompactJob['measurements'][number],
  files: readonly { file: ChunkFile; generation: number }[],
): void {
  const cache = new ChunkCache(CACHE_BYTES);
  // Cache only chunks with several series. The others are read once, and keeping them would only add garbage collection work.
  const read: ChunkCache['read'] = (file, at) =>
    file.entries.firstSeries(at) === file.entries.lastSeries(at) ? file.read(at) : cache.read(file, at);
  const eras = new Set(files.flatMap(({ file }) => file.groups(id).map((group) => group.era)));
  const wanted = months && Map.groupBy(months, eraOfMonth);
  for (const era of [...eras].sort((a, b) => a - b)) {
    const own = wanted?.get(era);
    if ((wanted && !own) || (oldest && oldest.era > era)) continue;
    const start = own ? toEraTime(monthStartNs(Math.min(...own))) : { era, offsetNs: 0 };
    const to = own ? toEraTime(monthStartNs(Math.max(...own) + 1) - 1n) : { era, offsetNs: ERA_NS - 1 };
    const range = { from: oldest && offsetIn(era, oldest) > start.offsetNs ? oldest : start, to, isDescending: false };
    writer.begin(id, era, fields);
    for (const one of series) {
      const sources = files.flatMap((file) =>
        fileSources(file, { measurement: id, series: one, era }, { read }, deletions),
      );
      for (const run of readRuns(sources, range)) writer.add(one, run);
      cache.dropIdle();
    }
  }
}
