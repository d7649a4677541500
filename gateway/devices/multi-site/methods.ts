import { z } from 'zod';
import { rangeSchema, transactionSchema } from '../../../core/protocol/kv-store.ts';
import { defineMethod } from '../../cluster/transport/rpc/index.ts';

/* RPC methods for multi-site changes. Any gateway of a site can serve them. */

/** Limit on keys per remote read. A value has at most 256 KiB, and a frame 8 MiB. */
export const RANGE_LIMIT_MAX = 100;

const keyValueSchema = z.object({
  key: z.string(),
  value: z.string(),
  createRevision: z.int(),
  modRevision: z.int(),
  version: z.int(),
  leaseId: z.string(),
});

const operationResultSchema = z.discriminatedUnion('op', [
  z.object({ op: z.literal('put'), previous: keyValueSchema.exactOptional() }),
  z.object({ op: z.literal('delete'), deleted: z.array(keyValueSchema) }),
  z.object({ op: z.literal('get'), keyValues: z.array(keyValueSchema), hasMore: z.boolean() }),
]);

/** A transaction on the remote site's KV store, deduplicated by id across its gateways. */
export const siteTransaction = defineMethod({
  name: 'site.transaction',
  request: z.object({
    /** Sequences start at 1 for each incarnation of the caller, with at most 48 in flight. */
    id: z.object({ client: z.string().min(1).max(64), sequence: z.int().min(1) }),
    transaction: transactionSchema,
  }),
  reply: z.object({ succeeded: z.boolean(), revision: z.int(), results: z.array(operationResultSchema) }),
});

/** A linearizable read of the remote site's KV store. */
export const siteRange = defineMethod({
  name: 'site.range',
  request: z.object({ range: rangeSchema, limit: z.int().min(1).max(RANGE_LIMIT_MAX) }),
  reply: z.object({ keyValues: z.array(keyValueSchema), revision: z.int(), hasMore: z.boolean() }),
});
