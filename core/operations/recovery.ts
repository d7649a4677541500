import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { BACKUPS } from './backups.ts';

const line = z
  .string()
  .max(1_024)
  .regex(/^\P{Cc}*$/u, 'must be one line');
const confirmation = z.strictObject({
  password: line.optional().describe("From the console: the operator's password."),
});
const ticket = z.string().max(64);

const restoreSchema = confirmation.extend({
  source: line.optional().describe("A path on the node, or a remote's address. Default: the uploaded file."),
  snapshot: z.int().min(1).optional(),
  remotePassword: line.default(''),
  recoveryKey: line.default(''),
  keyFile: line
    .optional()
    .describe("A key file on the node. It opens an encrypted node's backup, and encrypts the data folder."),
  confirm: z
    .strictObject({
      revokeSites: z.array(line),
      disconnectHub: z.boolean(),
      trial: z.boolean().optional(),
      withoutKey: z.boolean().optional().describe('Restore only the readings, since the recovery key is lost.'),
      unencrypted: z.boolean().optional().describe('Restore an encrypted site without encryption.'),
    })
    .optional()
    .describe('Without it, the backup is only described.'),
});
export type RestoreRequest = z.output<typeof restoreSchema>;

const texts = z.array(z.string());

const restoredLoginsSchema = z.object({
  knownUntil: z.string().describe('The restore cannot know of revocations after this time.'),
  users: texts,
  devices: texts,
  others: texts.describe('Board links and connected sites, in words.'),
});
/** The logins that work after a restore. */
export type RestoredLogins = z.output<typeof restoredLoginsSchema>;

export const workSchema = z.object({
  progress: BACKUPS.get.response.shape.progress.describe('Set while the work runs.'),
  problem: z.string().optional(),
});
export type Work = z.output<typeof workSchema>;

const foundBackupSchema = z.object({
  source: z.string(),
  atMs: z.number(),
  snapshot: z.number().exactOptional().describe('A backup file has neither this nor the fields below.'),
  site: z.string().exactOptional(),
  siteId: z.string().exactOptional().describe('Distinguishes installations of the same name.'),
  readings: z.number().exactOptional().describe('An estimate.'),
});
export type FoundBackup = z.output<typeof foundBackupSchema>;

const contentsSchema = z.object({
  site: z.string(),
  createdAt: z.string(),
  hubSites: texts.exactOptional(),
  hasHub: z.literal(true).exactOptional(),
  needsKeyFile: z
    .boolean()
    .exactOptional()
    .describe('It was encrypted, and no key would encrypt the restored data folder.'),
  needsKey: z.literal(true).exactOptional().describe('Its secrets need the recovery key.'),
  logins: restoredLoginsSchema.exactOptional(),
  retentionDays: z.number().exactOptional(),
  externalStore: z.string().exactOptional(),
  missing: texts.exactOptional(),
  newerFolders: texts.exactOptional(),
});
const restoreStateSchema = workSchema
  .extend({
    isConfirmed: z.boolean().exactOptional(),
    found: z.array(foundBackupSchema).exactOptional().describe('The backups in the source, newest first.'),
    backup: contentsSchema.exactOptional().describe('The contents of the first backup in `found`.'),
  })
  .meta({ id: 'RestoreState' });
export type RestoreState = z.output<typeof restoreStateSchema>;

/** Replaces an empty site with a backup. `lattice serve` implements this, since it keeps running while a restore stops the gateway. */
export interface Restorer {
  readonly state: RestoreState;
  beginUpload(bytes: number): Promise<{ ticket: string }>;
  upload(part: z.output<typeof RECOVERY.uploadPart.body>): Promise<void>;
  start(request: RestoreRequest): Promise<RestoreState>;
}

const admin = { access: 'admin', console: true } as const;
const confirmed = { ...admin, isSelfAudited: true } as const;

export const RECOVERY = {
  allowDownload: operation('POST /backups/download', 'The recovery key, and a ticket for downloads in the next hour.', {
    ...confirmed,
    audit: 'backups.download',
    body: confirmation,
    response: z.object({ ticket, gateway: z.string(), site: z.string(), recoveryKey: z.string() }),
  }),
  download: operation('GET /backups/download', 'A new backup file, encrypted with the recovery key.', {
    ...admin,
    query: z.object({
      ticket,
      format: z
        .enum(['file', 'snapshot'])
        .optional()
        .describe('Default: `file`. A snapshot is a tar archive, and much faster.'),
    }),
    responseType: 'application/octet-stream',
    timeoutMs: 12 * 3_600_000,
  }),
  downloadState: operation('GET /backups/download/state', "The last download's progress.", {
    ...admin,
    response: workSchema,
  }),
  beginUpload: operation('POST /restore/upload', 'A ticket to upload a backup file to an empty site.', {
    ...confirmed,
    audit: 'restore.upload',
    body: confirmation.extend({ bytes: z.int().min(0) }),
    response: z.object({ ticket }),
  }),
  uploadPart: operation('POST /restore/upload/part', 'Write a part of that file, in Base64.', {
    ...admin,
    isIdempotent: true,
    bodyLimit: 1024 * 1024,
    body: z.strictObject({ ticket, offset: z.int().min(0), data: z.string() }),
  }),
  restore: operation('POST /restore', 'Start to describe a backup, or to replace an empty site with it.', {
    ...confirmed,
    audit: 'restore.start',
    body: restoreSchema,
    response: restoreStateSchema,
  }),
  restoreState: operation('GET /restore', "The restore's progress.", { ...admin, response: restoreStateSchema }),
};
