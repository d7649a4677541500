import { z } from 'zod';
import { UPLOAD_MB_MAX } from '../data-files/form.ts';
import { DATE_FORMATS, DECIMAL_MARKS, PRECISIONS } from '../data-files/options.ts';
import type { MetricUnit } from '../data-files/units.ts';
import { objectOf, operation } from '../gateway-client/index.ts';
import type { NumberKind } from '../protocol/index.ts';
import type { DeviceSnapshot } from './device-view.ts';
import { ofDevice } from './devices.ts';

const text = z.string().max(256).optional();
const list = z.array(z.string().max(256)).max(256).optional();

const pollRequest = z.strictObject({
  kind: z.enum(['modbus', 'http']),
  url: z.string().max(2_048),
  map: z.string().default('').describe("For Modbus: a shipped map's name, or a map as YAML. Never a path."),
  headers: z.array(z.string()).default([]).describe('For HTTP: each as `NAME: VALUE`.'),
  everyMs: z.number().optional().describe('Default: 10 s.'),
  node: text.describe('The only gateway that polls it.'),
});
const polled = { ...ofDevice, access: 'admin', isSelfAudited: true, body: pollRequest } as const;

export const POLLING = {
  preview: operation('POST /devices/:site/:device/polling/preview', 'Read a device once, without adding it.', {
    ...polled,
    audit: 'device.preview',
    response: objectOf<Pick<DeviceSnapshot, 'metrics' | 'units'> & { problems: string[] }>(),
  }),
  add: operation('POST /devices/:site/:device/polling', 'Add a polled device.', { ...polled, audit: 'device.add' }),
};

export interface ImportResult {
  series: { device: string; metric: string; count: number; fromMs: number; toMs: number; min: number; max: number }[];
  /** The kind of number, such as `total` or `measurement`, that the caller must set for each listed metric once the readings are stored. */
  kinds: { site: string; device: string; metric: string; kind: NumberKind }[];
  /** The units and kinds that the file shows, which the caller sets unless the site has its own. */
  units?: MetricUnit[];
  /** Everything that was assumed, skipped or rejected. */
  notes: string[];
  isPartial: boolean;
  /** Set if the file cannot be imported yet: `text` says why, and `fields` names the import options that the user should set. */
  question?: { text: string; fields: string[] };
}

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
    response: objectOf<ImportResult>(),
  }),
};
