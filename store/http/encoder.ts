import type { ResultSeries, StatementResult } from '../influxql/index.ts';

/** Streams query results as text. The return values, concatenated, are the response body. */
export interface Encoder {
  readonly contentType: string;
  /** Whether clients look for errors and warnings in the body. */
  readonly hasMessages: boolean;
  /** Encodes rows of a series; `isContinued` appends them to the previous call's. */
  rows(statementId: number, series: ResultSeries, timeZone: string | undefined): string;
  end(statementId: number, outcome: Pick<StatementResult, 'messages' | 'error'>): string;
  close(): string;
}
