import { z } from 'zod';

/* The KV store's data, in etcd's terms. These schemas check only the shape; the state machine enforces sizes and counts. */

export const LEASE_TTL_MS_MIN = 1_000;
/** The longest lease TTL: one year. */
export const LEASE_TTL_MS_MAX = 31_536_000_000;

const whole = z.int().min(0);

/** A key with its value, as of some revision. */
export const keyValueSchema = z
  .object({
    key: z.string(),
    value: z.string(),
    /** The revision at which the key was created. It changes if the key is deleted and recreated. */
    createRevision: whole,
    modRevision: whole,
    /** The key's version: 1 at creation, incremented by each change. */
    version: whole,
    /** The attached lease, or '' for none. */
    leaseId: z.string(),
  })
  .meta({ id: 'KeyValue' });
export type KeyValue = z.infer<typeof keyValueSchema>;

/** One key, every key that begins with a prefix, or the keys of [from, to). Keys are ordered by their UTF-8 bytes. */
export const rangeSchema = z.union([
  z.strictObject({ key: z.string() }),
  z.strictObject({ prefix: z.string() }),
  z.strictObject({ from: z.string(), to: z.string() }),
]);
export type KeyRange = z.infer<typeof rangeSchema>;

/**
 * `linearizable` sees every write acknowledged before the read began. `lease` does too, without a round trip, as long as clock
 * drift stays within the allowance. `serializable` reads this member's local state, which may be stale.
 */
export const consistencySchema = z.enum(['linearizable', 'lease', 'serializable']);
export type Consistency = z.infer<typeof consistencySchema>;

const opSchema = z.enum(['=', '!=', '<', '>']);
export type CompareOp = z.infer<typeof opSchema>;

/**
 * A transaction's condition on one field of a key. A missing key has version, createRevision and modRevision 0 and leaseId ''; a
 * comparison of its value always fails, even with ''. Values are ordered by their UTF-8 bytes; lease ids are unordered.
 */
const compareSchema = z.union([
  z.object({
    key: z.string(),
    target: z.enum(['version', 'createRevision', 'modRevision']),
    op: opSchema,
    value: whole,
  }),
  z.object({ key: z.string(), target: z.literal('value'), op: opSchema, value: z.string() }),
  z.object({ key: z.string(), target: z.literal('leaseId'), op: z.enum(['=', '!=']), value: z.string() }),
]);
export type Compare = z.infer<typeof compareSchema>;

export const putSchema = z.object({ key: z.string(), value: z.string(), leaseId: z.string().exactOptional() });

const operationSchema = z.discriminatedUnion('op', [
  putSchema.extend({ op: z.literal('put') }),
  z.object({ op: z.literal('delete'), range: rangeSchema }),
  z.object({ op: z.literal('get'), range: rangeSchema, limit: z.int().min(1).exactOptional() }),
]);
export type Operation = z.infer<typeof operationSchema>;

/**
 * Runs `success` if all comparisons hold, otherwise `failure`: in order, atomically, at one revision. A branch may change a key
 * only once; two puts of one key, or a put into a deleted range, are COORDINATION_REJECTED.
 */
export const transactionSchema = z
  .object({
    compare: z.array(compareSchema),
    success: z.array(operationSchema),
    failure: z.array(operationSchema),
  })
  .meta({ id: 'Transaction' });
export type Transaction = z.infer<typeof transactionSchema>;

const previous = keyValueSchema.exactOptional();

export const transactionResultSchema = z
  .object({
    succeeded: z.boolean(),
    /** The store's revision after the transaction. */
    revision: whole,
    results: z.array(
      z.discriminatedUnion('op', [
        z.object({ op: z.literal('put'), previous }),
        z.object({ op: z.literal('delete'), deleted: z.array(keyValueSchema) }),
        z.object({ op: z.literal('get'), keyValues: z.array(keyValueSchema), hasMore: z.boolean() }),
      ]),
    ),
  })
  .meta({ id: 'TransactionResult' });
export type TransactionResult = z.infer<typeof transactionResultSchema>;
export type OperationResult = TransactionResult['results'][number];

/** The granted TTL is at least the requested one (etcd uses whole seconds, and at least 1.5 election timeouts). */
export const leaseSchema = z.object({ id: z.string(), ttlMs: z.number() }).meta({ id: 'Lease' });
export type Lease = z.infer<typeof leaseSchema>;

/** All changes of one revision, in order. */
export const watchBatchSchema = z.object({
  revision: whole,
  events: z.array(
    z.discriminatedUnion('type', [
      z.object({ type: z.literal('put'), keyValue: keyValueSchema, previous }),
      z.object({ type: z.literal('delete'), key: z.string(), revision: whole, previous }),
    ]),
  ),
});
export type WatchBatch = z.infer<typeof watchBatchSchema>;
export type WatchEvent = WatchBatch['events'][number];
