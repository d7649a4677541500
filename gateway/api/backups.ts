import { LatticeError } from '../../core/errors/index.ts';
import { BACKUPS } from '../../core/operations/backups.ts';
import type { ScheduledBackups } from '../jobs/backups/index.ts';
import { type AuditParts, auditedRequest } from './audit.ts';
import type { Route } from './router.ts';

export function backupRoutes(route: Route, api: AuditParts & { backups?: ScheduledBackups | undefined }): void {
  const backups = (): ScheduledBackups => {
    if (api.backups !== undefined) return api.backups;
    throw new LatticeError(
      'USAGE',
      'This site has hand-written configurations; docs/backup.md says how to back it up.',
    );
  };
  route(BACKUPS.get, () => backups().view());
  route(BACKUPS.set, ({ body }, request) =>
    auditedRequest(api, request, JSON.parse(JSON.stringify(body)), () => backups().change(body)),
  );
}
