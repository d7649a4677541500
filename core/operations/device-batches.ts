import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { UPLOAD_MB_MAX } from '../inputs/data-files/form.ts';
import { CONVENTIONS, HTTP_KIND_NAMES } from '../inputs/index.ts';
import { BATCH_ROWS_MAX } from '../protocol/devices/selector.ts';
import { deviceSettingsSchema } from '../protocol/index.ts';
import { deviceFilterSchema } from './device-view.ts';
import { meshName } from './devices.ts';

const KINDS = ['lattice', 'none', ...CONVENTIONS, ...HTTP_KIND_NAMES] as const;

/** What a device should be like. An absent field is kept, and an empty text removes its value. */
export const deviceRowSchema = deviceSettingsSchema.extend({
  device: meshName,
  name: z
    .string()
    .max(256)
    .optional()
    .describe('Its name in another system, such as `Hall lamp`, if `device` is derived from that.'),
  kind: z
    .enum(KINDS, `must be one of ${KINDS.join(', ')}`)
    .optional()
    .describe('`none` gives no login. Default: the present kind, or `lattice` for a new device.'),
});
export type BatchRow = z.infer<typeof deviceRowSchema>;
export type RowKind = (typeof KINDS)[number];

const outcomeSchema = z.object({
  device: z.string().describe("The name on this site, which may differ from the row's."),
  action: z.enum(['add', 'update', 'unchanged', 'invalid']),
  hasNewLogin: z.literal(true).optional(),
  changes: z
    .array(z.object({ field: z.string(), from: z.string(), to: z.string() }))
    .describe('An empty text stands for no value.'),
  note: z.string().optional().describe('Why the row is invalid, or what else the user should know.'),
});
export type RowOutcome = z.infer<typeof outcomeSchema>;

const text = z.string();
const loginSchema = z.object({
  device: text,
  kind: text,
  label: text,
  location: text,
  username: text,
  password: text,
  url: text,
});
export type DeviceLogin = z.infer<typeof loginSchema>;

/** A row as it is read, which may be invalid as a request. */
const readRowSchema = z.object({
  device: text,
  name: text.optional(),
  kind: z.enum(KINDS).optional(),
  label: text.optional(),
  location: text.optional(),
  silentAfterMs: z.number().nullish(),
  attributes: z.record(text, text).optional(),
});
const fileSchema = z.object({
  rows: z.array(readRowSchema),
  lines: z.array(z.int()).describe('The line of each row.'),
  problems: z.array(z.object({ line: z.int(), message: text })),
  warnings: z.array(text),
});
export type DeviceFile = z.infer<typeof fileSchema>;

const selectionSchema = deviceFilterSchema
  .extend({
    pattern: text
      .max(256)
      .optional()
      .describe('Names with `*`. Alone, it also covers devices that have only imported history.'),
    devices: z
      .array(meshName)
      .optional()
      .describe('These devices, or only these of the selected ones, such as those that the user has confirmed.'),
  })
  .strict();
export type Selection = z.output<typeof selectionSchema>;
const dryRun = z.boolean().default(false).describe('Only list the devices.');
const selected = z.object({ site: text, devices: z.array(text) });
const ofSelection = { isSelfAudited: true, bodyLimit: 8 * 1024 * 1024, timeoutMs: 280_000 } as const;

const change = { console: true, isSelfAudited: true, timeoutMs: 120_000 } as const;
/** Enough for the most rows that a file may have. The console takes less. */
export const DEVICE_FILE_MB_MAX = 30;
const bodyLimit = UPLOAD_MB_MAX * 1_350_000;

export const DEVICE_BATCHES = {
  rows: operation('GET /device-rows', 'The kind, label, location and attributes of devices, as a batch takes them.', {
    scope: 'filter',
    console: true,
    timeoutMs: 120_000,
    query: deviceFilterSchema.extend({ device: meshName.optional().describe('Only this device.') }),
    response: z.object({ rows: z.array(readRowSchema) }),
  }),
  apply: operation('POST /device-rows', 'Add or update up to 500 devices. Changes nothing if a row is invalid.', {
    ...change,
    audit: 'device.add',
    bodyLimit,
    body: z.strictObject({
      rows: z.array(deviceRowSchema).max(BATCH_ROWS_MAX),
      dryRun: z.boolean().default(false).describe('Only return the differences.'),
      loginsOnly: z
        .boolean()
        .default(false)
        .describe(
          'Only create the new logins, so that they can be saved first. Until a request without it, they are returned again.',
        ),
      issue: z.int().positive().optional().describe('From an earlier response, to get the same logins.'),
    }),
    response: z.object({ outcomes: z.array(outcomeSchema), logins: z.array(loginSchema), issue: z.int() }),
  }),
  read: operation('POST /device-rows/read', 'Read the rows of a CSV or JSON file of devices. Changes nothing.', {
    console: true,
    isIdempotent: true,
    timeoutMs: 120_000,
    bodyLimit: DEVICE_FILE_MB_MAX * 1_350_000,
    body: z.strictObject({
      name: z.string().min(1).max(256),
      contentBase64: z.base64(),
      encoding: z
        .string()
        .max(40)
        .optional()
        .describe('Such as windows-1252. The default is UTF-8, or UTF-16 with a byte order mark.'),
    }),
    response: fileSchema,
  }),
  set: operation(
    'POST /device-selection/label',
    'Set the location, attributes or silence limit of the selected devices.',
    {
      ...ofSelection,
      console: true,
      audit: 'device.set',
      body: selectionSchema.extend({ change: deviceSettingsSchema.omit({ label: true }) }),
      response: selected.extend({ updated: z.int().describe('How many of them differed.') }),
    },
  ),
  remove: operation(
    'POST /device-selection/remove',
    "Revoke the selected devices' access and clear their live state.",
    {
      ...ofSelection,
      console: true,
      access: 'admin',
      audit: 'device.remove',
      body: selectionSchema.extend({ dryRun }),
      response: selected,
    },
  ),
  lockOut: operation('POST /device-selection/lock-out', 'Disconnect the selected devices and block their passwords.', {
    ...ofSelection,
    access: 'admin',
    audit: 'device.lock-out',
    body: selectionSchema.extend({
      dryRun,
      undo: z.boolean().default(false),
      issuedSince: z.int().min(0).optional().describe('Still accept passwords issued from this Unix second on.'),
    }),
    response: selected.extend({ skipped: z.array(text).describe('The devices that have no login.') }),
  }),
  rotate: operation('POST /device-passwords', 'Rotate the passwords of up to 500 devices.', {
    ...change,
    access: 'admin',
    audit: 'device.rotate',
    body: z.strictObject({ devices: z.array(meshName).max(BATCH_ROWS_MAX) }),
    response: z.object({
      logins: z.array(loginSchema).describe('Omits polled devices, whose passwords only the site needs.'),
      skipped: z.array(z.string()).describe('The devices that have no login.'),
    }),
  }),
};
