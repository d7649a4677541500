import { parentPort } from 'node:worker_threads';
import { errnoOf, messageOf } from '../../../core/errors/index.ts';
import type { Job, JobResult } from './jobs.ts';
import { perform } from './perform.ts';

/** Errors lose what they carry on their way between threads, so they go as what matters of them. */
export type Answer = { result: JobResult } | { failure: { errno: string | undefined; message: string } };

/** Does the jobs that the engine sends, one after the other. */
parentPort?.on('message', (job: Job) => {
  perform(job).then(
    (result) => answer({ result }),
    (error: unknown) => answer({ failure: { errno: errnoOf(error), message: messageOf(error) } }),
  );
});

function answer(message: Answer): void {
  parentPort?.postMessage(message);
}
