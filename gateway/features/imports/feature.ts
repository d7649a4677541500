import { LatticeError } from '../../../core/base/errors/index.ts';
import { keepBytesFor } from '../../../core/base/files/index.ts';
import { aborted } from '../../../core/base/time/index.ts';
import { outputOf } from '../../../core/clients/store-client/index.ts';
import { IMPORT } from '../../../core/operations/adding.ts';
import { auditedRequest, router } from '../../api/index.ts';
import { defineFeature, importedAmong, type Needs, type Running } from '../../wiring/index.ts';
import { fullEdits, recentEdits } from '../edits/routes.ts';
import type { Upload } from './upload.ts';

const IMPORT_MS_MAX = 240_000;

const NEEDS = ['admin', 'authenticator', 'decoding', 'devices', 'features', 'fleet'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Files of history that an operator uploads, one at a time. The code for that is loaded on first use. */
export const dataImport = defineFeature({ name: 'import', needs: NEEDS, start });

function start(parts: Given): Running {
  const { config, admin, clock, decoding, devices, features, fleet } = parts;
  const { site, store, buffer } = config;
  let running: AbortController | undefined;
  const run = async (upload: Upload, signal: AbortSignal) => {
    const { assertImportFits, remotesOf, retentionNote, StoreRemote } = await import(
      '../../../core/clients/store-client/remote.ts'
    );
    const { importUpload } = await import('./upload.ts');
    const remote = new StoreRemote(store.url, store.database, store);
    const write = async (lines: string) => {
      await assertImportFits(remotesOf(store), lines, keepBytesFor(buffer.freeBytesMin));
      return remote.write(lines, { db: store.database });
    };
    const result = await importUpload(upload, write, signal, remote.select);
    if (!upload.dryRun) await features.emit({ kind: 'import' });
    const note = await Promise.race([retentionNote(remote, store.database), aborted(signal)]).catch(() => {});
    return { ...result, notes: result.notes.concat(note ?? []) };
  };
  return {
    routes: (app) =>
      router(app)(IMPORT.file, async ({ body }, request) => {
        // Refuses uploads to an external database, since a remote operator must not write to it with the gateway's credentials.
        if (!outputOf(store).isEmbedded)
          throw new LatticeError('USAGE', 'This site has an external database. Import on the command line of a node.');
        const { parseEditLog } = await import('../../../core/imports/edited.ts');
        const names = [...devices.everyName(), ...(await importedAmong(parts))];
        if (running) throw new LatticeError('QUOTA_EXCEEDED', 'Another file is being read. Try again in a moment.');
        const log = parseEditLog(fullEdits(fleet.edits, devices.has));
        const known = { ...recentEdits(fleet.edits, fleet.names), site, log, devices: names };
        running = new AbortController();
        const timer = clock.setTimer(IMPORT_MS_MAX, () => running?.abort());
        const work = run.bind(undefined, { ...body, known, timeZone: decoding.timeZone }, running.signal);
        return (body.dryRun ? work() : auditedRequest(admin, request, { site, file: body.name }, work)).finally(() => {
          timer.cancel();
          running = undefined;
        });
      }),
    stop: () => running?.abort(),
  };
}
