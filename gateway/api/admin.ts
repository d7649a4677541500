import { Readable } from 'node:stream';
import type { FastifyPluginAsync, FastifyRequest } from 'fastify';
import { z } from 'zod';
import type { Authenticator } from '../../core/auth/index.ts';
import { hashSchema } from '../../core/device/artifacts/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import {
  keyStateOf,
  type MeshKeys,
  rotatedKeys,
  updateBuiltInUser,
  updateKeys,
  withoutGrace,
} from '../../core/local-mesh/index.ts';
import type { Clock } from '../../core/time/index.ts';
import {
  accountChangeSchema,
  certificateRequestSchema,
  changeAccount,
  describeSite,
  issueDeviceCertificate,
  listAccounts,
  listKeyUse,
  localSiteKeys,
  passwordRequestSchema,
  rotateRequestSchema,
  snapshotSite,
  summarizeKeys,
  unsignedReleaseSchema,
} from '../admin/index.ts';
import { type AuditAuthor, auditedTransaction, enrolAuthor } from '../cluster/audit-log/index.ts';
import type { Agreement } from '../cluster/bootstrap/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import type { GatewayConfig } from '../config.ts';
import type { Artifacts } from '../devices/artifacts/index.ts';
import { adminAccess } from './admin-access.ts';
import { answerErrors, checked } from './coordination/index.ts';
import { requireOperator } from './require-operator.ts';

export interface AdminApi {
  config: GatewayConfig;
  authenticator: Authenticator;
  agreement: Agreement | undefined;
  author?: AuditAuthor | undefined;
  shared: SharedState | undefined;
  artifacts?: Artifacts | undefined;
  clock: Clock;
}

export const authorSchema = z.strictObject({ publicKey: hashSchema });
export const builtInUserSchema = z.strictObject({
  username: z.string(),
  change: z.union([
    z.strictObject({ password: z.string(), passwordHash: z.string().startsWith('scrypt$'), updatedMs: z.int() }),
    z.strictObject({ isRemoved: z.literal(true) }),
  ]),
});
/** Room for a release's chunk hashes, or an account's ACL. */
const LARGE = { bodyLimit: 1024 * 1024 };

/** Remote administration: the site's addresses, and the operations that need the site key. */
export function adminRoutes(api: AdminApi): FastifyPluginAsync {
  const { config, authenticator, agreement, author, shared, artifacts, clock } = api;
  const { siteKey } = config;
  const keys = localSiteKeys(siteKey);
  const { required, authorize } = adminAccess(config);
  const accountSite = (request: FastifyRequest) => ({
    ...config,
    brokers: describeSite(config, authorize(request), false).brokers,
  });
  const changeKeys = async (request: FastifyRequest, change: (keys: MeshKeys) => MeshKeys) => {
    const { meshDir } = authorize(request);
    if (meshDir !== undefined) return summarizeKeys(await updateKeys(meshDir, change), clock.wallMs());
    throw new LatticeError('USAGE', 'This site has hand-written configurations; docs/keys.md says how to edit them.');
  };
  const auditLog = () => ({ group: required(agreement, 'agreement').coordinator, clock });

  return async (scope) => {
    answerErrors(scope);
    scope.get('/site', async () => {
      const hasLeader = agreement === undefined || (await agreement.status()).leader !== undefined;
      return describeSite(config, required(config.admin, 'admin'), hasLeader);
    });
    scope.get('/keys', async () => ({ ...(await keys.publicKeys()), keyState: keyStateOf(config) }));
    scope.get('/key', async (request) => ({
      ...summarizeKeys(config, clock.wallMs()),
      logins: await listKeyUse(accountSite(request)),
    }));
    scope.post('/key/rotate', (request) =>
      changeKeys(request, (old) =>
        rotatedKeys(old, clock.wallMs(), checked(rotateRequestSchema, request.body).graceMs),
      ),
    );
    scope.post('/key/end-grace', (request) => changeKeys(request, withoutGrace));
    scope.post('/authors', async (request) => {
      requireOperator(request);
      const key = checked(authorSchema, request.body);
      // An author has one key, and a user may have several machines.
      const name = `${request.identity?.username}@${key.publicKey.slice(0, 8)}`;
      await enrolAuthor(auditLog(), siteKey, { name, key });
      return { name };
    });
    scope.post('/device-passwords', async (request) => {
      authorize(request);
      const { device, issue } = checked(passwordRequestSchema, request.body);
      return { password: await keys.devicePassword(device, issue) };
    });
    scope.post('/device-certificates', async (request) =>
      issueDeviceCertificate(
        authorize(request).meshDir,
        checked(certificateRequestSchema, request.body),
        clock.wallMs(),
      ),
    );
    scope.post('/signatures', LARGE, async (request) => {
      authorize(request);
      return keys.signRelease(checked(unsignedReleaseSchema, request.body));
    });
    scope.get('/accounts', async (request) => listAccounts(accountSite(request)));
    scope.post('/accounts', LARGE, async (request) => {
      // Users may change their own password.
      authenticator.openLogins.release(request.socket);
      await changeAccount(accountSite(request), checked(accountChangeSchema, request.body));
      return {};
    });
    scope.post('/built-in-users', async (request) => {
      const { meshDir } = authorize(request);
      const { username, change } = checked(builtInUserSchema, request.body);
      if (meshDir !== undefined) await updateBuiltInUser(meshDir, username, change);
      return {};
    });
    scope.post('/snapshot', async (request, reply) => {
      const { meshDir } = authorize(request);
      if (meshDir === undefined) {
        throw new LatticeError(
          'USAGE',
          'This site has hand-written configurations; docs/backup.md says how to back it up.',
        );
      }
      const log = { ...auditLog(), author: required(author, 'agreement') };
      await enrolAuthor(log, siteKey, log.author);
      await auditedTransaction(log, {
        act: 'site.backup',
        details: { by: request.identity?.username ?? '', from: request.ip },
      });
      const records = await snapshotSite({
        meshDir,
        siteKey,
        coordinator: log.group,
        shared: required(shared, 'state'),
        artifacts,
      });
      return reply
        .type('application/x-ndjson')
        .send(Readable.from(records).map((record) => `${JSON.stringify(record)}\n`));
    });
  };
}
