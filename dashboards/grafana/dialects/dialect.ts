// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Grafana's variable syntax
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

/** `usual` is the default value. `$__all` stands for all choices. */
export type HiddenVariable = QueryVariable & { name: string; usual?: string };

export type PanelQuery = Omit<TableQuery, 'description'>;

/** The quantities that have a chart of their own. */
export const CHARTED = ['temperature', 'humidity'] as const;

/** The columns of the current values. gateway/features/sensor-list assigns the sensors to them. */
export const CURRENT = [...CHARTED, 'co2', 'moisture', 'power', 'contact', 'door', 'battery'] as const;

/** The queries that dashboards need; each query language implements them. */
export interface Dialect {
  language: Language;
  /** One value per interval, and none for an interval without data. `rate` is a counter's increase per second. */
  series(aggregate: 'mean' | 'min' | 'max' | 'rate', selection: Selection): Target;
  /** One value for the whole range. */
  total(aggregate: 'last' | 'min' | 'max' | 'count', selection: Selection): Target;
  /** One value per local day and device. */
  daily(aggregate: 'min' | 'max', selection: Selection): Target;
  /** The sum of a stored consumption field per local day and counter: of those in kWh, or of all others. */
  consumption(field: 'amount' | 'exported', isEnergy: boolean): Target;
  /** One value for each local day and counter that has the flag. */
  flaggedDays(flag: 'doubtful' | 'unknown', name: string): Target;
  /** The mean per interval of each sensor of a quantity, in the quantity's unit. */
  quantity(name: (typeof CHARTED)[number]): PanelQuery;
  /** The last value, and its time in the field `timeField`. A state's may be from before the range. */
  last(selection: Selection): { targets: Target[]; timeField: string };
  /** The last value of each interval, and the one from before the range. Empty unless the picked metric is a state. */
  states(selection: Selection): Target;
  /** Partial rows with the keys device and row, and the columns label, location, sensor, live, Time (of a reading) and CURRENT. */
  lastValues(): PanelQuery;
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
  /** A column of the sensor list. `pattern` is a regular expression with the groups `value` and, optionally, `text`. */
  listed(column: string, filters: readonly ('device' | 'metric')[], pattern?: string): QueryVariable;
  /** The hidden variables that come before the device and metric pickers, and after them. */
  readingVariables(scope: Scope): { before: HiddenVariable[]; after: HiddenVariable[] };
  alerts(state: 'firing' | 'resolved', scope: Scope): Partial<AnnotationQuery> & Target;
}

export const ALERT_MEASUREMENT = 'alert';

/** The days for which the picked metric holds without a reading; 0 unless it is a state. The zero covers an empty variable. */
export const HELD_DAYS = '0${held}';

export const MERGE: DataTransformerConfig = { id: 'merge', options: {} };

/** Names a series `TAG: NAME`. The metric comes last, where Grafana's unit overrides look for it. */
export function seriesName(tag: string | undefined, { name }: Pick<Selection, 'name'>): string {
  return [tag, name].filter((part) => part !== undefined).join(': ');
}

export function organize(hidden: readonly string[], renameByName: Record<string, string> = {}): DataTransformerConfig {
  const excludeByName = Object.fromEntries(hidden.map((name) => [name, true]));
  return { id: 'organize', options: { excludeByName, renameByName } };
}

export const rangeColumns = (min: string, mean: string, max: string): DataTransformerConfig =>
  organize(['Time'], { [min]: `lowest: ${PICKED}`, [mean]: `mean: ${PICKED}`, [max]: `highest: ${PICKED}` });
