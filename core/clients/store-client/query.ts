import { z } from 'zod';
import { tryParseJson } from '../../base/bytes/index.ts';
import { systemClock } from '../../base/time/index.ts';
import { HttpClient, type HttpTarget, unreachableAt } from './http-client.ts';

const isCell = (cell: unknown): boolean =>
  cell === null || Number.isFinite(cell) || typeof cell === 'string' || typeof cell === 'boolean';
/** Checked by hand, since a schema for each cell takes several times as long as parsing the JSON. */
const rowsSchema = z.custom<(string | number | boolean | null)[][]>(
  (rows) => Array.isArray(rows) && rows.every((row) => Array.isArray(row) && row.every(isCell)),
);

const seriesSchema = z.object({
  name: z.string().optional(),
  tags: z.record(z.string(), z.string()).optional(),
  columns: z.array(z.string()),
  values: rowsSchema.default([]),
});
export type Series = z.output<typeof seriesSchema>;

/** The result of one statement in a response of the InfluxDB 1.x API. */
export const resultSchema = z.object({
  error: z.string().optional(),
  series: z.array(seriesSchema).default([]),
  messages: z.array(z.object({ level: z.string(), text: z.string() })).optional(),
});
export const responseSchema = z.object({ error: z.string().optional(), results: z.array(resultSchema).default([]) });

/**
 * Runs one InfluxQL statement on a connection of its own, with timestamps in epoch ms. `result` is undefined when the body is not a
 * query response. Rejects with STORE_UNREACHABLE.
 */
export async function queryOnce(
  store: HttpTarget,
  db: string,
  statement: string,
): Promise<{ status: number; result: z.output<typeof resultSchema> | undefined }> {
  const client = new HttpClient(store, { clock: systemClock });
  try {
    const parameters = { q: statement, db, epoch: 'ms' };
    const { status, body } = await client.send({ method: 'GET', path: '/query', parameters });
    const { data } = responseSchema.safeParse(tryParseJson(body));
    const first = data?.results[0];
    return { status, result: data && { error: data.error ?? first?.error, series: first?.series ?? [] } };
  } catch (cause) {
    throw unreachableAt(store.url, cause);
  } finally {
    client.close();
  }
}
