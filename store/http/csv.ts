import { escapeName } from '../../core/clients/store-client/index.ts';
import type { ResultSeries, ResultValue, StatementResult } from '../influxql/index.ts';
import type { Encoder } from './encoder.ts';

/**
 * influxd's CSV format: a blank line and a new header for each statement or change of columns; each row starts with the
 * measurement and its tags in line protocol form. Timestamps are ns unless `epoch` sets a unit.
 */
export class CsvEncoder implements Encoder {
  readonly contentType = 'text/csv';
  readonly hasMessages = false;
  readonly #epochUnitNs: bigint;
  #statementId = -1;
  #columns: string | undefined;

  constructor(epochUnitNs: bigint | undefined) {
    this.#epochUnitNs = epochUnitNs ?? 1n;
  }

  rows(statementId: number, series: ResultSeries): string {
    let text = '';
    if (series.isContinued !== true) {
      const columns = rowOf(['name', 'tags', ...series.columns]);
      if (statementId !== this.#statementId || columns !== this.#columns) text = this.#header(columns);
      this.#statementId = statementId;
    }
    const start = [series.name ?? '', tagsOf(series)];
    for (const row of series.values) {
      text += rowOf([...start, ...row.map((value, at) => this.#cell(value, series.isTimed && at === 0))]);
    }
    return text;
  }

  /** A message too late for the HTTP headers becomes a one-column table, `warning` or `error`. */
  end(_statementId: number, { messages = [], error }: Pick<StatementResult, 'messages' | 'error'>): string {
    const all = error === undefined ? messages : [...messages, { level: 'error', text: error }];
    return all.map(({ level, text }) => `${this.#header(rowOf([level]))}${rowOf([text])}`).join('');
  }

  close(): string {
    return '';
  }

  #header(columns: string): string {
    const gap = this.#columns === undefined ? '' : '\n';
    this.#columns = columns;
    return `${gap}${columns}`;
  }

  #cell(value: ResultValue, isStamp: boolean): string {
    if (isStamp) return String((value as bigint) / this.#epochUnitNs);
    return value === null ? '' : String(value);
  }
}

function tagsOf({ tags }: ResultSeries): string {
  return Object.entries(tags ?? {})
    .filter(([, value]) => value !== '')
    .map(([key, value]) => `${escapeName(key)}=${escapeName(value)}`)
    .join(',');
}

/** RFC 4180 as Go's encoding/csv writes it. */
function rowOf(cells: readonly string[]): string {
  const quote = (cell: string): string => (/[",\r\n]|^\s|^\\\.$/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell);
  return `${cells.map(quote).join(',')}\n`;
}
