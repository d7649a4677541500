import { createRequire } from 'node:module';
import type { DataFrame, Field, FieldConfigSource, FieldOverrideContext } from '@grafana/data';
import type { Dashboard, Panel } from '@grafana/grafana-foundation-sdk/dashboard';
import { vi } from 'vitest';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { INTERVAL_MIN, METRICSQL_PARAMETERS } from '../../../dashboards/grafana/data-source.ts';
import { refIdOf } from '../../../dashboards/grafana/dialects/dialect.ts';
import { interpolate } from '../../../dashboards/grafana/templates.ts';
import { choicesOf, textsOf } from './check-panels.ts';
import { type BuilderQuery, statementOf } from './query-builder.ts';

/* Loads a dashboard as Grafana's InfluxDB and Prometheus data sources do, according to their source code. */

// Load @grafana/data with require(), because Node cannot load its ES module build.
const {
  applyFieldOverrides,
  applyNullInsertThreshold,
  createDataFrame,
  createTheme,
  dateTime,
  FieldConfigOptionsRegistry,
  FieldType,
  formattedValueToString,
  rangeUtil,
  getFieldDisplayName,
  standardTransformers,
  standardTransformersRegistry,
  transformDataFrame,
} = createRequire(import.meta.url)('@grafana/data') as typeof import('@grafana/data');

standardTransformersRegistry.setInit(() =>
  [...new Set(Object.values(standardTransformers))].map(
    (each) => ({ id: each.id, name: each.id, transformation: async () => each }) as never,
  ),
);

/** The simulated browser's time zone, which has no daylight saving time. */
export const ZONE = { name: 'Asia/Tokyo', offsetMs: 9 * 3_600_000 };

type Series = { tags?: Record<string, string>; columns: string[]; values: (string | number | boolean | null)[][] };

export interface Store {
  url: string;
  username?: string;
  password?: string;
}

export interface Range {
  fromMs: number;
  toMs: number;
}

export interface Line {
  name: string;
  tags: Record<string, string>;
  times: number[];
  values: unknown[];
  /** Prometheus omits empty intervals, and reports the step instead. */
  stepMs?: number;
}

interface Target {
  query?: string;
  rawQuery?: boolean;
  alias?: string;
  expr?: string;
  legendFormat?: string;
  instant?: boolean;
  format?: string;
  resultFormat?: string;
}

/** The simulated browser width in pixels, which Grafana uses as the maximum number of points of an annotation query. */
const WINDOW_WIDTH = 1920;

export class DashboardView {
  readonly choices: Record<string, string[]> = {};
  /** The texts of each picker's choices. */
  readonly texts: Record<string, string[]> = {};
  #zone = ZONE;
  readonly #values: Record<string, string> = {};
  readonly #dashboard: Dashboard;
  readonly #store: Store;
  readonly #range: Range;

  private constructor(dashboard: Dashboard, store: Store, range: Range) {
    this.#dashboard = dashboard;
    this.#store = store;
    this.#range = range;
  }

  static async open(dashboard: Dashboard, store: Store, range: Range, picks: Record<string, string> = {}, zone = ZONE) {
    const view = new DashboardView(dashboard, store, range);
    view.#zone = zone;
    for (const { type, name, query, regex, current, allValue } of dashboard.templating?.list ?? []) {
      if (type === 'datasource') continue;
      const texts =
        type === 'custom'
          ? choicesOf(String(query).split(','), '/(?<text>.+) : (?<value>.+)/')
          : choicesOf(await view.variable(String(query)), regex);
      const choices = [...texts.keys()];
      view.choices[name] = choices;
      view.texts[name] = [...texts.values()];
      const value = choices.find((choice) => choice === (picks[name] ?? current?.value)) ?? choices[0] ?? '';
      // The Prometheus data source formats "All" as an escaped alternation.
      const all = `(${choices.map((choice) => choice.replace(/[$^*{}[\]+?.()|]/g, '\\\\$&')).join('|')})`;
      const isAll = (picks[name] ?? current?.value) === '$__all';
      view.#values[name] = isAll ? all : value;
      if (isAll && allValue) view.#values[`${name}:regex`] = allValue;
      view.#values[`${name}:text`] = texts.get(value) ?? '';
    }
    return view;
  }

  value(variable: string): string {
    return this.#values[variable] ?? '';
  }

  filled(text: string): string {
    return this.#expand(text, this.#range).text;
  }

  intervalMs({ maxDataPoints, interval }: Panel): number {
    return this.#expand('', this.#range, maxDataPoints, interval).stepMs;
  }

  get panels(): Panel[] {
    return this.#dashboard.panels as Panel[];
  }

  panel(title: string): Panel {
    const panel = this.panels.find((each) => each.title === title || shortTitle(each.title) === title);
    if (panel === undefined) throw new Error(`no panel "${title}"`);
    return panel;
  }

  /** The series of each of a panel's queries. */
  load({ targets = [], timeFrom, maxDataPoints, interval }: Panel): Promise<Line[][]> {
    const { toMs } = this.#range;
    const range = timeFrom === undefined ? this.#range : { fromMs: toMs - rangeUtil.intervalToMs(timeFrom), toMs };
    return Promise.all(targets.map((target) => this.#run(target as Target, range, maxDataPoints, interval)));
  }

  async lines(title: string): Promise<Line[]> {
    return (await this.load(this.panel(title))).flat();
  }

  /** A panel's frames after Grafana's own transformations. */
  async #frames(panel: Panel): Promise<DataFrame[]> {
    const frames = (await this.load(panel)).flatMap((lines, index) => {
      const { resultFormat, format = resultFormat } = (panel.targets?.[index] ?? {}) as Target;
      return format === 'table' ? tableOf(lines, refIdOf(index), !resultFormat) : lines.map((line) => frameOf(line));
    });
    const transformations = JSON.parse(interpolate(JSON.stringify(panel.transformations ?? []), this.#values));
    // transformDataFrame reads a property of the browser's window.
    vi.stubGlobal('window', {});
    return new Promise<DataFrame[]>((next, error) => {
      transformDataFrame(transformations, frames).subscribe({ next, error });
    }).finally(() => vi.unstubAllGlobals());
  }

  /** The series that a chart draws, under their names in its legend. */
  async drawn(title: string): Promise<Line[]> {
    const panel = this.panel(title);
    return styled(panel, await this.#frames(panel), this.#values).flatMap((frame) => {
      const [time, field] = frame.fields;
      if (!time || !field?.values.some((value) => value !== null)) return [];
      return { name: nameOf(field), tags: field.labels ?? {}, times: time.values, values: field.values };
    });
  }

  /** The texts of a stat panel, by name. */
  async stats(title: string): Promise<Record<string, string>> {
    const panel = this.panel(title);
    const hasTime = panel.options.reduceOptions.fields === '/.*/';
    const fields = styled(panel, await this.#frames(panel), this.#values).flatMap(({ fields }) =>
      fields.slice(hasTime ? 0 : 1),
    );
    return Object.fromEntries(
      fields.map((field) => [nameOf(field), formattedValueToString(field.display!(field.values.at(-1)))]),
    );
  }

  /** A table's rows by column name. */
  async rows(title: string): Promise<Record<string, unknown>[]> {
    const [table, ...others] = await this.#frames(this.panel(title));
    if (others.length > 0) throw new Error(`"${title}" has ${others.length + 1} tables`);
    if (table === undefined) return [];
    return Array.from({ length: table.length }, (_, row) => {
      const cells = table.fields.map((field) => [getFieldDisplayName(field, table), field.values[row]]);
      return Object.fromEntries(cells.filter(([, value]) => value !== null && value !== undefined));
    });
  }

  /** The markers of each annotation, as [time, title, text]. */
  annotations(): Promise<unknown[][][]> {
    return Promise.all(
      (this.#dashboard.annotations?.list ?? []).map(async (annotation) => {
        const target = annotation.target as unknown as Target & { titleColumn: string; textColumn: string };
        const lines = await this.#run(target, this.#range);
        if (target.expr !== undefined) {
          const { titleFormat = '', textFormat = '' } = annotation as unknown as Record<string, string>;
          return lines.flatMap(({ values, tags }) =>
            values.map((timeMs) => [Math.round(Number(timeMs)), legend(titleFormat, tags), legend(textFormat, tags)]),
          );
        }
        const [title, text] = [target.titleColumn, target.textColumn].map((column) =>
          lines.find(({ name }) => name === column),
        );
        return title?.times.map((timeMs, row) => [timeMs, title.values[row], text?.values[row]]) ?? [];
      }),
    );
  }

  async variable(query: string): Promise<string[]> {
    const text = this.#expand(query, this.#range).text;
    const [, expr] = /^query_result\((.+)\)$/.exec(text) ?? [];
    if (expr !== undefined)
      return (await this.#run({ expr, instant: true }, this.#range)).map(
        ({ tags, values, times }) =>
          `{${Object.entries(tags).map(([key, value]) => `${key}="${value}"`)}} ${values} ${times}`,
      );
    const [, match, label] = /^label_values\((.+),\s*(\w+)\)$/.exec(text) ?? [];
    if (match === undefined) return textsOf(await this.#influx(text));
    const { fromMs, toMs } = this.#range;
    return this.#prometheus(`label/${label}/values`, { 'match[]': match, start: fromMs / 1_000, end: toMs / 1_000 });
  }

  #expand(query: string, { fromMs, toMs }: Range, points = WINDOW_WIDTH, intervalMin = INTERVAL_MIN) {
    const [from, to] = [dateTime(fromMs), dateTime(toMs)];
    const { interval, intervalMs } = rangeUtil.calculateInterval({ from, to, raw: { from, to } }, points, intervalMin);
    const text = interpolate(query, {
      ...this.#values,
      timeFilter: `time >= ${fromMs}ms and time <= ${toMs}ms`,
      __from: String(fromMs),
      __to: String(toMs),
      __timezone: this.#zone.name,
      '__from:date:ZZ': `${this.#zone.offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(this.#zone.offsetMs)).toISOString().slice(11, 16).replace(':', '')}`,
      __interval: interval,
      __interval_ms: String(intervalMs),
      __range: `${Math.round((toMs - fromMs) / 1_000)}s`,
    });
    return { text, stepMs: intervalMs };
  }

  async #run(target: Target, range: Range, points?: number, intervalMin?: string): Promise<Line[]> {
    const query = target.rawQuery === false ? statementOf(target as BuilderQuery) : target.query;
    const { text, stepMs } = this.#expand(query ?? target.expr ?? '', range, points, intervalMin);
    if (target.query !== undefined) {
      return (await this.#influx(text)).flatMap(({ tags = {}, columns, values }) => {
        const aliases = Object.fromEntries(Object.entries(tags).map(([key, value]) => [`tag_${key}`, value]));
        return columns.slice(1).map((column, index) => ({
          name: interpolate(target.alias ?? column, { ...this.#values, ...aliases, col: column }),
          tags,
          times: values.map(([timeMs]) => Number(timeMs)),
          values: values.map((row) => row[index + 1]),
        }));
      });
    }
    const aligned = (ms: number): number =>
      (Math.floor((ms + this.#zone.offsetMs) / stepMs) * stepMs - this.#zone.offsetMs) / 1_000;
    type Sample = [number, string];
    const { result } = await this.#prometheus<{ result: { metric: Line['tags']; value: Sample; values?: Sample[] }[] }>(
      target.instant ? 'query' : 'query_range',
      target.instant
        ? { query: text, time: range.toMs / 1_000 }
        : { query: text, start: aligned(range.fromMs), end: aligned(range.toMs), step: stepMs / 1_000 },
    );
    return result.map(({ metric, value, values = [value] }) => ({
      name: legend(interpolate(target.legendFormat ?? '', this.#values), metric),
      tags: metric,
      times: values.map(([seconds]) => seconds * 1_000),
      values: values.map(([, text]) => Number(text)),
      stepMs,
    }));
  }

  async #influx(statement: string) {
    // Like Grafana, `fetch` sends a User-Agent, without which the store lists no views.
    const response = await this.#post('/query', { q: statement, db: 'lattice', epoch: 'ms' });
    const body = (await response.json()) as { error?: string; results?: { error?: string; series?: Series[] }[] };
    const { error, series = [] } = body.results?.[0] ?? { error: body.error };
    if (error !== undefined) throw new Error(`${response.status} ${error}: ${statement}`);
    return series;
  }

  async #prometheus<T>(path: string, parameters: Record<string, string | number>): Promise<T> {
    const response = await this.#post(`/api/v1/${path}?${METRICSQL_PARAMETERS}`, parameters);
    if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
    return ((await response.json()) as { data: T }).data;
  }

  #post(path: string, parameters: Record<string, string | number>): Promise<Response> {
    const { url, username, password = '' } = this.#store;
    return fetch(url + path, {
      method: 'POST',
      headers: username === undefined ? {} : { authorization: basicAuthHeader(username, password) },
      body: new URLSearchParams(Object.entries(parameters).map(([name, value]) => [name, String(value)])),
    });
  }
}

/** Removes a suffix such as " (only metrics named after a column)" from a panel's title. */
export const shortTitle = (title = ''): string => title.replace(/ \(only .*/, '');

const legend = (format: string, tags: Line['tags']): string =>
  format.replace(/\{\{(\w+)\}\}/g, (_, tag: string) => tags[tag] ?? '');

/** The frame of a query in table format. Only Prometheus returns one for an empty result, and only InfluxDB sets display names. */
function tableOf(lines: Line[], refId: string, isPrometheus: boolean): DataFrame[] {
  const rows = [...Map.groupBy(lines, ({ tags }) => JSON.stringify(tags)).values()].flatMap((columns) =>
    columns[0]!.times.map(
      (Time, row): Record<string, unknown> => ({
        Time,
        ...columns[0]?.tags,
        ...Object.fromEntries(
          columns.map(({ name, values, stepMs }) => [stepMs ? `Value #${refId}` : name, values[row]]),
        ),
      }),
    ),
  );
  const fields = Object.entries(rows[0] ?? { Time: 0, [`Value #${refId}`]: 0 }).map(([name, value]) => ({
    name,
    type: name === 'Time' ? FieldType.time : typeof value === 'string' ? FieldType.string : FieldType.number,
    values: rows.map((row) => row[name]),
    config: isPrometheus || name === 'Time' ? {} : { displayNameFromDS: name },
  }));
  return rows.length === 0 && !isPrometheus ? [] : [createDataFrame({ refId, fields })];
}

function frameOf({ name, tags, times, values, stepMs }: Line, custom?: object): DataFrame {
  return createDataFrame({
    name,
    fields: [
      { name: 'Time', type: FieldType.time, values: times, config: stepMs === undefined ? {} : { interval: stepMs } },
      {
        name: 'Value',
        type: typeof values[0] === 'string' ? FieldType.string : FieldType.number,
        values,
        labels: tags,
        config: { displayNameFromDS: name, custom },
      },
    ],
  });
}

/** Where a panel breaks a line: the times of the values on both sides. @grafana/data does not export the `spanNulls` step. */
export function gapsOf(panel: Panel, line: Line): [fromMs: number, toMs: number][] {
  const custom = panel.fieldConfig?.defaults.custom as { spanNulls?: number };
  const [time, value] = applyNullInsertThreshold({ frame: frameOf(line, custom) }).fields;
  const rows = (time?.values ?? []).map((timeMs: number, row) => ({ timeMs, row }));
  const known = rows.filter(({ row }) => value?.values[row] !== null);
  return known.flatMap(({ timeMs, row }, index): [number, number][] => {
    const before = known[index - 1];
    const isBroken = before !== undefined && row > before.row + 1 && timeMs - before.timeMs >= (custom.spanNulls ?? 0);
    return isBroken ? [[before.timeMs, timeMs]] : [];
  });
}

/** Registers the field options that Grafana's application provides but @grafana/data does not. */
const OPTIONS = new FieldConfigOptionsRegistry(() =>
  ['unit', 'decimals', 'mappings', 'displayName'].map((id) => ({
    id,
    path: id,
    name: id,
    editor: () => null,
    override: () => null,
    process: (value: unknown, { replaceVariables }: FieldOverrideContext) =>
      id === 'displayName' && value ? replaceVariables?.(String(value)) : value,
    shouldApply: () => true,
  })),
);

const nameOf = ({ config, name }: Field): string => config.displayName ?? config.displayNameFromDS ?? name;
const theme = createTheme();

function styled(panel: Panel, data: DataFrame[], values: Record<string, string> = {}): DataFrame[] {
  return applyFieldOverrides({
    data,
    fieldConfig: { overrides: [], ...panel.fieldConfig } as unknown as FieldConfigSource,
    fieldConfigRegistry: OPTIONS,
    replaceVariables: (text) => interpolate(text, values),
    theme,
  });
}

/** The text that a panel shows for a value of the named series. */
export function shown(panel: Panel, name: string, value: number | string): string {
  const [frame] = styled(panel, [frameOf({ name, tags: {}, times: [0], values: [value] })]);
  return formattedValueToString(frame!.fields[1]!.display!(value));
}
