import { type MessagePort, parentPort } from 'node:worker_threads';
import { errnoOf, messageOf } from '../../../core/base/errors/index.ts';
import { collectDroppedTables } from '../head/index.ts';
import type { Job, JobResult, SealJob } from './jobs.ts';
import { perform } from './perform.ts';

/** Errors lose their properties between threads, so failures are sent as plain data. */
export type Answer = { result: JobResult } | { failure: { errno: string | undefined; message: string } };

export function runThread(parent: MessagePort): void {
  const answer = (message: Answer): void => parent.postMessage(message);
  parent.on('message', (job: Job) => {
    // Schedules a GC for the flushed tables. A flush is synchronous, so it ends before the collection starts.
    if (job.type === 'seal') collectDroppedTables(bytesOf(job));
    perform(job).then(
      (result) => answer({ result }),
      (error: unknown) => answer({ failure: { errno: errnoOf(error), message: messageOf(error) } }),
    );
  });
}

function bytesOf({ files }: SealJob): number {
  const tables = files.flatMap(({ measurements }) => measurements).flatMap((measurement) => measurement.tables);
  return tables.reduce((sum, { rows, columns }) => sum + 8 * rows * (1 + columns.length), 0);
}

if (parentPort) runThread(parentPort);
