import { z } from 'zod';
import { errorSchema, operation } from '../clients/gateway-client/index.ts';
import { addressSchema } from '../net/host-port.ts';
import {
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  leaseSchema,
  transactionResultSchema,
  transactionSchema,
  watchBatchSchema,
} from '../protocol/kv-store.ts';
import { consensusStatusSchema } from '../protocol/status/consensus-status.ts';
import { meshName } from './devices.ts';
import { keyRangeQuery } from './site.ts';

export const COORDINATION_PATH = '/v1/coordination';
/** `client/sequence`: the idempotency key of a change; see CallOptions.requestId. */
export const REQUEST_HEADER = 'lattice-request';
/** `true` on a retry of a change that may already have been applied. */
export const REPEATED_HEADER = 'lattice-request-repeated';
/** The time that the gateway may take to respond. */
export const TIMEOUT_HEADER = 'lattice-timeout-ms';
/** Heartbeat interval of an idle watch. */
export const HEARTBEAT_MS = 5_000;

const watchLineSchema = z.discriminatedUnion('type', [
  /** The first line: events start at this revision. */
  z.object({ type: z.literal('watching'), fromRevision: z.int().min(0) }),
  watchBatchSchema.extend({ type: z.literal('batch') }),
  z.object({ type: z.literal('heartbeat') }),
  /** The last line of a watch that ends with an error. */
  errorSchema.extend({ type: z.literal('error') }),
]);
export type WatchLine = z.infer<typeof watchLineSchema>;

const headers = z.object({
  [REQUEST_HEADER]: z.string().optional().describe('Idempotency key, as `client/sequence`.'),
  [REPEATED_HEADER]: z.boolean().optional().describe('Set on a retry. Drivers that cannot deduplicate reject it.'),
  [TIMEOUT_HEADER]: z.int().min(1).optional().describe('Server-side timeout.'),
});
/** 8 MiB, so that one transaction can hold many KV values of the maximum size. */
const bodyLimit = 8 * 1024 * 1024;
export const ONCE = { headers, isDeduplicated: true } as const;
const transaction = { ...ONCE, bodyLimit, body: transactionSchema, response: transactionResultSchema };
const ofLease = { ...ONCE, prefixed: true, response: leaseSchema } as const;
const ofMembers = { audit: 'gateway.members', isSelfAudited: true } as const;
const memberChange = z.discriminatedUnion('change', [
  z.strictObject({
    change: z.literal('add'),
    name: meshName,
    address: addressSchema,
    role: z.enum(['voter', 'learner']),
  }),
  z.strictObject({ change: z.literal('remove'), name: z.string() }),
]);

/** The coordination operations that the console may not use; core/operations/site.ts has the others. */
export const COORDINATION = {
  watch: operation('GET /v1/coordination/watch', 'Stream changes to a key range, one JSON object per line.', {
    prefixed: true,
    query: keyRangeQuery.extend({ fromRevision: z.coerce.number().int().min(0).exactOptional() }),
    response: watchLineSchema,
    responseType: 'application/x-ndjson',
  }),
  transaction: operation('POST /v1/coordination/transaction', 'Compare, then put, delete or get keys atomically.', {
    ...transaction,
    prefixed: true,
  }),
  compact: operation('POST /v1/coordination/compact', 'Discard history before a revision.', {
    ...ONCE,
    body: z.strictObject({ revision: z.int().min(0) }),
  }),
  grant: operation('POST /v1/coordination/leases', 'Grant a lease.', {
    ...ofLease,
    body: z.strictObject({ ttlMs: z.int().min(LEASE_TTL_MS_MIN).max(LEASE_TTL_MS_MAX) }),
  }),
  keepAlive: operation('POST /v1/coordination/leases/:id/keepalive', 'Renew a lease.', ofLease),
  revoke: operation('DELETE /v1/coordination/leases/:id', 'Revoke a lease and delete its keys.', {
    ...ONCE,
    prefixed: true,
  }),
  append: operation('POST /v1/coordination/ledger', 'Append a signed entry to the audit log.', transaction),
  members: operation('POST /v1/coordination/members', 'Add or remove cluster members.', {
    ...ofMembers,
    body: z.strictObject({ changes: z.array(memberChange).min(1).max(64) }),
    response: consensusStatusSchema.pick({ members: true }),
  }),
  transfer: operation('POST /v1/coordination/members/transfer', 'Transfer leadership.', {
    ...ofMembers,
    audit: 'gateway.transfer',
    body: z.strictObject({ name: z.string() }),
  }),
};
