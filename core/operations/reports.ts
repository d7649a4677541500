import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { reportSchema } from '../history/report/types.ts';
import { amountOf } from '../protocol/amounts.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { UNIT_SYSTEMS } from '../protocol/units/index.ts';
import { mayWait } from './limits.ts';

const name = z.string().min(1).max(128);
const month = z.string().regex(/^(?:19[7-9]|2[01]\d)\d-(?:0[1-9]|1[0-2])$/, 'must be a month, such as 2026-11');
const bare = z.union([z.number(), z.string().trim().min(1)]).pipe(z.coerce.number());
const limit = z.union([bare, z.string().refine((text) => amountOf(text), 'must be a number')], 'must be a number');
const subject = z.strictObject({
  site: name.optional().describe('A site that is connected to this hub. Default: this site.'),
  device: name,
  metric: name.optional().describe("Default: the device's measurements and counters."),
  min: limit.optional().describe('Lower limit, in `units` or with a unit of its own. Default: from the alert rules.'),
  max: limit.optional().describe('Upper limit, likewise.'),
  units: z.enum(UNIT_SYSTEMS).optional().describe("Default: the site's."),
});
const query = subject.extend({ month: month.optional().describe('Default: last month.') });
export type ReportRequest = z.output<typeof query>;

const mail = recordSchema(
  'ReportMail',
  { contact: name.describe('An alert contact with e-mail addresses.'), subject },
  {
    id: z.string(),
    firstMonth: month,
    nextMonth: month.describe('The first month that has not been sent.'),
    sendingSinceMs: z.number().optional(),
    error: z.string().optional().describe('Why the last attempt failed.'),
  },
);
export type ReportMail = z.output<typeof mail>;

const change = { console: true, isSelfAudited: true, timeoutMs: 300_000, query: revisionQuery } as const;

export const REPORTS = {
  get: operation('GET /data/report', "A device's [record](../records.md) of one month.", {
    scope: 'filter',
    console: true,
    timeoutMs: change.timeoutMs,
    query,
    response: reportSchema,
  }),
  mails: operation('GET /data/report-mails', 'List the monthly e-mails.', { console: true, response: z.array(mail) }),
  addMail: operation('POST /data/report-mails', 'Add or change a monthly e-mail, and send the record that is due.', {
    ...change,
    audit: 'report.mail.add',
    body: subject.extend({ contact: mail.shape.contact, mayWait }),
  }),
  removeMail: operation('DELETE /data/report-mails/:id', 'Stop a monthly e-mail.', {
    ...change,
    audit: 'report.mail.remove',
  }),
};
