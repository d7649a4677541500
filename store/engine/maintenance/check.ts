import { ChunkFile, type FieldIndex, indexFields, writeFieldIndex } from '../chunks/index.ts';
import { type CheckJob, chunkPath, type JobResult } from './jobs.ts';

/** Decodes every chunk of the files, and writes their missing field indexes. */
export function check(job: CheckJob): JobResult {
  const faulty: number[] = [];
  const result: JobResult = { files: [], chunks: 0, damaged: 0, faulty, bytes: 0 };
  for (const id of job.files) {
    const file = new ChunkFile(id, chunkPath(job.places, id));
    try {
      let rows = 0;
      const fields: FieldIndex = {};
      for (let at = 0; at < file.entries.count; at++) {
        const chunk = file.read(at);
        if (chunk === undefined) continue;
        indexFields(fields, file.entries.measurement(at), chunk);
        rows += chunk.rows;
      }
      result.files.push({ id, rows });
      result.chunks += file.entries.count;
      if (file.needsRewrite) faulty.push(id);
      else writeFieldIndex(file, fields);
      result.bytes += file.bytes;
    } finally {
      file.close();
    }
  }
  return result;
}
