import { z } from 'zod';
import { operation } from '../../../core/gateway-client/index.ts';
import { meshName } from '../../../core/operations/devices.ts';
import { keyRangeQuery } from '../../../core/operations/site.ts';
import * as wire from '../../cluster/coordination/drivers/http/wire.ts';
import { LEASE_TTL_MS_MAX, LEASE_TTL_MS_MIN, transactionSchema } from '../../cluster/coordination/state/index.ts';
import { addressSchema } from '../../cluster/transport/index.ts';

const headers = z.object({
  [wire.REQUEST_HEADER]: z.string().optional().describe('Idempotency key, as `client/sequence`.'),
  [wire.REPEATED_HEADER]: z.boolean().optional().describe('Set on a retry. Drivers that cannot deduplicate reject it.'),
  [wire.TIMEOUT_HEADER]: z.int().min(1).optional().describe('Server-side timeout.'),
});
/** 8 MiB, so that one transaction can hold many KV values of the maximum size. */
const bodyLimit = 8 * 1024 * 1024;
const transaction = { headers, bodyLimit, body: transactionSchema, response: wire.transactionAnswerSchema };
const ofLease = { headers, response: wire.leaseSchema };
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
    query: keyRangeQuery.extend({ fromRevision: z.coerce.number().int().min(0).exactOptional() }),
    response: wire.watchLineSchema,
    responseType: 'application/x-ndjson',
  }),
  transaction: operation(
    'POST /v1/coordination/transaction',
    'Compare, then put, delete or get keys atomically.',
    transaction,
  ),
  compact: operation('POST /v1/coordination/compact', 'Discard history before a revision.', {
    headers,
    body: z.strictObject({ revision: z.int().min(0) }),
  }),
  grant: operation('POST /v1/coordination/leases', 'Grant a lease.', {
    ...ofLease,
    body: z.strictObject({ ttlMs: z.int().min(LEASE_TTL_MS_MIN).max(LEASE_TTL_MS_MAX) }),
  }),
  keepAlive: operation('POST /v1/coordination/leases/:id/keepalive', 'Renew a lease.', ofLease),
  revoke: operation('DELETE /v1/coordination/leases/:id', 'Revoke a lease and delete its keys.', { headers }),
  append: operation('POST /v1/coordination/ledger', 'Append a signed entry to the audit log.', transaction),
  members: operation('POST /v1/coordination/members', 'Add or remove cluster members.', {
    ...ofMembers,
    body: z.strictObject({ changes: z.array(memberChange).min(1).max(64) }),
    response: wire.membersAnswerSchema,
  }),
  transfer: operation('POST /v1/coordination/members/transfer', 'Transfer leadership.', {
    ...ofMembers,
    body: z.strictObject({ name: z.string() }),
  }),
};
