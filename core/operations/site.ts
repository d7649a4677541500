import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { consistencySchema, keyValueSchema } from '../protocol/kv-store.ts';
import { consensusStatusSchema } from '../protocol/status/consensus-status.ts';
import { siteDescriptionSchema } from '../site/local-mesh/index.ts';

const whole = z.coerce.number().int().min(0);
const bound = z.string().optional();
export const keyRangeQuery = z.strictObject({ key: bound, prefix: bound, from: bound, to: bound });

/** What the console may read of the site. */
export const SITE = {
  describe: operation('GET /v1/admin/site', "The site's addresses, for `lattice login`.", {
    scope: 'filter',
    console: true,
    response: siteDescriptionSchema,
  }),
  consensus: operation('GET /v1/coordination/status', 'Leader, term and members.', {
    console: true,
    response: consensusStatusSchema.extend({ compactedRevision: z.int().min(0).exactOptional() }),
  }),
  range: operation('GET /v1/coordination/range', 'Read the KV store by `key`, by `prefix`, or by `from` and `to`.', {
    prefixed: true,
    console: true,
    query: keyRangeQuery.extend({
      limit: whole.min(1).exactOptional(),
      revision: whole.exactOptional(),
      consistency: consistencySchema.exactOptional(),
    }),
    response: z.object({ keyValues: z.array(keyValueSchema), revision: z.int().min(0), hasMore: z.boolean() }),
  }),
  auditLog: operation('GET /v1/coordination/ledger', 'Export the audit log.', {
    console: true,
    responseType: 'application/x-ndjson',
  }),
};
