import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { FastifyInstance } from 'fastify';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { readMirrored } from '../../../core/base/files/index.ts';
import { READINGS_BACK, type ReadingsBack } from '../../../core/operations/readings-back.ts';
import type { Work } from '../../../core/operations/recovery.ts';
import { adminAccess, auditedRequest, router } from '../../api/index.ts';
import { spawnCommand } from '../../jobs/backups/index.ts';
import type { Needs } from '../../wiring/index.ts';

type Given = Needs<'admin' | 'decoding' | 'fleet' | 'leaderTasks'>;

/** Serves `lattice restore --readings`, and runs it for the console. */
export function readingsRoutes(app: FastifyInstance, { config, admin, leaderTasks, decoding, fleet }: Given): void {
  const [route, meshDir, closed] = [router(app, adminAccess(config)), config.admin?.meshDir, new AbortController()];
  let work: Work & { result?: ReadingsBack } = {};
  app.addHook('onClose', async () => closed.abort());
  route(READINGS_BACK.state, () => {
    const files = meshDir ? ['secrets.json', 'node/ca.crt'].map((name) => join(meshDir, name)).filter(existsSync) : [];
    const siteIds = files.map((file) => hash('sha256', readMirrored(file).toString('base64')));
    return { ...work, siteIds, timeZone: decoding.timeZone, retimings: fleet.edits.retimings };
  });
  route(READINGS_BACK.audit, ({ body }, request) =>
    auditedRequest(admin, request, JSON.parse(JSON.stringify(body)), async () => {}),
  );
  route(READINGS_BACK.start, async ({ body }, request) => {
    const { source, device = [], from, to, dryRun } = body;
    const [place, input] = source ? [isAbsolute(source) && source] : ((await leaderTasks.backups?.destination()) ?? []);
    if (!place || !meshDir) throw new LatticeError('USAGE', 'Give the full path of the folder that has the backups.');
    const flags = [
      ...device.map((name) => `--device=${name}`),
      from && `--from=${from}`,
      to && `--to=${to}`,
      dryRun && '--dry-run',
    ];
    const args = ['restore', place, '--readings', '--data', meshDir, ...flags.flatMap((flag) => flag || [])];
    const start = async (): Promise<void> => {
      if (work.progress) throw new LatticeError('REFUSED_FOR_SAFETY', 'The backups are being searched already.');
      const { output, ended } = spawnCommand(args, { signal: closed.signal, onProgress: () => {} }, input);
      work = { progress: {} };
      // A run that leaves some loss exits with 1, but has a result.
      void Promise.all([text(output).catch(() => ''), ended.catch(messageOf)]).then(([json, problem]) => {
        const result = tryParseJson<ReadingsBack>(json);
        work = result?.devices ? { result } : { problem };
      });
    };
    return dryRun ? start() : auditedRequest(admin, request, JSON.parse(JSON.stringify(body)), start);
  });
}
