import { z } from 'zod';
import { objectOf, operation } from '../gateway-client/index.ts';
import { siteDescriptionSchema } from '../local-mesh/index.ts';

const whole = z.coerce.number().int().min(0);
const bound = z.string().optional();
export const keyRangeQuery = z.strictObject({ key: bound, prefix: bound, from: bound, to: bound });

/** What the console may read of the site. The other operations under these paths are defined in gateway/, out of its reach. */
export const SITE = {
  describe: operation('GET /v1/admin/site', "The site's addresses, for `lattice login`.", {
    scope: 'filter',
    console: true,
    response: siteDescriptionSchema,
  }),
  consensus: operation('GET /v1/coordination/status', 'Leader, term and members.', { console: true }),
  range: operation('GET /v1/coordination/range', 'Read the KV store by `key`, by `prefix`, or by `from` and `to`.', {
    console: true,
    query: keyRangeQuery.extend({
      limit: whole.min(1).exactOptional(),
      revision: whole.exactOptional(),
      consistency: z.enum(['linearizable', 'lease', 'serializable']).exactOptional(),
    }),
    response: objectOf<{ keyValues: { key: string; value: string }[] }>(),
  }),
  auditLog: operation('GET /v1/coordination/ledger', 'Export the audit log.', {
    console: true,
    responseType: 'application/x-ndjson',
  }),
};
