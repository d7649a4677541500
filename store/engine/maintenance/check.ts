import { ChunkFile } from '../chunks/index.ts';
import { type CheckJob, chunkPath, type JobResult } from './jobs.ts';

export function check(job: CheckJob): JobResult {
  const faulty: number[] = [];
  const result: JobResult = { files: [], chunks: 0, damaged: 0, faulty, bytes: 0 };
  for (const id of job.files) {
    const file = new ChunkFile(id, chunkPath(job.places, id));
    try {
      let rows = 0;
      for (let at = 0; at < file.entries.count; at++) {
        const chunk = file.read(at);
        if (chunk === undefined) continue;
        for (const place of chunk.places) chunk.column(place);
        rows += chunk.rows;
      }
      result.files.push({ id, rows });
      result.chunks += file.entries.count;
      if (file.needsRewrite) faulty.push(id);
      result.bytes += file.bytes;
    } finally {
      file.close();
    }
  }
  return result;
}
