import type { RE2JS } from 're2js';
/** Statements of InfluxQL as a typed tree. https://docs.influxdata.com/influxdb/v1/query_language/spec/ */
export type CompareOp = '=' | '!=' | '<' | '<=' | '>' | '>=' | '=~' | '!~';
export type ArithmeticOp = '+' | '-' | '*' | '/' | '%' | '&' | '|' | '^';
export type LogicOp = 'AND' | 'OR';
export type BinaryOp = CompareOp | ArithmeticOp | LogicOp;

export type Cast = 'field' | 'tag' | 'float' | 'integer' | 'string' | 'boolean';
/** What a value is, the widest first: where several measurements disagree about a name, the wider type counts. */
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
  /** As written; after the plan is made it is the type that the name has, or nothing when nothing has that name. */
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
  /** Stood in parentheses, which messages show again. */
  isGrouped?: boolean;
}

export interface SelectField {
  expr: Expr;
  alias?: string;
}

/** Measurements of a database. */
export interface MeasurementSource {
  type: 'measurement';
  database?: string;
  policy?: string;
  match: string | RE2JS;
}

export type Source = MeasurementSource | { type: 'subquery'; statement: SelectStatement };

/** Where SELECT INTO writes; without a name, to the name that the points come from. */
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
  /** What cannot be grouped by; the statement says so when it is run. */
  | { type: 'invalid'; reason: string };

export interface TimeDimension {
  type: 'time';
  intervalNs: bigint;
  /** `now` starts a window at the time of the query. */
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
  /** Rows of each series; limit 0 is all. */
  rows: Page;
  series: Page;
  timeZone?: string;
}

/** What the SHOW statements about one database have in common. */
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
  /** 0 keeps for ever. */
  durationNs?: bigint;
  isDefault?: boolean;
}
