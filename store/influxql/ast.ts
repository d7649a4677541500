import type { RE2JS } from 're2js';
/** Statements of InfluxQL as a typed tree. https://docs.influxdata.com/influxdb/v1/query_language/spec/ */
export type CompareOp = '=' | '!=' | '<' | '<=' | '>' | '>=' | '=~' | '!~';
type ArithmeticOp = '+' | '-' | '*' | '/' | '%' | '&' | '|' | '^';
export type LogicOp = 'AND' | 'OR';
export type BinaryOp = CompareOp | ArithmeticOp | LogicOp;

export type Cast = 'field' | 'tag' | 'float' | 'integer' | 'string' | 'boolean';
/** Widest first. If measurements disagree on a name's type, the wider type wins. */
export type DataType = 'float' | 'integer' | 'string' | 'boolean' | 'tag';

export type Expr =
  | RefExpr
  | CallExpr
  | BinaryExpr
  | { type: 'number'; value: number }
  | { type: 'integer'; value: bigint }
  | { type: 'string'; value: string }
  | { type: 'boolean'; value: boolean }
  | { type: 'duration'; ns: bigint }
  | { type: 'regex'; regex: RE2JS }
  | { type: 'wildcard'; only?: 'field' | 'tag' };

export interface RefExpr {
  type: 'ref';
  name: string;
  /** The cast as written. Planning replaces it with the resolved type, or undefined for an unknown name. */
  cast?: Cast;
}

export interface CallExpr {
  type: 'call';
  name: string;
  args: Expr[];
}

export interface BinaryExpr {
  type: 'binary';
  op: BinaryOp;
  left: Expr;
  right: Expr;
  /** Written in parentheses, which error messages reproduce. */
  isGrouped?: boolean;
}

export interface SelectField {
  expr: Expr;
  alias?: string;
}

export interface MeasurementSource {
  type: 'measurement';
  database?: string;
  policy?: string;
  match: string | RE2JS;
}

export type Source = MeasurementSource | { type: 'subquery'; statement: SelectStatement };

/** The target of SELECT INTO; without a name, the source measurement's name is used. */
export interface Target {
  database?: string;
  policy?: string;
  name?: string;
}

export type Dimension =
  | { type: 'tag'; name: string }
  | { type: 'wildcard' }
  | { type: 'regex'; regex: RE2JS }
  | TimeDimension
  /** An invalid GROUP BY term, reported when the statement runs. */
  | { type: 'invalid'; reason: string };

interface TimeDimension {
  type: 'time';
  intervalNs: bigint;
  /** `now` aligns the windows to the query time. */
  offsetNs: bigint | 'now';
}

export type Fill = 'null' | 'none' | 'previous' | 'linear' | number;

export interface Page {
  limit: number;
  offset: number;
}

export interface SelectStatement {
  type: 'select';
  fields: SelectField[];
  target?: Target;
  sources: Source[];
  where?: Expr;
  groupBy: Dimension[];
  fill: Fill;
  isDescending: boolean;
  /** Whether ORDER BY was written. */
  isOrdered: boolean;
  /** LIMIT and OFFSET per series; limit 0 means no limit. */
  rows: Page;
  series: Page;
  timeZone?: string;
}

interface ShowBase {
  database?: string;
  sources: MeasurementSource[];
  where?: Expr;
  rows: Page;
}

export type KeyMatch = { names: string[]; isNegated: boolean } | { regex: RE2JS; isNegated: boolean };

export interface CardinalityStatement extends ShowBase {
  type: 'showCardinality';
  of: 'SERIES' | 'MEASUREMENT' | 'TAG KEY' | 'TAG VALUES' | 'FIELD KEY';
  isExact: boolean;
  /** Only for TAG VALUES. */
  key?: KeyMatch;
  groupBy: Dimension[];
}

export type Statement =
  | SelectStatement
  | CardinalityStatement
  | { type: 'showDatabases' }
  | ({ type: 'showMeasurements' } & ShowBase)
  | ({ type: 'showTagKeys' } & ShowBase)
  | ({ type: 'showTagValues'; key: KeyMatch } & ShowBase)
  | ({ type: 'showFieldKeys' } & ShowBase)
  | ({ type: 'showSeries' } & ShowBase)
  | { type: 'showPolicies'; database?: string }
  | { type: 'createDatabase'; name: string; policy?: PolicyOptions & { name?: string } }
  | { type: 'dropDatabase'; name: string }
  | { type: 'dropMeasurement'; name: string }
  | { type: 'dropSeries' | 'delete'; sources: MeasurementSource[]; where?: Expr }
  | { type: 'showQueries' }
  | { type: 'showUsers' }
  | { type: 'showGrants'; username: string }
  | { type: 'killQuery'; id: number }
  | ({ type: 'createPolicy' | 'alterPolicy'; name: string; database: string } & PolicyOptions)
  | { type: 'dropPolicy'; name: string; database: string };

export interface PolicyOptions {
  /** 0 keeps points forever. */
  durationNs?: bigint;
  isDefault?: boolean;
}
