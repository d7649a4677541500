import { on } from 'node:events';
import { Worker } from 'node:worker_threads';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import { aborted } from '../../../core/base/time/index.ts';
import type { Output } from '../../../core/clients/gateway-client/index.ts';
import type { KnownEdits } from '../../../core/imports/edited.ts';
import type { Select } from '../../../core/imports/stored-times.ts';
import type { IMPORT, ImportResult } from '../../../core/operations/adding.ts';

const resourceLimits = { maxOldGenerationSizeMb: 256 };

export type Upload = Output<typeof IMPORT.file, 'body'> & { known: KnownEdits; timeZone: string };

/** Reads the file in a thread, so that readings and alerts do not wait for it. `write` resolves with the reason for rejected lines. */
export async function importUpload(
  upload: Upload,
  write: (lines: string) => Promise<string | undefined>,
  signal: AbortSignal,
  select?: Select,
): Promise<ImportResult> {
  signal.throwIfAborted();
  const worker = new Worker(new URL('upload-thread.ts', import.meta.url), { workerData: upload, resourceLimits });
  const [messages, ended, refusals] = [on(worker, 'message', { signal }), aborted(signal), [] as string[]];
  try {
    for (;;) {
      const message: string | { query: string } | ImportResult = (await messages.next()).value?.[0];
      if (typeof message !== 'string' && 'query' in message) {
        worker.postMessage(await Promise.race([select?.(message.query), ended]));
        continue;
      }
      if (typeof message !== 'string')
        return refusals[0] ? { ...message, isPartial: true, notes: [...refusals, ...message.notes] } : message;
      const refusal = upload.dryRun || !message ? undefined : await Promise.race([write(message), ended]);
      if (refusal !== undefined) refusals.push(`Some readings were rejected: ${refusal}`);
      worker.postMessage('next');
    }
  } catch (error) {
    if (!signal.aborted && errnoOf(error) !== 'ERR_WORKER_OUT_OF_MEMORY') throw error;
    throw new LatticeError('USAGE', 'The file was not read to its end. Split it; importing rows again is safe.');
  } finally {
    await worker.terminate();
  }
}
