import { escapeName } from '../../core/store-client/index.ts';
import type { ResultSeries, ResultValue } from '../influxql/index.ts';
import { chunksOf, isLong, type NumberedResult, PIECE_ROWS } from './chunks.ts';

/**
 * Answers in influxd's form of CSV: a header for each statement and each change of columns, after an empty line, and in
 * front of each row the measurement and its tags as line protocol writes them. Stamps are ns unless `epoch` names a unit.
 */
export class CsvEncoder {
  readonly contentType = 'text/csv';
  readonly #epochUnitNs: bigint;
  #statementId = -1;
  #columns: string | undefined;

  constructor(epochUnitNs: bigint | undefined) {
    this.#epochUnitNs = epochUnitNs ?? 1n;
  }

  encode(results: readonly NumberedResult[]): string {
    let text = '';
    for (const { statementId, result } of results) {
      for (const series of result.series ?? []) {
        const columns = rowOf(['name', 'tags', ...series.columns]);
        if (statementId !== this.#statementId || columns !== this.#columns) {
          text += `${this.#columns === undefined ? '' : '\n'}${columns}`;
        }
        this.#statementId = statementId;
        this.#columns = columns;
        const start = [series.name ?? '', tagsOf(series)];
        for (const row of series.values) {
          text += rowOf([...start, ...row.map((value, at) => this.#cell(value, series.isTimed && at === 0))]);
        }
      }
    }
    return text;
  }

  /** The same text in pieces that take little time each. */
  *pieces(results: readonly NumberedResult[]): Generator<string> {
    if (!isLong(results)) yield this.encode(results);
    else for (const result of results) for (const part of chunksOf(result, PIECE_ROWS)) yield this.encode([part]);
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
