import { z } from 'zod';
import { isNestedDeeper, LatticeError, messageOf } from '../../base/errors/index.ts';
import type { ShadowState } from './merge.ts';

/** The request size limit, as in AWS IoT. */
export const SHADOW_BYTES_MAX = 8 * 1024;
/** The nesting limit below `desired` or `reported`, as in AWS IoT. */
const LEVELS_MAX = 6;
const CLIENT_TOKEN_BYTES_MAX = 64;

/** A setting's name. It may have no lone surrogates (invalid in UTF-8) or control characters (separators in the replicated state). */
const settingSchema = z
  .string()
  .min(1)
  .max(128)
  .refine((name) => name.isWellFormed() && !/\p{Cc}/u.test(name), 'contains invalid characters');
export const stateSchema: z.ZodType<ShadowState> = z.record(settingSchema, z.json());

export const requestSchema = z.object({
  state: z.strictObject({ desired: stateSchema.nullish(), reported: stateSchema.nullish() }),
  /** Echoed in the response. */
  clientToken: z
    .string()
    .refine((token) => Buffer.byteLength(token) <= CLIENT_TOKEN_BYTES_MAX, 'is longer than 64 bytes')
    .exactOptional(),
  /** Applies the update only if the document has this version. */
  version: z.int().min(0).exactOptional(),
});
export type ShadowRequest = z.infer<typeof requestSchema>;

/** Mirrors the state, with Unix seconds in place of each value. */
const metadataSchema = z.record(z.string(), z.json());

const conflictSchema = z.object({
  /** The committed value, if any. */
  agreed: z.json().exactOptional(),
  /** Values written without a quorum, newest first; null is a deletion. */
  written: z.array(z.object({ value: z.json(), by: z.string(), gateway: z.string(), timestamp: z.number() })),
});
export type ShadowConflict = z.infer<typeof conflictSchema>;

/** An AWS IoT shadow document, plus `waiting` and `conflicts` for network partitions. */
export const shadowDocumentSchema = z
  .object({
    state: z.object({
      desired: stateSchema.exactOptional(),
      reported: stateSchema.exactOptional(),
      delta: stateSchema.exactOptional(),
    }),
    metadata: z.object({ desired: metadataSchema.exactOptional(), reported: metadataSchema.exactOptional() }),
    /** Incremented by each committed change to `desired`; 0 before the first. */
    version: z.int().min(0),
    /** When the document was generated, in Unix seconds. */
    timestamp: z.number(),
    clientToken: z.string().exactOptional(),
    /** Settings that are in effect but were written without a quorum, and are not yet committed. */
    waiting: z.array(z.string()).exactOptional(),
    /** Settings with conflicting concurrent writes, for an operator to resolve. */
    conflicts: z.record(z.string(), conflictSchema).exactOptional(),
    /** The desired settings that come from profiles, in whole or in part. If present, `desired` is complete even at version 0. */
    inherited: z.array(z.string()).exactOptional(),
    /** Why a desired setting may have no effect. Only over HTTP. */
    warning: z.string().exactOptional(),
  })
  .meta({ id: 'Shadow' });
export type ShadowDocument = z.infer<typeof shadowDocumentSchema>;

/** The payload of `shadow/update/delta`. */
export const shadowDeltaSchema = z.object({ state: stateSchema, version: z.int().min(0) });

/** Throws SHADOW_INVALID. */
export function parseShadowRequest(body: unknown): ShadowRequest {
  // Check the depth first, because the schema recurses.
  if (isNestedDeeper(body)) throw tooDeep();
  const { data, error } = requestSchema.safeParse(body);
  if (data === undefined) throw new LatticeError('SHADOW_INVALID', z.prettifyError(error));
  if ([data.state.desired, data.state.reported].some((state) => isNestedDeeper(state, LEVELS_MAX))) throw tooDeep();
  return data;
}

/** Parses a payload; {} if it is empty. Throws SHADOW_INVALID. */
export function shadowJson(payload: Uint8Array): unknown {
  if (payload.byteLength > SHADOW_BYTES_MAX) {
    throw new LatticeError(
      'SHADOW_INVALID',
      `The document is ${payload.byteLength} bytes; the limit is ${SHADOW_BYTES_MAX}.`,
    );
  }
  if (payload.byteLength === 0) return {};
  try {
    return JSON.parse(Buffer.from(payload).toString('utf8'));
  } catch (cause) {
    throw new LatticeError('SHADOW_INVALID', `Invalid JSON: ${messageOf(cause)}.`, { cause });
  }
}

function tooDeep(): LatticeError {
  return new LatticeError('SHADOW_INVALID', `The document is nested more than ${LEVELS_MAX} levels deep.`);
}
