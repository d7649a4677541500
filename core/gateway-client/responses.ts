import { z } from 'zod';
import { tryParseJson } from '../bytes/index.ts';
import { ERROR_CODES, type ErrorCode, LatticeError, messageOf } from '../errors/index.ts';

const errorSchema = z.object({ code: z.string(), what: z.string().optional(), detail: z.string().optional() });

/**
 * What a gateway answered, as JSON; undefined for what is not there. Throws what the gateway says, else UNREACHABLE. An answer that breaks off
 * is none: see lost().
 */
export async function answerOf(response: Response, isChange: boolean): Promise<unknown> {
  const text = await response.text().catch((cause: unknown) => {
    throw lost(response.url, isChange, cause);
  });
  const body = tryParseJson(text);
  if (response.ok) return body;
  const { code = 'UNREACHABLE', detail, what } = errorSchema.safeParse(body).data ?? {};
  if (code === 'NOT_FOUND') return undefined;
  const known = Object.hasOwn(ERROR_CODES, code) ? (code as ErrorCode) : 'UNREACHABLE';
  throw new LatticeError(known, detail ?? what ?? `${response.url} returned HTTP ${response.status}.`);
}

/** No answer came: what was read was not, and what was changed may have been. */
export function lost(url: string, isChange: boolean, cause: unknown): LatticeError {
  const what = `${new URL(url).origin} did not respond: ${messageOf(cause)}.`;
  return new LatticeError(isChange ? 'COORDINATION_TIMEOUT' : 'UNREACHABLE', what, { cause });
}
