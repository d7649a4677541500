import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';

const progress = z
  .object({
    fromMs: z.number().describe('The hub gets the readings from this time on.'),
    comparedMs: z.number().describe('Later readings are not due for a comparison yet.'),
    isBusy: z.boolean(),
    daysLeft: z.number().describe('Days with readings that have yet to be compared and sent.'),
    editsLeft: z.number().describe('Deletions, renames and merges that the hub has yet to apply.'),
    resent: z.number().describe('Readings sent from the store since the site connected.'),
    differing: z.array(z.tuple([z.number(), z.number()])).describe('Time ranges that still differ after resending.'),
    fault: z.string().optional(),
  })
  .meta({ id: 'HubHistory' });
export type HistoryProgress = z.infer<typeof progress>;

export const HUB_HISTORY = {
  get: operation('GET /hub/uplink/history', "How far this site's history has been compared with its hub's.", {
    console: true,
    scope: 'refuse',
    response: progress,
  }),
  check: operation(
    'POST /hub/uplink/check',
    'Look for readings that were written directly to the store, and send them to the hub, if there is one.',
    {
      access: 'admin',
    },
  ),
  backfill: operation('POST /hub/uplink/history', 'Send the stored readings that the hub lacks, in the background.', {
    access: 'admin',
    console: true,
    audit: 'hub.backfill',
    isSelfAudited: true,
    body: z.strictObject({
      from: z.string().max(64).optional().describe('A date, or an age such as 30d. Default: all history.'),
      accept: z.boolean().optional().describe('Send nothing, and stop reporting the present differences.'),
    }),
    response: progress,
  }),
};
