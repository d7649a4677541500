import { z } from 'zod';
import { UPLOAD_MB_MAX } from '../data-files/form.ts';
import { objectOf, operation } from '../gateway-client/index.ts';
import { CONVENTIONS, HTTP_KIND_NAMES } from '../inputs/index.ts';
import { deviceSettingsSchema } from '../protocol/index.ts';
import { BATCH_ROWS_MAX } from './device-batches.text.ts';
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

export interface RowOutcome {
  /** The name on this site, which may differ from the row's. */
  device: string;
  action: 'add' | 'update' | 'unchanged' | 'invalid';
  /** Set if the device gets a login. */
  hasNewLogin?: true;
  /** An empty text stands for no value. */
  changes: { field: string; from: string; to: string }[];
  /** Why the row is invalid, or what else the user should know. */
  note?: string;
}

export type DeviceLogin = Record<'device' | 'kind' | 'label' | 'location' | 'username' | 'password' | 'url', string>;

export interface DeviceFile {
  rows: BatchRow[];
  /** The line of each row. */
  lines: number[];
  problems: { line: number; message: string }[];
  warnings: string[];
}

const change = { console: true, isSelfAudited: true, timeoutMs: 120_000 } as const;
const bodyLimit = UPLOAD_MB_MAX * 1_350_000;

export const DEVICE_BATCHES = {
  rows: operation('GET /device-rows', 'The kind, label, location and attributes of devices, as a batch takes them.', {
    scope: 'filter',
    console: true,
    timeoutMs: 120_000,
    query: deviceFilterSchema.extend({ device: meshName.optional().describe('Only this device.') }),
    response: z.object({ rows: z.array(objectOf<BatchRow>()) }),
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
    response: objectOf<{ outcomes: RowOutcome[]; logins: DeviceLogin[]; issue: number }>(),
  }),
  read: operation('POST /device-rows/read', 'Read the rows of a CSV or JSON file of devices. Changes nothing.', {
    console: true,
    isIdempotent: true,
    bodyLimit,
    body: z.strictObject({
      name: z.string().min(1).max(256),
      contentBase64: z.base64(),
      encoding: z
        .string()
        .max(40)
        .optional()
        .describe('Such as windows-1252. The default is UTF-8, or UTF-16 with a byte order mark.'),
    }),
    response: objectOf<DeviceFile>(),
  }),
  rotate: operation('POST /device-passwords', 'Rotate the passwords of up to 500 devices.', {
    ...change,
    access: 'admin',
    audit: 'device.rotate',
    body: z.strictObject({ devices: z.array(meshName).max(BATCH_ROWS_MAX) }),
    response: z.object({
      logins: z.array(objectOf<DeviceLogin>()).describe('Omits polled devices, whose passwords only the site needs.'),
      skipped: z.array(z.string()).describe('The devices that have no login.'),
    }),
  }),
};
