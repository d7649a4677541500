import { type ResultSeries, type ResultValue, type StatementResult, zoneOffsetNs } from '../influxql/index.ts';
import type { Encoder } from './encoder.ts';

export interface JsonOptions {
  /** The unit of integer timestamps; undefined gives RFC 3339. */
  epochUnitNs: bigint | undefined;
  isPretty: boolean;
  /** For `chunked`: one document per series and per this many rows. */
  chunkRows?: number | undefined;
}

const PRETTY_INDENT = '    ';
/** How many brackets are open within `{"results":[{"series":[{"values":[`. */
const DEPTH = { none: 0, results: 2, result: 3, seriesList: 4, series: 5, values: 6 } as const;

/**
 * Encodes /query responses as JSON, keeping all digits of integers beyond 2^53. Keys are in influxd's order, which Grafana's
 * streaming parser relies on. `partial`, `messages` and `error` follow the rows, which allows streaming.
 */
export class JsonEncoder implements Encoder {
  readonly contentType = 'application/json';
  readonly hasMessages = true;
  readonly #options: JsonOptions;
  readonly #closers: string[] = [];
  #isFirst = true;
  #rowsInChunk = 0;
  #text = '';

  constructor(options: JsonOptions) {
    this.#options = options;
  }

  rows(statementId: number, series: ResultSeries, timeZone: string | undefined): string {
    const { epochUnitNs, chunkRows = Number.POSITIVE_INFINITY } = this.#options;
    const { values, isTimed } = series;
    if (series.isContinued !== true) this.#openSeries(statementId, series);
    for (let from = 0; from < values.length;) {
      if (this.#rowsInChunk === chunkRows) {
        this.#markPartial(DEPTH.series);
        this.#openSeries(statementId, series);
      }
      if (this.#closers.length < DEPTH.values) this.#open('[', 'values');
      const rows = values.slice(from, from + chunkRows - this.#rowsInChunk);
      this.#items(rows.map((row) => encodeRow(row, isTimed, epochUnitNs, timeZone)));
      from += rows.length;
      this.#rowsInChunk += rows.length;
    }
    return this.#take();
  }

  end(statementId: number, { messages, error }: Pick<StatementResult, 'messages' | 'error'>): string {
    if (error !== undefined && this.#closers.length >= DEPTH.series) {
      this.#markPartial(DEPTH.series);
      // Puts the error in a chunk of its own, since clients of a chunked response may not look for an error beside rows.
      if (this.#options.chunkRows !== undefined) this.#endChunk();
    }
    this.#openResult(statementId);
    this.#closeTo(DEPTH.result);
    this.#property('messages', messages);
    this.#property('error', error);
    this.#closeTo(this.#options.chunkRows === undefined ? DEPTH.results : DEPTH.none);
    return this.#take();
  }

  close(): string {
    if (this.#options.chunkRows === undefined) this.#openResults();
    this.#closeTo(DEPTH.none);
    return this.#take();
  }

  #openResults(): void {
    if (this.#closers.length > DEPTH.none) return;
    this.#text += '{';
    this.#closers.push('}');
    this.#isFirst = true;
    this.#open('[', 'results');
  }

  #openResult(statementId: number): void {
    if (this.#closers.length >= DEPTH.result) return;
    this.#openResults();
    this.#open('{');
    this.#property('statement_id', statementId);
  }

  #openSeries(statementId: number, { name, tags, columns }: ResultSeries): void {
    if (this.#options.chunkRows !== undefined && this.#closers.length >= DEPTH.series) this.#endChunk();
    this.#openResult(statementId);
    if (this.#closers.length < DEPTH.seriesList) this.#open('[', 'series');
    this.#closeTo(DEPTH.seriesList);
    this.#open('{');
    this.#property('name', name);
    this.#property('tags', tags);
    this.#property('columns', columns);
    this.#rowsInChunk = 0;
  }

  #endChunk(): void {
    this.#markPartial(DEPTH.result);
    this.#closeTo(DEPTH.none);
  }

  #markPartial(depth: number): void {
    this.#closeTo(depth);
    this.#property('partial', true);
  }

  #open(bracket: '{' | '[', key?: string): void {
    this.#text += `${this.#start(key)}${bracket}`;
    this.#closers.push(bracket === '{' ? '}' : ']');
    this.#isFirst = true;
  }

  #closeTo(depth: number): void {
    while (this.#closers.length > depth) {
      const closer = this.#closers.pop();
      this.#text += `${this.#isFirst ? '' : this.#lineBreak()}${closer}${this.#closers.length === 0 ? '\n' : ''}`;
      this.#isFirst = false;
    }
  }

  #property(key: string, value: unknown): void {
    if (value !== undefined) this.#text += `${this.#start(key)}${this.#stringify(value)}`;
  }

  #items(items: readonly unknown[]): void {
    if (this.#options.isPretty) for (const item of items) this.#text += `${this.#start()}${this.#stringify(item)}`;
    else this.#text += `${this.#start()}${JSON.stringify(items).slice(1, -1)}`;
  }

  /** The comma, line break and key that precede a property or item. */
  #start(key?: string): string {
    const start = `${this.#isFirst ? '' : ','}${this.#lineBreak()}`;
    this.#isFirst = false;
    return key === undefined ? start : `${start}"${key}":${this.#options.isPretty ? ' ' : ''}`;
  }

  #stringify(value: unknown): string {
    if (!this.#options.isPretty) return JSON.stringify(value);
    return JSON.stringify(value, null, PRETTY_INDENT).replaceAll('\n', this.#lineBreak());
  }

  #lineBreak(): string {
    return this.#options.isPretty ? `\n${PRETTY_INDENT.repeat(this.#closers.length)}` : '';
  }

  #take(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}

function encodeRow(
  row: readonly ResultValue[],
  isTimed: boolean,
  epochUnitNs: bigint | undefined,
  timeZone: string | undefined,
): unknown[] {
  const encoded: unknown[] = row.slice();
  for (let column = 0; column < row.length; column++) {
    const value = row[column];
    if (typeof value !== 'bigint') continue;
    if (!isTimed || column > 0) encoded[column] = exactNumber(value);
    else encoded[column] = epochUnitNs === undefined ? rfc3339(value, timeZone) : exactNumber(value / epochUnitNs);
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
const NS_PER_MINUTE = 60_000_000_000n;
const MINUTES_PER_HOUR = 60;

/** Caches the last timestamp's minute: date formatting is slow, and adjacent rows usually share it. */
let minute = { startNs: 0n, endNs: 0n, text: '' };

/** Go's RFC3339Nano, which trims trailing zeros; in local time if a zone is given. */
function rfc3339(timeNs: bigint, timeZone?: string): string {
  const offsetNs = timeZone === undefined ? 0n : zoneOffsetNs(timeZone, timeNs);
  const localNs = timeNs + offsetNs;
  if (localNs < minute.startNs || localNs >= minute.endNs) {
    const startNs = localNs - (((localNs % NS_PER_MINUTE) + NS_PER_MINUTE) % NS_PER_MINUTE);
    const text = new Date(Number(startNs / NS_PER_MS)).toISOString().slice(0, 17);
    minute = { startNs, endNs: startNs + NS_PER_MINUTE, text };
  }
  const digits = String(localNs - minute.startNs).padStart(11, '0');
  let end = digits.length;
  while (end > 2 && digits[end - 1] === '0') end--;
  return `${minute.text}${digits.slice(0, 2)}${end === 2 ? '' : `.${digits.slice(2, end)}`}${offsetText(offsetNs)}`;
}

function offsetText(offsetNs: bigint): string {
  if (offsetNs === 0n) return 'Z';
  const minutes = Math.abs(Number(offsetNs / NS_PER_MINUTE));
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${offsetNs < 0n ? '-' : '+'}${two(Math.floor(minutes / MINUTES_PER_HOUR))}:${two(minutes % MINUTES_PER_HOUR)}`;
}
