export type ResultValue = number | bigint | string | boolean | null;

/** If `isTimed`, the first column holds timestamps in ns. */
export interface ResultSeries {
  name?: string;
  tags?: Record<string, string>;
  columns: string[];
  values: ResultValue[][];
  isTimed: boolean;
  /** These rows continue the series sent last. */
  isContinued?: boolean;
}

export interface StatementResult {
  series?: ResultSeries[];
  messages?: { level: string; text: string }[];
  error?: string;
  timeZone?: string;
}
