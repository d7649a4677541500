import { z } from 'zod';
import { accountRecordSchema, accountSchema } from '../auth/index.ts';
import { operation } from '../clients/gateway-client/index.ts';
import { hashSchema, manifestSchema, releaseSchema } from '../device/artifacts/manifest.ts';
import { isMeshName } from '../protocol/index.ts';
import { certificateRequestSchema } from './accounts.ts';

const GRACE_MS_MAX = 365 * 86_400_000;
const access = 'admin';
/** 1 MiB, enough for a release's chunk hashes or an account's ACL. */
const bodyLimit = 1024 * 1024;
const device = z.string().refine(isMeshName, 'must be a device name');

/** A site's keys without their secrets. */
const keySummary = z.object({
  keyId: z.string(),
  keyState: z.string(),
  previous: z.array(
    z.object({
      keyId: z.string(),
      replacedAt: z.string(),
      graceUntil: z.string().optional(),
      isInGrace: z.boolean(),
      /** Verifies an audit log that was exported while this key was current. */
      auditRoot: z.string(),
    }),
  ),
});
export type KeySummary = z.infer<typeof keySummary>;

const repeated = <T extends z.ZodType>(item: T) => z.preprocess((each) => [each].flat(), z.array(item)).optional();

/** The operations that use the site key. The console must never forward them. */
export const ADMIN = {
  publicKeys: operation('GET /v1/admin/keys', 'The public keys of artifacts and the audit log.', {
    response: z.object({ artifacts: z.string(), auditRoot: z.string(), keyState: z.string().optional() }),
  }),
  keyStatus: operation(
    'GET /v1/admin/key',
    "The ids of the site's keys, and the key behind each device's last login.",
    {
      access,
      response: keySummary.extend({
        logins: z.array(z.tuple([z.string(), z.string()])),
        moved: z.array(z.string()).describe('After a rotation: the devices on the current key.'),
        devices: z
          .array(z.object({ device: z.string(), state: z.enum(['old', 'unseen']) }))
          .describe('The others. `old`: its last login used a previous key. `unseen`: it has not logged in since.'),
      }),
    },
  ),
  rotateKey: operation('POST /v1/admin/key/rotate', 'Replace the site key. The parts then restart.', {
    access,
    audit: 'key.rotate',
    body: z.strictObject({ graceMs: z.int().min(0).max(GRACE_MS_MAX) }),
    response: keySummary,
  }),
  endGrace: operation('POST /v1/admin/key/end-grace', 'Refuse the device passwords of all previous site keys.', {
    access,
    audit: 'key.end-grace',
    response: keySummary,
  }),
  enrol: operation('POST /v1/admin/authors', "Enroll the user's audit log key.", {
    body: z.strictObject({ publicKey: hashSchema }),
    response: z.object({ name: z.string() }),
  }),
  devicePassword: operation('POST /v1/admin/device-passwords', "Derive a device's password.", {
    access,
    audit: 'device.password',
    body: z.strictObject({ device, issue: z.int().min(0).optional() }),
    response: z.object({ password: z.string() }),
  }),
  deviceCertificate: operation(
    'POST /v1/admin/device-certificates',
    "Sign a device's client certificate with the site CA.",
    {
      access,
      audit: 'device.certificate',
      body: certificateRequestSchema.extend({ device, issue: z.int().min(0).max(999_999_999_999) }),
      response: z.object({ cert: z.string() }),
    },
  ),
  sign: operation('POST /v1/admin/signatures', "Sign a release with the site's key.", {
    access,
    audit: 'artifact.sign',
    bodyLimit,
    body: z.strictObject({
      manifest: manifestSchema.omit({ root: true, chunkBytes: true }),
      chunks: releaseSchema.shape.chunks,
    }),
    response: releaseSchema,
  }),
  accounts: operation('GET /v1/admin/accounts', 'All account records, or those that are selected.', {
    access,
    query: z.object({
      names: repeated(z.string()).describe('These accounts, and those whose names could clash with them.'),
      groups: repeated(z.enum(['users', 'polled'])),
    }),
    response: z.object({
      configured: z.array(accountSchema),
      records: z.array(z.tuple([z.string(), accountRecordSchema])),
      lockOuts: z.array(z.tuple([z.string(), z.number()])),
    }),
  }),
  writeAccount: operation('POST /v1/admin/accounts', 'Write an account record to the brokers.', {
    access,
    audit: 'account.write',
    bodyLimit,
    body: z.strictObject({ name: z.string().min(1).max(256), record: accountRecordSchema }),
  }),
  builtInUser: operation('POST /v1/admin/built-in-users', "Update `operator` or `reader` in this node's data folder.", {
    access,
    audit: 'account.built-in',
    isIdempotent: true,
    timeoutMs: 3_000,
    body: z.strictObject({
      username: z.string(),
      change: z.union([
        z.strictObject({ password: z.string(), passwordHash: z.string().startsWith('scrypt$'), updatedMs: z.int() }),
        z.strictObject({ isRemoved: z.literal(true) }),
      ]),
    }),
  }),
  snapshot: operation('POST /v1/admin/snapshot', 'A backup without the readings. It contains the site key.', {
    access,
    audit: 'site.backup',
    isSelfAudited: true,
    isIdempotent: true,
    timeoutMs: Number.POSITIVE_INFINITY,
    responseType: 'application/x-ndjson',
  }),
};
