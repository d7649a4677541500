import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { UPLOAD_MB_MAX } from '../inputs/data-files/form.ts';
import { DATE_FORMATS, DECIMAL_MARKS, PRECISIONS } from '../inputs/data-files/options.ts';
import { NUMBER_KINDS } from '../protocol/devices/number-kinds.ts';
import { ACL_BYTES_MAX, customAclSchema, dryRunQuery } from './accounts.ts';
import { ofDevice } from './devices.ts';

const text = z.string().max(256).optional();
const list = z.array(z.string().max(256)).max(256).optional();

const pollRequest = z
  .strictObject({
    kind: z.enum(['modbus', 'http']),
    url: z.string().max(2_048),
    map: z.string().default('').describe("For Modbus: a shipped map's name, or a map as YAML. Never a path."),
    headers: z.array(z.string()).default([]).describe('For HTTP: each as `NAME: VALUE`.'),
    everyMs: z.number().optional().describe('Default: 10 s.'),
    node: text.describe('The only gateway that polls it.'),
  })
  .meta({ id: 'PollRequest' });
const polled = {
  ...ofDevice,
  access: 'admin',
  isSelfAudited: true,
  bodyLimit: 2 * ACL_BYTES_MAX,
  body: pollRequest,
} as const;
const saved = z.object({
  revision: z.number().describe('A poll with the new settings reports a higher `revision`.'),
  moved: z.array(z.string()).describe('The other devices at that address, whose node has changed too.'),
});

export const POLLING = {
  preview: operation('POST /devices/:site/:device/polling/preview', 'Read a device once, without adding it.', {
    ...polled,
    audit: 'device.preview',
    response: z.object({
      metrics: z.record(z.string(), z.union([z.number(), z.boolean(), z.string()]).nullable()),
      units: z.record(z.string(), z.string()).optional(),
      problems: z.array(z.string()),
    }),
  }),
  add: operation('POST /devices/:site/:device/polling', 'Add a polled device.', {
    ...polled,
    audit: 'device.add',
    query: dryRunQuery,
    body: pollRequest.extend({ acl: customAclSchema }),
    response: saved,
  }),
  set: operation('POST /devices/:site/:device/poll-settings', 'Change how a device is polled. Absent settings stay.', {
    params: ofDevice.params,
    access: 'admin',
    audit: 'device.set',
    isSelfAudited: true,
    bodyLimit: polled.bodyLimit,
    body: pollRequest
      .extend({ map: pollRequest.shape.map.unwrap(), headers: pollRequest.shape.headers.unwrap() })
      .partial(),
    response: saved,
  }),
};

const ofMetric = { device: z.string(), metric: z.string() };
const kinded = z.object({ site: z.string(), ...ofMetric, kind: z.enum(NUMBER_KINDS) });
const extreme = z.number().nullable().describe('Null for a metric with texts.');
const importResultSchema = z.object({
  series: z.array(
    z.object({ ...ofMetric, count: z.int(), fromMs: z.number(), toMs: z.number(), min: extreme, max: extreme }),
  ),
  kinds: z.array(kinded).describe('The kinds of number that the caller must set once the readings are stored.'),
  units: z
    .array(kinded.extend({ unit: z.string(), kind: kinded.shape.kind.exactOptional() }))
    .exactOptional()
    .describe('The units and kinds that the file shows, which the caller sets unless the site has its own.'),
  notes: z.array(z.string()).describe('Everything that was assumed, skipped or rejected.'),
  isPartial: z.boolean(),
  question: z
    .object({ text: z.string(), fields: z.array(z.string()) })
    .exactOptional()
    .describe('Why the file cannot be imported yet, and the options that the user should set.'),
});
export type ImportResult = z.output<typeof importResultSchema>;

export const IMPORT = {
  file: operation('POST /data/import', `Import up to ${UPLOAD_MB_MAX} MB of CSV or line protocol as readings.`, {
    console: true,
    audit: 'data.import',
    isSelfAudited: true,
    bodyLimit: UPLOAD_MB_MAX * 1_350_000,
    timeoutMs: 280_000,
    body: z.strictObject({
      name: z.string().min(1).max(256),
      contentBase64: z.string(),
      dryRun: z.boolean().default(false),
      options: z
        .strictObject({
          device: text,
          timeZone: text,
          timeColumn: text,
          deviceColumn: text,
          metricColumn: text,
          separator: text,
          encoding: text,
          rename: list,
          unit: list,
          drop: list,
          missing: list,
          kind: text,
          times: z.enum(['start', 'end']).optional(),
          dateFormat: z.enum(DATE_FORMATS).optional(),
          decimal: z.enum(DECIMAL_MARKS).optional(),
          precision: z.enum(PRECISIONS).optional(),
          oneSeries: z.boolean().optional(),
          keepNames: z.boolean().optional(),
        })
        .default({})
        .describe('As for `lattice store import`.'),
    }),
    response: importResultSchema,
  }),
};
