import type { Answer } from '../../core/clients/store-client/index.ts';
import type { ExactSeries } from './repair/side.ts';
import { querySeries } from './responses.ts';

/** A number that may exceed a double's precision. */
const LONG_NUMBER = /[[,]-?\d{16,}[\],]/;

type Reviver = (key: string, value: unknown, context: { source?: string }) => unknown;

/** A JSON reviver that parses integers beyond 2^53 as BigInt; see https://tc39.es/proposal-json-parse-with-source/ */
const exactly: Reviver = (_key, value, { source }) =>
  typeof value === 'number' && !Number.isSafeInteger(value) && source !== undefined && /^-?\d+$/.test(source)
    ? BigInt(source)
    : value;

interface Results {
  results: { series?: { values?: ExactSeries['rows'][number]['values'][] }[] }[];
}

/** Parses a response with RFC 3339 timestamps, as sent without `epoch`. Throws as querySeries does. */
export function exactSeries(answer: Answer): ExactSeries[] {
  const series = querySeries(answer);
  const { results } = (
    LONG_NUMBER.test(answer.body) ? JSON.parse(answer.body, exactly as never) : { results: [{ series }] }
  ) as Results;
  const exact = results.flatMap((result) => result.series ?? []);
  return series.map(({ tags = {}, columns }, at) => ({
    tags,
    columns: columns.slice(1),
    rows: (exact[at]?.values ?? []).map((row) => ({ timeNs: stampOf(String(row[0])), values: row.slice(1) })),
  }));
}

const NS_PER_MS = 1_000_000n;
const SECONDS_LENGTH = 'YYYY-MM-DDThh:mm:ss'.length;

/** Converts RFC 3339 in UTC, with up to nine decimals, to epoch ns. */
function stampOf(text: string): bigint {
  const fraction = text.slice(SECONDS_LENGTH + 1, -1);
  return BigInt(Date.parse(`${text.slice(0, SECONDS_LENGTH)}Z`)) * NS_PER_MS + BigInt(fraction.padEnd(9, '0'));
}
