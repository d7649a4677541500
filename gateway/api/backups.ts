import { LatticeError } from '../../core/base/errors/index.ts';
import { addressOf } from '../../core/operations/backup-remote.ts';
import { BACKUPS } from '../../core/operations/backups.ts';
import type { ScheduledBackups } from '../jobs/backups/index.ts';
import type { AdminApi } from './admin-access.ts';
import { auditedRequest } from './audit.ts';
import { confirmedRequest } from './confirm-operator.ts';
import type { Route } from './router.ts';

export function backupRoutes(route: Route, api: AdminApi & { backups?: ScheduledBackups | undefined }): void {
  const backups = (): ScheduledBackups => {
    if (api.backups !== undefined) return api.backups;
    throw new LatticeError(
      'USAGE',
      'This site has hand-written configurations; docs/backup.md says how to back it up.',
    );
  };
  route(BACKUPS.get, () => backups().view());
  route(BACKUPS.set, async ({ body: { password, ...body } }, request) => {
    const shown = JSON.parse(JSON.stringify({ ...body, remote: body.remote && addressOf(body.remote) }));
    const change = () => backups().change(body);
    // A new remote or recovery key needs the password, since it decides who can read the site's keys from a backup. So does resuming
    // backups after a site key rotation, which lets the old recovery key reveal the new site key. Resuming after a restore (`isPaused`)
    // needs no password.
    return body.remote || body.newKey || (body.resume && !(await backups().view()).isPaused)
      ? confirmedRequest(api, request, password, change, shown)
      : auditedRequest(api, request, shown, change);
  });
  route(BACKUPS.report, async ({ body }) => ({ known: await backups().report(body) }));
  route(BACKUPS.keys, () => backups().keys());
  route(BACKUPS.made, ({ body }) => backups().made(body));
  route(BACKUPS.drives, async () => ({ drives: await backups().drives() }));
  route(BACKUPS.sheet, ({ body }, request, reply) => {
    reply.header('cache-control', 'no-store');
    return confirmedRequest(api, request, body.password, () => backups().sheet());
  });
}
