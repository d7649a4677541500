import { Readable } from 'node:stream';
import type { FastifyInstance } from 'fastify';
import { assertDeniesHold, derivedPassword, issuedPassword, siteRootKey } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { signRelease, siteArtifactKey } from '../../core/device/artifacts/index.ts';
import { ADMIN } from '../../core/operations/admin.ts';
import { SITE } from '../../core/operations/site.ts';
import * as mesh from '../../core/site/local-mesh/index.ts';
import * as admin from '../admin/index.ts';
import { auditedTransaction, enrolAuthor } from '../cluster/audit-log/index.ts';
import type { ScheduledBackups } from '../jobs/backups/index.ts';
import { type AdminApi, adminAccess } from './admin-access.ts';
import { auditLogOf } from './audit.ts';
import { backupRoutes } from './backups.ts';
import { router } from './router.ts';

interface BackupParts extends Pick<admin.SnapshotSources, 'shared' | 'sources'> {
  backups?: ScheduledBackups | undefined;
}

export function adminRoutes(app: FastifyInstance, api: AdminApi & BackupParts & { timeZone?: () => string }): void {
  const { config, authenticator, agreement, shared, sources, clock } = api;
  const { siteKey } = config;
  const { assertAdmin, describe, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const meshDir = config.admin?.meshDir;
  const managedDir = (advice: string): string => {
    if (meshDir !== undefined) return meshDir;
    throw new LatticeError('USAGE', `This site has hand-written configurations; ${advice}.`);
  };
  const changeKeys = async (change: (keys: mesh.MeshKeys) => mesh.MeshKeys) => {
    const changed = await mesh.updateKeys(managedDir('docs/encryption.md says how to edit them'), change);
    return admin.summarizeKeys(changed, clock.wallMs());
  };

  backupRoutes(route, api);
  route(SITE.describe, async ({ sees }) => {
    const timeZone = api.timeZone?.();
    const site = describe((await agreement.status()).leader !== undefined, timeZone);
    // A user with a scope gets only the time zone, since input rules and trusted accounts may name devices outside the scope.
    return sees ? { ...site, settings: { gateway: { timeZone } } } : site;
  });
  route(ADMIN.publicKeys, () => ({
    artifacts: siteArtifactKey(siteKey).publicKey,
    auditRoot: siteRootKey(siteKey).publicKey,
    keyState: mesh.keyStateOf(config),
  }));
  route(ADMIN.rotateKey, ({ body }) => changeKeys((old) => mesh.rotatedKeys(old, clock.wallMs(), body.graceMs)));
  route(ADMIN.endGrace, () => changeKeys(mesh.withoutGrace));
  route(ADMIN.enrol, async ({ body: key, user }) => {
    // Names the audit author after both user and key, since an author has one key and a user may have several machines.
    const name = `${user}@${key.publicKey.slice(0, 8)}`;
    await enrolAuthor({ group: agreement.coordinator, clock }, siteKey, { name, key });
    return { name };
  });
  route(ADMIN.devicePassword, ({ body: { device, issue } }) => ({
    password: issue === undefined ? derivedPassword(siteKey, 'device', device) : issuedPassword(siteKey, device, issue),
  }));
  route(ADMIN.deviceCertificate, async ({ body }) => ({
    cert: (await admin.issueDeviceCertificate(meshDir, body, clock.wallMs())).cert,
  }));
  route(ADMIN.sign, ({ body }) => signRelease(body.manifest, body.chunks, siteArtifactKey(siteKey)));
  route(ADMIN.accounts, ({ query }) => admin.listAccounts(accountSite(), (query.names ?? query.groups) && query));
  route(ADMIN.writeAccount, ({ body }, { socket }) => {
    assertDeniesHold(body.name, authenticator.directory.records.get(body.name), body.record);
    // Exempts this connection from being closed on a password change, since users may be changing their own password.
    authenticator.openLogins.release(socket);
    return admin.changeAccount(accountSite(), body.name, body.record);
  });
  route(ADMIN.builtInUser, async ({ body }) => {
    if (meshDir !== undefined) await mesh.updateBuiltInUser(meshDir, body.username, body.change);
  });
  route(ADMIN.snapshot, async ({ user }, { ip }) => {
    const site = { meshDir: managedDir('docs/backup.md says how to back it up'), siteKey, shared, sources };
    const log = auditLogOf(api);
    await auditedTransaction(log, { act: ADMIN.snapshot.audit, details: { by: user, from: ip } });
    const records = await admin.snapshotSite({ ...site, coordinator: log.group });
    return Readable.from(records).map((record) => `${JSON.stringify(record)}\n`);
  });
}
