import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { type Answer, RetryLaterError, resultSchema } from '../../core/clients/store-client/index.ts';
import { codeIn, reasonOf, rejectsPoints } from './error-body.ts';
import type { QuerySeries, StoreUsage } from './types.ts';

const resultsSchema = z.object({ results: z.array(resultSchema) });

const usageSchema = z.object({
  series: z.number(),
  measurements: z.number(),
  bytes: z.number(),
  pointsWritten: z.number(),
});

export type WriteVerdict = { type: 'stored' } | { type: 'refused'; reason: string } | { type: 'noDatabase' };

/**
 * Classifies the response to a write. `refused` is final for a single line; a larger request must be bisected. Throws STORE_AUTH,
 * STORE_MISCONFIGURED, STORE_UNREACHABLE, FENCED.
 */
export function writeVerdict(answer: Answer, lineCount: number): WriteVerdict {
  // Every engine returns 204; a 200 comes from something else, such as a proxy.
  if (answer.status === 204) return { type: 'stored' };
  const reason = reasonOf(answer.body);
  if (answer.status === 401 || answer.status === 403) throw new LatticeError('STORE_AUTH', `${reason}.`);
  if (answer.status === 409 && codeIn(answer.body) === 'FENCED') throw new LatticeError('FENCED', `${reason}.`);
  if (answer.status === 404 && reason.startsWith('database not found')) return { type: 'noDatabase' };
  // Treats any 413 for several lines as a refusal, so that the request is split. A proxy's 413 never drops a single point.
  if (rejectsPoints(answer) || (answer.status === 413 && lineCount > 1)) return { type: 'refused', reason };
  if (answer.status >= 500 || answer.status === 408 || answer.status === 429 || answer.retryAfterMs !== undefined)
    throw unexpected(answer);
  throw new LatticeError(
    'STORE_MISCONFIGURED',
    `The store's URL answered a write with HTTP ${answer.status}: ${reason}.`,
  );
}

/** Throws QUERY_SYNTAX, QUERY_UNSUPPORTED, STORE_AUTH, STORE_UNREACHABLE. */
export function querySeries(answer: Answer): QuerySeries[] {
  if (answer.status === 401 || answer.status === 403) throw new LatticeError('STORE_AUTH', `${reasonOf(answer.body)}.`);
  if (answer.status === 400) throw queryError(reasonOf(answer.body));
  if (answer.status !== 200) throw unexpected(answer);
  const parsed = resultsSchema.safeParse(tryParseJson(answer.body));
  if (!parsed.success) throw new LatticeError('STORE_UNREACHABLE', 'The store returned an invalid query response.');
  return parsed.data.results.flatMap((result) => {
    if (result.error !== undefined) throw queryError(result.error);
    return result.series.map(({ name, tags, columns, values }) => ({
      ...(name === undefined ? {} : { name }),
      ...(tags === undefined ? {} : { tags }),
      columns,
      values,
    }));
  });
}

/** Parses the embedded store's /health. Throws STORE_UNREACHABLE, or QUERY_UNSUPPORTED for another engine. */
export function usageIn(answer: Answer): StoreUsage {
  if (answer.status !== 200) throw unexpected(answer);
  const usage = usageSchema.safeParse(tryParseJson(answer.body));
  if (usage.success) return usage.data;
  throw new LatticeError('QUERY_UNSUPPORTED', 'This store does not report its usage at /health.');
}

/** The start time in the embedded store's /health; undefined for another engine. */
export function startedMsIn(answer: Answer): number | undefined {
  return answer.status === 200
    ? z.object({ startedMs: z.number() }).safeParse(tryParseJson(answer.body)).data?.startedMs
    : undefined;
}

/** Matches the error for an unsupported query: `not supported` from the embedded store, `undefined function` from InfluxDB. */
const UNSUPPORTED = /not supported|undefined function|unsupported/i;

function queryError(reason: string): LatticeError {
  const code = UNSUPPORTED.test(reason) ? 'QUERY_UNSUPPORTED' : 'QUERY_SYNTAX';
  return new LatticeError(code, `${reason}.`);
}

export function unexpected({ status, body, retryAfterMs }: Answer): LatticeError {
  const detail = `The store returned HTTP ${status}: ${reasonOf(body)}.`;
  return retryAfterMs === undefined
    ? new LatticeError('STORE_UNREACHABLE', detail)
    : new RetryLaterError(`${detail} Retrying after ${Math.ceil(retryAfterMs / 1_000)} s.`, retryAfterMs);
}
