import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { anyJson } from '../protocol/any-json.ts';

/** The largest site file with the files that it names, as JSON. */
export const SITE_FILE_BYTES_MAX = 16 * 1_024 * 1_024;

const sections = z.record(z.string(), anyJson);
const record = z.object({ section: z.string(), id: z.string().describe('Empty if the section is a single record.') });

const remarks = z.array(
  z.object({ path: z.array(z.union([z.string(), z.int()])), message: z.string() }).meta({ id: 'SiteFileRemark' }),
);
export type Remark = z.output<typeof remarks>[number];

const changeSchema = record
  .extend({
    action: z.enum(['add', 'change', 'remove']),
    fields: z
      .array(z.object({ field: z.string(), before: anyJson.optional(), after: anyJson.optional() }))
      .describe('Secrets are masked, and a file is given by its digest.'),
  })
  .meta({ id: 'SiteChange' });
export type SiteChange = z.output<typeof changeSchema>;

const waitingSchema = record
  .extend({ waitsFor: z.array(z.string()).describe('DEVICE or DEVICE:METRIC.'), hint: z.string().optional() })
  .meta({ id: 'WaitingRecord' });
export type Waiting = z.output<typeof waitingSchema>;

const resultSchema = z.object({
  errors: remarks.describe('If `written` is 0, the site is unchanged.'),
  warnings: remarks,
  changes: z.array(changeSchema),
  waiting: z.array(waitingSchema),
  written: z.int().describe('If there are more changes than this, and no errors, repeat the request for the rest.'),
});
export type ApplyResult = z.output<typeof resultSchema>;

const slow = { access: 'admin', timeoutMs: 120_000 } as const;

export const SITE_FILE = {
  export: operation('GET /site-file', "The site's configuration as a [site file](../site-file.md), without secrets.", {
    ...slow,
    response: z.object({
      site: sections,
      files: z.record(z.string(), z.string()).describe('The texts that `fromFile` names.'),
      variables: z.array(z.string()).describe('The names that `fromEnv` has in place of secrets.'),
      schema: sections.describe('The JSON Schema of a site file.'),
    }),
  }),
  apply: operation('POST /site-file', 'Check a site file, compare it with the site, and write the difference.', {
    ...slow,
    audit: 'site.apply',
    isSelfAudited: true,
    isIdempotent: true,
    bodyLimit: SITE_FILE_BYTES_MAX,
    body: z.strictObject({
      site: sections.describe('With the text in place of each `fromFile`, and of each `fromEnv` that is set.'),
      dryRun: z.boolean().default(false),
      prune: z.boolean().default(false).describe("Removes the records that the file's sections lack."),
      confirm: z.boolean().default(false).describe('Required for a shorter retention, which deletes readings.'),
    }),
    response: resultSchema,
  }),
  waiting: operation('GET /waiting', 'List the records that name a device or metric that has not reported.', {
    ...slow,
    response: z.array(waitingSchema),
  }),
};
