import { z } from 'zod';
import { isNestedDeeper, LatticeError, messageOf } from '../../errors/index.ts';
import type { ShadowState } from './merge.ts';

/** Bytes of one request; as AWS IoT has it. */
export const SHADOW_BYTES_MAX = 8 * 1024;
/** Objects and arrays within each other, below `desired` or `reported`; as AWS IoT has it. */
const LEVELS_MAX = 6;
const CLIENT_TOKEN_BYTES_MAX = 64;

/** The name of a setting. Half of a surrogate pair would be another character elsewhere, and control characters part names in the shared state. */
const settingSchema = z
  .string()
  .min(1)
  .max(128)
  .refine((name) => name.isWellFormed() && !/\p{Cc}/u.test(name), 'contains invalid characters');
const stateSchema: z.ZodType<ShadowState> = z.record(settingSchema, z.json());

export const requestSchema = z.object({
  state: z.strictObject({ desired: stateSchema.nullish(), reported: stateSchema.nullish() }),
  /** Comes back with the answer. */
  clientToken: z
    .string()
    .refine((token) => Buffer.byteLength(token) <= CLIENT_TOKEN_BYTES_MAX, 'is longer than 64 bytes')
    .exactOptional(),
  /** The change is made only while the document has this version. */
  version: z.int().min(0).exactOptional(),
});
export type ShadowRequest = z.infer<typeof requestSchema>;

/** Seconds since 1970 in the place of each value. */
const metadataSchema = z.record(z.string(), z.json());

const conflictSchema = z.object({
  /** What the gateways have agreed on; left out when that is nothing. */
  agreed: z.json().exactOptional(),
  /** What was written meanwhile where there was no majority; null: to be taken away. The latest first. */
  written: z.array(z.object({ value: z.json(), by: z.string(), gateway: z.string(), timestamp: z.number() })),
});
export type ShadowConflict = z.infer<typeof conflictSchema>;

/** A shadow as AWS IoT shows it, and what there is to say when gateways were parted. */
export const shadowDocumentSchema = z.object({
  state: z.object({
    desired: stateSchema.exactOptional(),
    reported: stateSchema.exactOptional(),
    delta: stateSchema.exactOptional(),
  }),
  metadata: z.object({ desired: metadataSchema.exactOptional(), reported: metadataSchema.exactOptional() }),
  /** One more with each change of what is desired that the gateways agree on; 0 before the first. */
  version: z.int().min(0),
  /** When it was made, in seconds since 1970. */
  timestamp: z.number(),
  clientToken: z.string().exactOptional(),
  /** Settings that hold already, and were written where there was no majority to agree on them. */
  waiting: z.array(z.string()).exactOptional(),
  /** Settings for which several values were written apart; a person settles them. */
  conflicts: z.record(z.string(), conflictSchema).exactOptional(),
});
export type ShadowDocument = z.infer<typeof shadowDocumentSchema>;

/** What a device is told on `shadow/update/delta`. */
export const shadowDeltaSchema = z.object({ state: stateSchema, version: z.int().min(0) });

/** Throws SHADOW_INVALID. */
export function parseShadowRequest(body: unknown): ShadowRequest {
  // The schema recurses, so this comes first.
  if (isNestedDeeper(body)) throw tooDeep();
  const { data, error } = requestSchema.safeParse(body);
  if (data === undefined) throw new LatticeError('SHADOW_INVALID', z.prettifyError(error));
  if ([data.state.desired, data.state.reported].some((state) => isNestedDeeper(state, LEVELS_MAX))) throw tooDeep();
  return data;
}

/** The JSON of a message; {} for none. Throws SHADOW_INVALID. */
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
