import { z } from 'zod';
import { tryParseJson } from '../../core/bytes/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { type Answer, resultSchema } from '../../core/store-client/index.ts';
import type { QuerySeries, StoreUsage } from './types.ts';

const errorSchema = z.object({ error: z.string(), code: z.string().optional() });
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
 * Reads the answer to a write. 400 is final for some of its points; 413 is final for a single one.
 * Throws STORE_AUTH, STORE_UNREACHABLE, FENCED.
 */
export function writeVerdict(answer: Answer): WriteVerdict {
  // Every engine says 204; a 200 is somebody else's page, a proxy's for example.
  if (answer.status === 204) return { type: 'stored' };
  const reason = reasonOf(answer.body);
  if (answer.status === 401 || answer.status === 403) throw new LatticeError('STORE_AUTH', `${reason}.`);
  if (answer.status === 409 && codeIn(answer.body) === 'FENCED') throw new LatticeError('FENCED', `${reason}.`);
  if (answer.status === 404 && reason.startsWith('database not found')) return { type: 'noDatabase' };
  if (answer.isFromInflux && (answer.status === 400 || answer.status === 413)) return { type: 'refused', reason };
  throw unexpected(answer);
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

function unexpected(answer: Answer): LatticeError {
  return new LatticeError('STORE_UNREACHABLE', `The store returned HTTP ${answer.status}: ${reasonOf(answer.body)}.`);
}

const REASON_LENGTH_MAX = 500;

function reasonOf(body: string): string {
  const parsed = errorSchema.safeParse(tryParseJson(body));
  const reason = parsed.success ? parsed.data.error : body.trim() || 'no reason given';
  return reason.slice(0, REASON_LENGTH_MAX);
}

function codeIn(body: string): string | undefined {
  return errorSchema.safeParse(tryParseJson(body)).data?.code;
}
