import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { remoteLoginSchema, remoteSchema } from './backup-remote.ts';

const settingSchema = z.strictObject({
  schedule: z
    .string()
    .max(100)
    .optional()
    .describe("`hourly`, `daily`, `weekly`, HH:MM, a cron expression or `off`, in the site's time zone."),
  folder: z
    .string()
    .min(1)
    .max(1_024)
    .optional()
    .describe('An existing folder of this gateway, which then makes the backups.'),
  keep: z.int().min(1).max(1_000).optional(),
});
const changeSchema = settingSchema.extend({
  kind: z.enum(['snapshots', 'files']).optional().describe('A new schedule makes snapshots.'),
  remote: remoteLoginSchema.optional().describe('Instead of a folder. It is tested first.'),
  resume: z
    .boolean()
    .optional()
    .describe('Continue, on this gateway, the backups that a restore or a key rotation has paused.'),
  newKey: z.boolean().optional().describe('Start again with a new recovery key.'),
  ack: z.boolean().optional().describe('Acknowledge the damaged or vanished snapshots.'),
  declineCopy: z.boolean().optional().describe("Stop asking for a copy off the site's disk. False asks again."),
});
export type BackupsChange = z.output<typeof changeSchema>;

/**
 * The backup setting and the outcome of its runs, as stored in the KV store. For backups to a remote server, `folder` holds the server's
 * address.
 */
export const backupsSchema = settingSchema.required().extend({
  /** Part of each file's name, so that sites can share a folder. */
  id: z.string().regex(/^[0-9a-z]+$/),
  gateway: z.string(),
  host: z.string(),
  timeZone: z.string(),
  /** Whether the folder was on another disk than `/` when it was chosen. */
  isMounted: z.boolean(),
  /** Stays in the past until a run succeeds. */
  dueMs: z.number(),
  failures: z.int(),
  /** Why the last run failed. */
  error: z.string().optional(),
  /** The last successful backup. For the backup kind `snapshots`, `file` is the destination folder or the backup server's URL. */
  last: z
    .object({
      atMs: z.number(),
      durationMs: z.number(),
      file: z.string(),
      bytes: z.number(),
      isOffDisk: z.boolean(),
      warnings: z.array(z.string()).optional(),
    })
    .optional(),
});
export type Backups = z.output<typeof backupsSchema>;

const viewSchema = z
  .object({
    backups: backupsSchema.optional(),
    problem: z.string().optional(),
    kind: changeSchema.shape.kind,
    remote: remoteSchema.optional(),
    /** The progress of a running backup, reported only by the gateway that makes it. `share` is the fraction done, from 0 to 1. */
    progress: z.object({ share: z.number().optional(), leftMs: z.number().optional() }).optional(),
    /** Backups are paused because the site was restored, and may be only a trial copy. `lattice backups --resume` resumes them. */
    isPaused: z.boolean().optional(),
    /** Nobody has fetched the recovery sheet (the credentials for a restore) since a backup came to need it, or it changed. */
    needsSheet: z.boolean().optional(),
    /** Snapshots are damaged or have vanished, and nobody has acknowledged it. */
    hasDamage: z.boolean().optional(),
    /** The snapshots are in the data folder, within a share of its disk. */
    isAutomatic: z.boolean().optional(),
    /** The last of those was skipped, since it did not fit. */
    lacksRoom: z.boolean().optional(),
    /** The site has no recent copy off its disk, and the owner has not declined one. */
    asksForCopy: z.boolean().optional(),
    /** The site has a month of readings, and `asksForCopy` applies. */
    lacksCopy: z.boolean().optional(),
    /** Set if each scheduled backup is one large file, so that changing `kind` to `snapshots` would make backups faster and smaller. */
    suggestsSnapshots: z.boolean().optional(),
  })
  .meta({ id: 'Backups' });
export type BackupsView = z.output<typeof viewSchema>;

const driveSchema = z.object({
  /** The drive's mount point, which can be used as the backup setting's `folder`. */
  path: z.string(),
  fileSystem: z.string(),
  totalBytes: z.number().optional(),
  freeBytes: z.number().optional(),
  /** Why backups cannot be written there. */
  problem: z.string().optional(),
});
export type Drive = z.output<typeof driveSchema>;

/** All that a restore needs. For a server, `lattice restore ADDRESS` reads the password and the key from standard input, one line each. */
export const sheetSchema = z.object({
  site: z.string(),
  address: z.string().optional(),
  password: z.string().optional(),
  recoveryKey: z.string(),
  otherKeys: z
    .array(z.string())
    .optional()
    .describe('For backups that the recovery key does not open, such as older ones.'),
  steps: z.array(z.string()),
});
export type RecoverySheet = z.output<typeof sheetSchema>;

const ids = z.array(z.string().max(64));
const reportSchema = z.object({
  place: z.string().max(4_096),
  key: z.string().max(8).describe("The prefix of the snapshots' file names."),
  isScheduled: z.boolean(),
  taking: ids.element,
  present: ids.describe('The earlier snapshots of this machine and data folder, newest first.'),
  end: z.object({ intact: ids, damaged: ids, kept: ids }).optional(),
});
export type SnapshotReport = z.output<typeof reportSchema>;

const password = z
  .string()
  .max(1_024)
  .optional()
  .describe("From the console: the operator's password, for a remote or its key.");

export const BACKUPS = {
  get: operation('GET /backups', 'The backup schedule and its last run.', { console: true, response: viewSchema }),
  set: operation('POST /backups', 'Change the schedule, folder or number of backups.', {
    access: 'admin',
    console: true,
    audit: 'backups.set',
    isSelfAudited: true,
    timeoutMs: 60_000,
    body: changeSchema.extend({ password }),
    response: viewSchema,
  }),
  report: operation('POST /backups/report', 'Record what `lattice backup --snapshot` finds in its folder.', {
    access: 'admin',
    isIdempotent: true,
    bodyLimit: 1024 * 1024,
    body: reportSchema,
    response: z.object({ known: ids }),
  }),
  keys: operation('POST /backups/keys', 'The recovery keys, for `lattice backup` and `lattice restore --readings`.', {
    access: 'admin',
    audit: 'backups.keys',
    isIdempotent: true,
    response: z.object({
      recoveryKeys: z.array(z.string()).describe('The present one first.'),
      isSaved: z.boolean().describe('The owner has fetched its sheet.'),
      isEncrypted: z.boolean().describe("This node's data folder is encrypted."),
    }),
  }),
  made: operation('POST /backups/made', 'Record that `lattice backup` has written a backup.', {
    access: 'admin',
    isIdempotent: true,
    body: z.strictObject({ isOffDisk: z.boolean(), needsKey: z.boolean() }),
  }),
  drives: operation('GET /backups/drives', 'The mounted drives of this node, other than the disk of its data.', {
    access: 'admin',
    console: true,
    response: z.object({ drives: z.array(driveSchema) }),
  }),
  sheet: operation('POST /backups/sheet', 'The recovery sheet. It opens the backups, which hold the site key.', {
    access: 'admin',
    console: true,
    audit: 'backups.sheet',
    isSelfAudited: true,
    isIdempotent: true,
    body: z.strictObject({ password }),
    response: sheetSchema,
  }),
};
