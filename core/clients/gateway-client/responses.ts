import { z } from 'zod';
import { ERROR_CODES, type ErrorCode, type ErrorFacts, LatticeError } from '../../base/errors/index.ts';

const text = z.string();
const factsSchema: z.ZodType<ErrorFacts> = z.object({
  fields: z.array(text).exactOptional().describe('The request keys that the user should change.'),
  values: z.record(text, z.union([text, z.number(), z.boolean()])).exactOptional(),
  parts: z.array(z.union([text, z.object({ option: text }), z.object({ advice: text })])).exactOptional(),
});

/** A code of core/base/errors, its general meaning, and what happened in this case. */
export const errorSchema = z.object({
  code: z.string(),
  what: z.string().optional(),
  detail: z.string().optional(),
  remedy: z.string().optional(),
  facts: factsSchema.optional().catch(undefined),
});

/** Not the one of core/base/bytes, which needs Buffer: browsers run this file too. */
function tryParseJson(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return undefined;
  }
}

/** The error that a response body describes, or undefined if it has no known code. */
export function errorOf(body: unknown): LatticeError | undefined {
  const { data } = errorSchema.safeParse(typeof body === 'string' ? tryParseJson(body) : body);
  if (data === undefined || !Object.hasOwn(ERROR_CODES, data.code)) return undefined;
  const code = data.code as ErrorCode;
  return new LatticeError(code, data.detail ?? ERROR_CODES[code].what, {
    facts: data.facts,
    ...(data.remedy && { remedy: data.remedy }),
  });
}

/** The JSON body, or undefined for NOT_FOUND. Rejects with the gateway's error, UNREACHABLE, and as `fetch` if it breaks off. */
export async function readResponse(response: Response): Promise<unknown> {
  const body = tryParseJson(await response.text());
  if (response.ok && body !== undefined) return body;
  const { code, detail, what } = errorSchema.safeParse(body).data ?? {};
  if (code === 'NOT_FOUND') return undefined;
  const unknown = detail ?? what ?? `${response.url} sent an invalid response (HTTP ${response.status}).`;
  throw errorOf(body) ?? new LatticeError('UNREACHABLE', unknown);
}
