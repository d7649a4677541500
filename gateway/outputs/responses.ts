import { z } from 'zod';
import { tryParseJson } from '../../core/bytes/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { type Answer, RetryLaterError, resultSchema } from '../../core/store-client/index.ts';
import { codeIn, reasonOf, rejectsPoints } from './error-body.ts';
import type { QuerySeries, StoreUsage } from './types.ts';

const resultsSchema = z.object({ results: z.array(resultSchema) });

const usageSchema = z.object({
  series: z.number(),
  measurements: z.number(),
  bytes: z.number(),
  pointsWritten: z.number(),
});

/** What became of a write. */
export type WriteVerdict = { type: 'stored' } | { type: 'refused'; reason: string } | { type: 'noDatabase' };

/**
 * Reads the answer to a write of `lineCount` lines. `refused` is final for a single line; more are to be sent again in halves.
 * Throws STORE_AUTH, STORE_MISCONFIGURED, STORE_UNREACHABLE, FENCED.
 */
export function writeVerdict(answer: Answer, lineCount: number): WriteVerdict {
  // Every engine says 204; a 200 is somebody else's page, a proxy's for example.
  if (answer.status === 204) return { type: 'stored' };
  const reason = reasonOf(answer.body);
  if (answer.status === 401 || answer.status === 403) throw new LatticeError('STORE_AUTH', `${reason}.`);
  if (answer.status === 409 && codeIn(answer.body) === 'FENCED') throw new LatticeError('FENCED', `${reason}.`);
  if (answer.status === 404 && reason.startsWith('database not found')) return { type: 'noDatabase' };
  // A proxy's size limit is a reason to send less at once, but never to give up a point.
  if (rejectsPoints(answer) || (answer.status === 413 && lineCount > 1)) return { type: 'refused', reason };
  if (answer.status >= 500 || answer.status === 408 || answer.status === 429 || answer.retryAfterMs !== undefined)
    throw unexpected(answer);
  throw new LatticeError(
    'STORE_MISCONFIGURED',
    `The store's URL answered a write with HTTP ${answer.status}: ${reason}.`,
  );
}

/** Reads the answer to a query of one statement. Throws QUERY_SYNTAX, QUERY_UNSUPPORTED, STORE_AUTH, STORE_UNREACHABLE. */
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

/** Reads what our store tells at /health. Throws STORE_UNREACHABLE, and QUERY_UNSUPPORTED when it is another store. */
export function usageIn(answer: Answer): StoreUsage {
  if (answer.status !== 200) throw unexpected(answer);
  const usage = usageSchema.safeParse(tryParseJson(answer.body));
  if (usage.success) return usage.data;
  throw new LatticeError('QUERY_UNSUPPORTED', 'This store does not report its usage at /health.');
}

/** When our store was started, by what it tells at /health; undefined for another store. */
export function startedMsIn(answer: Answer): number | undefined {
  return answer.status === 200
    ? z.object({ startedMs: z.number() }).safeParse(tryParseJson(answer.body)).data?.startedMs
    : undefined;
}

/** Our store says `not supported by the embedded store`; influxd says that a function is undefined. */
const UNSUPPORTED = /not supported|undefined function|unsupported/i;

function queryError(reason: string): LatticeError {
  const code = UNSUPPORTED.test(reason) ? 'QUERY_UNSUPPORTED' : 'QUERY_SYNTAX';
  return new LatticeError(code, `${reason}.`);
}

/** STORE_UNREACHABLE with the server's reason, and the wait that it asks for. */
export function unexpected({ status, body, retryAfterMs }: Answer): LatticeError {
  const detail = `The store returned HTTP ${status}: ${reasonOf(body)}.`;
  return retryAfterMs === undefined
    ? new LatticeError('STORE_UNREACHABLE', detail)
    : new RetryLaterError(`${detail} Retrying after ${Math.ceil(retryAfterMs / 1_000)} s.`, retryAfterMs);
}
