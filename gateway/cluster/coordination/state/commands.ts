import { z } from 'zod';
import { tryParseJson } from '../../../../core/base/bytes/index.ts';
import type { ErrorCode } from '../../../../core/base/errors/index.ts';
import { jsonFields, unknownKind } from '../../../../core/base/files/index.ts';
import type { Lease, TransactionResult } from '../../../../core/protocol/kv-store.ts';
import {
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  putSchema,
  rangeSchema,
  transactionSchema,
} from '../../../../core/protocol/kv-store.ts';

/*
 * The content of a replicated log entry: a request id and a command, as UTF-8 JSON. These schemas check only the shape; the state
 * machine enforces sizes and counts.
 */

const commandSchema = z.discriminatedUnion('type', [
  putSchema.extend({ type: z.literal('put') }),
  z.object({ type: z.literal('delete'), range: rangeSchema }),
  transactionSchema.extend({ type: z.literal('transaction') }),
  z.object({
    type: z.literal('lease-grant'),
    leaseId: z.string().min(1).max(64),
    ttlMs: z.int().min(LEASE_TTL_MS_MIN).max(LEASE_TTL_MS_MAX),
  }),
  z.object({ type: z.literal('lease-renew'), leaseId: z.string() }),
  z.object({
    type: z.literal('lease-revoke'),
    leaseId: z.string(),
    /** Revoke only if the renewal count equals this: a lease that the leader saw expire may have been renewed since. */
    ifRenewals: z.int().min(0).exactOptional(),
  }),
  z.object({ type: z.literal('compact'), revision: z.int().min(1) }),
  z.object({ type: z.literal('noop') }),
]);

const requestSchema = z.object({
  /** A client numbers its requests from 1 and reuses the number for a retry. */
  id: z.object({ client: z.string().min(1).max(64), sequence: z.int().min(1) }),
  command: commandSchema,
});

export type Command = z.infer<typeof commandSchema>;
export type Request = z.infer<typeof requestSchema>;
export type RequestId = Request['id'];

/** The result of a command. After an error, nothing has changed. */
export type CommandResult =
  | ({ type: 'transaction' } & TransactionResult)
  | { type: 'lease-grant'; lease: Lease; revision: number }
  | { type: 'lease-renew'; lease: Lease; revision: number }
  | { type: 'lease-revoke'; leaseId: string; revision: number }
  | { type: 'compact'; revision: number }
  | { type: 'noop'; revision: number }
  | { type: 'error'; code: ErrorCode; message: string };

/** Validates a command before it is proposed. A malformed entry gets no response, because its request id cannot be decoded. */
export function isCommand(command: unknown): boolean {
  return commandSchema.safeParse(command).success;
}

export function encodeRequest(request: Request): Uint8Array {
  return Buffer.from(JSON.stringify(request));
}

/** Parses a Raft log entry's data as a request; undefined if it is malformed. */
export function decodeRequest(bytes: Uint8Array): Request | undefined {
  return tryParseJson(bytes, requestSchema);
}

const COMMAND_TYPES = commandSchema.options.map(({ shape }) => shape.type.value);

/**
 * Returns an error text if the entry's command type is unknown to this Lattice version, otherwise undefined. A malformed request
 * is not reported, since every member rejects it.
 */
export function unknownCommandFormat(entry: Buffer): string | undefined {
  const type = (jsonFields(entry)['command'] as { type?: unknown } | undefined)?.type;
  return type === undefined ? undefined : unknownKind(type, COMMAND_TYPES);
}
