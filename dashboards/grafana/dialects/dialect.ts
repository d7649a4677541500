import type { AnnotationQuery, DataTransformerConfig } from '@grafana/grafana-foundation-sdk/dashboard';
import type { Language } from '../data-source.ts';

/** The dashboard variables that filter a query; each is named after its tag. */
export type Scope = readonly ('site' | 'label' | 'device' | 'metric')[];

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

export interface PanelQuery {
  targets: Target[];
  transformations?: DataTransformerConfig[];
  description?: string;
}

/** A dashboard variable, shown as a drop-down. Its options come from a `query`, or from `choices`, which maps display text to value. */
export type Picker = { name: string; label?: string; description?: string } & (
  | { query: string; regex?: string; usual?: string }
  | { choices: Record<string, string> }
);

/** Grafana's value for a picker's "All". */
export const ALL = '$__all';

/** The quantities that have a chart of their own. */
export const CHARTED = ['temperature', 'humidity'] as const;

/** The metrics that have a column in the table of each device's latest values. */
export const CURRENT = [...CHARTED, 'co2', 'moisture', 'power', 'contact', 'door', 'battery'] as const;

/** The queries that dashboards need; each kind of store implements them. An optional one has no panel where it is missing. */
export interface Dialect {
  language: Language;
  /** A sentence about the limitations of this store's figures, which is added to the panels' descriptions. */
  caveat: string;
  /** The same about daily figures, for each panel of the Daily dashboard. */
  dailyCaveat?: string | undefined;
  /** Whether the store knows each sensor's unit. If not, only built-in metrics have a unit, since they are stored in a fixed one. */
  hasUnits?: true;
  /** How many days before the dashboard's time range the `last` and `states` queries search for a sensor's most recent value. */
  heldDays: number;
  /** One value per interval, and none for an interval without data. `rate` is a counter's increase per second. */
  series(aggregate: 'mean' | 'min' | 'max' | 'rate', selection: Selection): Target[];
  /** One value for the whole range. */
  total(aggregate: 'last' | 'min' | 'max' | 'count', selection: Selection): Target[];
  /** One value per local day and device. */
  daily(aggregate: 'min' | 'max', selection: Selection): Target[];
  /** The sum of `field` per local day and counter. `isEnergy` selects the counters in kWh if true, and all other counters if false. */
  consumption(field: 'amount' | 'exported', isEnergy: boolean): Target;
  cost?: Target;
  /** One value per counter for each local day whose consumption is `doubtful` (as after a reset) or `unknown`. `name` labels the series. */
  flaggedDays(flag: 'doubtful' | 'unknown', name: string): Target;
  /** Set if the `quantity` query finds only some sensors: returns the words that say which, for the panel's title. */
  only: ((name: string) => string) | undefined;
  /** The mean per interval of each sensor of a quantity. */
  quantity(name: (typeof CHARTED)[number]): PanelQuery;
  /** The last value, and its time in the field `timeField`. */
  last(selection: Selection): { targets: Target[]; timeField: string };
  /** A state's last value in each interval. */
  states(selection: Selection): Target[];
  /** The query for the table of current values. Each row has the `keys` columns, the reading's Time, and some of the `columns`. */
  lastValues: Required<PanelQuery> & { keys: string[]; columns: readonly string[] };
  /** Readings per minute in each interval; 0 if none. */
  readingRate(selection: Selection): PanelQuery;
  /** The number of readings in the last minute. */
  recentReadings(scope: Scope): Target;
  /** The columns device, lowest, mean and highest. */
  rangeByDevice(selection: Selection): PanelQuery;
  latestReadings(selection: Selection): PanelQuery;
  /** How often events occurred in each interval; nothing for an interval without one. */
  events?(scope: Scope): Target;
  texts?(selection: Selection): Target;
  pickers(board: { measurement: string; scope: Scope; isDaily?: boolean }): Picker[];
  alerts(state: 'firing' | 'resolved', scope: Scope): Partial<AnnotationQuery> & Target;
}

/**
 * The picker that lists the devices omitted from a chart because their unit changed. InfluxDB and VictoriaMetrics need it: unlike the
 * embedded store, they cannot start each device's line at that device's own change of unit.
 */
export const LEFT_OUT = {
  name: 'changed',
  label: 'Left out (unit changed)',
  description:
    'At a hub: devices that changed the unit of this metric. Pick a later range, or open the Device dashboard.',
};

export const ALERT_MEASUREMENT = 'alert';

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
