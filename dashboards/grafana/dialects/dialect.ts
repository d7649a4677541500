import type { AnnotationQuery, DataTransformerConfig, VariableModel } from '@grafana/grafana-foundation-sdk/dashboard';
import type { Language } from '../data-source.ts';

/** The dashboard variables that filter a query; each is named after its tag. */
export type Scope = readonly ('site' | 'device')[];

/** Placeholder for the field selected in the metric picker. */
export const PICKED = '$metric';

export interface Selection {
  measurement: string;
  field: string;
  scope: Scope;
  /** One series for each value of this tag. */
  by?: 'device' | 'node';
  /** The series' name, shown after the value of `by`. */
  name?: string;
}

/** A panel's query, without its `refId` and data source. */
export type Target = Record<string, unknown>;

export const refIdOf = (index: number): string => String.fromCharCode('A'.charCodeAt(0) + index);

export interface TableQuery {
  targets: Target[];
  transformations: DataTransformerConfig[];
  description: string;
}

export type QueryVariable = Pick<VariableModel, 'regex'> & { query: string };

/** The queries that dashboards need; each query language implements them. */
export interface Dialect {
  language: Language;
  /** One value per interval, and none for an interval without data. `rate` is a counter's increase per second. */
  series(aggregate: 'mean' | 'min' | 'max' | 'rate', selection: Selection): Target;
  /** One value for the whole range. */
  total(aggregate: 'last' | 'min' | 'max' | 'count', selection: Selection): Target;
  /** One value per local day and device. */
  daily(aggregate: 'min' | 'max', selection: Selection): Target;
  /**
   * A counter's increase per local day and device, from its highest value in each hour, which hides a brief drop to zero. A fall
   * to less than half is a reset, after which the whole value counts. A smaller fall counts as nothing.
   */
  dailyConsumption(selection: Selection): Target;
  /** Rows with the columns device, label, location, Time (of a reading) and the metrics. A device may have several rows. */
  lastValues(metrics: readonly string[], scope: Scope): Omit<TableQuery, 'description'>;
  /** Readings per minute in each interval (0 if none), counting all readings or those with the picked metric. */
  readingRate(counted: 'all' | 'picked', selection: Omit<Selection, 'measurement' | 'field'>): Target;
  /** The number of readings in the last minute. */
  recentReadings(scope: Scope): Target;
  /** The columns device, lowest, mean and highest. */
  rangeByDevice(selection: Selection): TableQuery;
  latestReadings(scope: Scope): TableQuery;
  /** Undefined if the store has no strings. */
  texts(selection: Selection): Target | undefined;
  /** Undefined if the data source selects the database. */
  databases(measurement: string): QueryVariable | undefined;
  tagValues(measurement: string, tag: string, scope: Scope): QueryVariable;
  numericMetrics(scope: Scope): QueryVariable;
  /** Hidden variables that reading queries depend on, with their default values. */
  readingVariables(scope: Scope): (QueryVariable & { name: string; usual: string })[];
  alerts(state: 'firing' | 'resolved', scope: Scope): Partial<AnnotationQuery> & Target;
}

export const ALERT_MEASUREMENT = 'alert';

/** Labels are written hourly, so this finds those of all current devices, whatever the time range. */
export const LABEL_WINDOW = '1d';

export const MERGE: DataTransformerConfig = { id: 'merge', options: {} };

/** A lookahead that rejects a reading's header fields, its strings (`NAME_text`) and its raw values (`NAME~raw`). */
export const ONLY_METRICS = '(?!(?:seq|boot|tq|.*_text|.*~raw)$)';

/** Names a series `TAG: NAME`. The metric comes last, where Grafana's unit overrides look for it. */
export function seriesName(tag: string | undefined, { name }: Pick<Selection, 'name'>): string {
  return [tag, name].filter((part) => part !== undefined).join(': ');
}

export function organize(hidden: readonly string[], renameByName: Record<string, string> = {}): DataTransformerConfig {
  const excludeByName = Object.fromEntries(hidden.map((name) => [name, true]));
  return { id: 'organize', options: { excludeByName, renameByName } };
}
