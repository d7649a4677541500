import type { z } from 'zod';
import { asBuffer } from './as-buffer.ts';

/** Parses JSON from text or UTF-8 bytes. Throws SyntaxError. */
export function decodeJson(input: string | Uint8Array): unknown {
  return JSON.parse(typeof input === 'string' ? input : asBuffer(input).toString('utf8'));
}

/** As `decodeJson`; undefined when the input is not JSON or, given a schema, does not match it. */
export function tryParseJson<T = unknown>(input: string | Uint8Array, schema?: z.ZodType<T>): T | undefined {
  try {
    // Validation can throw too: deeply nested input overflows the stack of a recursive schema.
    return schema === undefined ? (decodeJson(input) as T) : schema.safeParse(decodeJson(input)).data;
  } catch {
    return undefined;
  }
}
