import { type ResultSeries, type ResultValue, zoneOffsetNs } from '../influxql/index.ts';
import { isLong, type NumberedResult, PIECE_ROWS } from './chunks.ts';

export interface JsonOptions {
  /** Stamps as whole numbers of this many ns; RFC 3339 when left out. */
  epochUnitNs: bigint | undefined;
  isPretty: boolean;
}

const PRETTY_INDENT = 4;

/** The answers of /query as JSON. Whole numbers beyond 2^53 keep all their digits. */
export class JsonEncoder {
  readonly contentType = 'application/json';
  readonly #options: JsonOptions;

  constructor(options: JsonOptions) {
    this.#options = options;
  }

  encode(results: readonly NumberedResult[]): string {
    const { epochUnitNs, isPretty } = this.#options;
    const body = { results: results.map((one) => encodeResult(one, epochUnitNs)) };
    return `${JSON.stringify(body, null, isPretty ? PRETTY_INDENT : 0)}\n`;
  }

  /** The same text in pieces that take little time each; one that is indented is for people, and comes as a whole. */
  *pieces(results: readonly NumberedResult[]): Generator<string> {
    const { epochUnitNs, isPretty } = this.#options;
    if (isPretty || !isLong(results)) {
      yield this.encode(results);
      return;
    }
    yield '{"results":[';
    for (const [at, one] of results.entries()) {
      const { series = [], ...rest } = one.result;
      // The series stand behind the number, and all else behind them.
      const start = `{"statement_id":${one.statementId}`;
      yield at === 0 ? start : `,${start}`;
      for (const [place, each] of series.entries()) {
        yield place === 0 ? ',"series":[' : ',';
        yield* piecesOf(each, epochUnitNs, rest.timeZone);
      }
      if (series.length > 0) yield ']';
      yield JSON.stringify(encodeResult({ ...one, result: rest }, epochUnitNs)).slice(start.length);
    }
    yield ']}\n';
  }
}

function* piecesOf(
  { values, ...series }: ResultSeries,
  epochUnitNs: bigint | undefined,
  timeZone: string | undefined,
): Generator<string> {
  yield JSON.stringify(encodeSeries({ ...series, values: [] }, epochUnitNs, timeZone)).slice(0, -1);
  for (let from = 0; from < values.length; from += PIECE_ROWS) {
    const rows = values.slice(from, from + PIECE_ROWS);
    const encoded = rows.map((row) => encodeRow(row, series.isTimed, epochUnitNs, timeZone));
    yield `${from === 0 ? ',"values":[' : ','}${JSON.stringify(encoded).slice(1, -1)}`;
  }
  yield values.length === 0 ? '}' : ']}';
}

function encodeResult(
  { statementId, result, isPartial }: NumberedResult,
  epochUnitNs: bigint | undefined,
): Record<string, unknown> {
  return {
    statement_id: statementId,
    ...(result.series !== undefined && result.series.length > 0
      ? { series: result.series.map((series) => encodeSeries(series, epochUnitNs, result.timeZone)) }
      : {}),
    ...(result.messages === undefined ? {} : { messages: result.messages }),
    ...(isPartial === true ? { partial: true } : {}),
    ...(result.error === undefined ? {} : { error: result.error }),
  };
}

/** Keys in influxd's order, which Grafana's streaming parser relies on: name, tags, columns, values. */
function encodeSeries(
  series: ResultSeries & { isPartial?: boolean },
  epochUnitNs: bigint | undefined,
  timeZone: string | undefined,
): Record<string, unknown> {
  return {
    ...(series.name === undefined ? {} : { name: series.name }),
    ...(series.tags === undefined ? {} : { tags: series.tags }),
    columns: series.columns,
    ...(series.values.length === 0
      ? {}
      : { values: series.values.map((row) => encodeRow(row, series.isTimed, epochUnitNs, timeZone)) }),
    ...(series.isPartial === true ? { partial: true } : {}),
  };
}

function encodeRow(
  row: readonly ResultValue[],
  isTimed: boolean,
  epochUnitNs: bigint | undefined,
  timeZone: string | undefined,
): unknown[] {
  const encoded: unknown[] = [];
  for (let column = 0; column < row.length; column++) {
    const value = row[column];
    if (typeof value !== 'bigint') encoded.push(value);
    else if (!isTimed || column > 0) encoded.push(exactNumber(value));
    else encoded.push(epochUnitNs === undefined ? rfc3339(value, timeZone) : exactNumber(value / epochUnitNs));
  }
  return encoded;
}

/** JSON.rawJSON: https://tc39.es/proposal-json-parse-with-source/ */
const { rawJSON } = JSON as unknown as { rawJSON(text: string): unknown };

function exactNumber(value: bigint): unknown {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : rawJSON(value.toString());
}

const NS_PER_MS = 1_000_000n;
const NS_PER_S = 1_000_000_000n;

const NS_PER_MINUTE = 60_000_000_000n;
const MINUTES_PER_HOUR = 60;

/** Go's RFC3339Nano: as many decimals as there are digits, none for a whole second; in a zone's local time if one is given. */
export function rfc3339(timeNs: bigint, timeZone?: string): string {
  const offsetNs = timeZone === undefined ? 0n : zoneOffsetNs(timeZone, timeNs);
  const fraction = ((timeNs % NS_PER_S) + NS_PER_S) % NS_PER_S;
  const seconds = new Date(Number((timeNs + offsetNs - fraction) / NS_PER_MS)).toISOString().slice(0, 19);
  const decimals = fraction === 0n ? '' : `.${fraction.toString().padStart(9, '0').replace(/0+$/, '')}`;
  return `${seconds}${decimals}${offsetText(offsetNs)}`;
}

function offsetText(offsetNs: bigint): string {
  if (offsetNs === 0n) return 'Z';
  const minutes = Math.abs(Number(offsetNs / NS_PER_MINUTE));
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${offsetNs < 0n ? '-' : '+'}${two(Math.floor(minutes / MINUTES_PER_HOUR))}:${two(minutes % MINUTES_PER_HOUR)}`;
}
