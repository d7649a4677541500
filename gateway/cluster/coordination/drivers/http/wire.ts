import { z } from 'zod';
import { errorSchema } from '../../../../../core/gateway-client/index.ts';
import { consensusStatusSchema } from '../../../../../core/protocol/index.ts';
import type { KeyRange, KeyValue, WatchEvent } from '../../types.ts';

/* The wire format between this driver and the gateway's routes. Responses are JSON, or NDJSON if they may be long. */

export const COORDINATION_PATH = '/v1/coordination';
/** `client/sequence`: the idempotency key of a change; see CallOptions.requestId. */
export const REQUEST_HEADER = 'lattice-request';
/** `true` on a retry of a change that may already have been applied. */
export const REPEATED_HEADER = 'lattice-request-repeated';
/** The time that the gateway may take to respond. */
export const TIMEOUT_HEADER = 'lattice-timeout-ms';
/** Heartbeat interval of an idle watch. */
export const HEARTBEAT_MS = 5_000;

const whole = z.int().min(0);

const keyValueSchema: z.ZodType<KeyValue> = z.object({
  key: z.string(),
  value: z.string(),
  createRevision: whole,
  modRevision: whole,
  version: whole,
  leaseId: z.string(),
});

export const rangeAnswerSchema = z.object({
  keyValues: z.array(keyValueSchema),
  revision: whole,
  hasMore: z.boolean(),
});

export const transactionAnswerSchema = z.object({
  succeeded: z.boolean(),
  revision: whole,
  results: z.array(
    z.discriminatedUnion('op', [
      z.object({ op: z.literal('put'), previous: keyValueSchema.exactOptional() }),
      z.object({ op: z.literal('delete'), deleted: z.array(keyValueSchema) }),
      z.object({ op: z.literal('get'), keyValues: z.array(keyValueSchema), hasMore: z.boolean() }),
    ]),
  ),
});

export const leaseSchema = z.object({ id: z.string(), ttlMs: z.number() });

export const statusAnswerSchema = consensusStatusSchema.extend({ compactedRevision: whole.exactOptional() });
export type StatusAnswer = z.infer<typeof statusAnswerSchema>;

export const membersAnswerSchema = z.object({ members: consensusStatusSchema.shape.members });

const eventSchema: z.ZodType<WatchEvent> = z.discriminatedUnion('type', [
  z.object({ type: z.literal('put'), keyValue: keyValueSchema, previous: keyValueSchema.exactOptional() }),
  z.object({ type: z.literal('delete'), key: z.string(), revision: whole, previous: keyValueSchema.exactOptional() }),
]);

export const watchLineSchema = z.discriminatedUnion('type', [
  /** The first line: events start at this revision. */
  z.object({ type: z.literal('watching'), fromRevision: whole }),
  z.object({ type: z.literal('batch'), revision: whole, events: z.array(eventSchema) }),
  z.object({ type: z.literal('heartbeat') }),
  /** The last line of a watch that ends with an error. */
  errorSchema.extend({ type: z.literal('error') }),
]);
export type WatchLine = z.infer<typeof watchLineSchema>;

export function rangeQuery(range: KeyRange): Record<string, string> {
  return { ...range };
}
