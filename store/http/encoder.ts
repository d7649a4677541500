import type { ResultSeries, StatementResult } from '../influxql/index.ts';

/** Turns the results of a query into text as they come. The texts of all calls, in order, are the body. */
export interface Encoder {
  readonly contentType: string;
  /** Whether clients look for errors and warnings in the body. */
  readonly hasMessages: boolean;
  /** Rows of a series; `isContinued` appends them to those of the last call. */
  rows(statementId: number, series: ResultSeries, timeZone: string | undefined): string;
  /** Ends a statement. */
  end(statementId: number, outcome: Pick<StatementResult, 'messages' | 'error'>): string;
  close(): string;
}
