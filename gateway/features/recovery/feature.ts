import { randomUUID } from 'node:crypto';
import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import { equalSecrets } from '../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { encryptStream } from '../../../core/base/files/index.ts';
import { RECOVERY, type Work } from '../../../core/operations/recovery.ts';
import { adminAccess, confirmedRequest, router } from '../../api/index.ts';
import { readRecoveryKey, spawnCommand } from '../../jobs/backups/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { readingsRoutes } from './readings.ts';
import { RevocationWriter } from './revocations.ts';

const TICKET_MS = 3_600_000;

const NEEDS = ['admin', 'authenticator', 'cluster', 'decoding', 'deps', 'fleet', 'leaderTasks'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Downloads a backup, restores one on a new installation, brings back readings, and tells the backups of revocations. */
export const recovery = defineFeature({
  name: 'recovery',
  needs: NEEDS,
  start(site) {
    const backups = site.leaderTasks.backups;
    const revocations = backups && new RevocationWriter(site, backups);
    revocations?.start();
    return {
      routes(app) {
        serve(app, site);
        readingsRoutes(app, site);
      },
      status: () => ({ backups: backups?.advice }),
      findings: () => revocations?.findings ?? [],
      close: () => revocations?.stop(),
    };
  },
});

function refuse(reason: string): never {
  throw new LatticeError('REFUSED_FOR_SAFETY', reason);
}

function serve(app: FastifyInstance, { config, admin, clock, leaderTasks, deps }: Given): void {
  const route = router(app, adminAccess(config));
  const restorer = () => deps.restorer ?? refuse('This site can only be restored from the command line.');
  let allowed: { ticket: string; user: string; recoveryKey: string; untilMs: number } | undefined;
  let download: Work = {};
  let running: AbortController | undefined;

  route(RECOVERY.allowDownload, ({ body, user }, request) =>
    confirmedRequest(admin, request, body.password, async () => {
      const backups = leaderTasks.backups ?? refuse('A site with hand-written configurations has no backups.');
      const granted = { ticket: randomUUID(), recoveryKey: await backups.recoveryKey() };
      allowed = { ...granted, user, untilMs: clock.monotonicMs() + TICKET_MS };
      download.problem = undefined;
      return { ...granted, gateway: config.id, site: config.site };
    }),
  );
  route(RECOVERY.download, ({ query, user }, _request, reply) => {
    if (allowed?.user !== user || !equalSecrets(query.ticket, allowed.ticket) || clock.monotonicMs() > allowed.untilMs)
      refuse('This download has expired. Start it again.');
    // Only one download runs at a time. The later request wins, since a phone may repeat the request from its download manager.
    running?.abort();
    const [closed, work] = [new AbortController(), { progress: {} } as Work];
    [running, download] = [closed, work];
    reply.raw.once('close', () => closed.abort());
    const isSnapshot = query.format === 'snapshot';
    const { output, ended } = spawnCommand(
      ['backup', '-', '--stdout', ...(isSnapshot ? ['--snapshot'] : []), '--data', config.admin?.meshDir as string],
      { signal: closed.signal, onProgress: (progress) => Object.assign(work, { progress }) },
      allowed.recoveryKey,
    );
    void ended
      .catch((error) => (closed.signal.aborted ? 'The download was interrupted.' : messageOf(error)))
      .then((problem) => Object.assign(work, { problem, progress: undefined }));
    // A failure breaks off the response, so that the browser keeps no file.
    async function* whole(): AsyncGenerator<Uint8Array> {
      yield* output;
      await ended;
      void leaderTasks.backups?.made({ isOffDisk: true, needsKey: false }).catch(() => {});
    }
    // The command encrypts a snapshot's files one by one, so that a restore can read them in any order.
    return Readable.from(isSnapshot ? whole() : encryptStream(readRecoveryKey(allowed.recoveryKey), whole()));
  });
  route(RECOVERY.downloadState, () => download);

  route(RECOVERY.beginUpload, ({ body }, request) =>
    confirmedRequest(admin, request, body.password, () => restorer().beginUpload(body.bytes)),
  );
  route(RECOVERY.uploadPart, ({ body }) => restorer().upload(body));
  route(RECOVERY.restore, ({ body }, request) =>
    confirmedRequest(admin, request, body.password, () => restorer().start(body)),
  );
  route(RECOVERY.restoreState, () => restorer().state);
}
