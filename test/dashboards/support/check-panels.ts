import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { messageOf } from '../../../core/base/errors/index.ts';
import { DASHBOARDS } from '../../../dashboards/grafana/dashboards.ts';
import { type CheckOptions, replacer } from '../../../dashboards/grafana/templates.ts';

export interface CheckSeries {
  columns: string[];
  values: unknown[][];
}

export type RunQuery = (statement: string) => Promise<readonly CheckSeries[]>;

export interface PanelQuery {
  dashboard: string;
  /** The panel's title, or `$name` for the query of a variable. */
  panel: string;
  refId: string;
  statement: string;
}

export interface PanelResult extends PanelQuery {
  /** The number of non-null values, excluding time. */
  values: number;
  fault?: string;
}

/** A dashboard's queries, interpolated as Grafana does. `values` holds the dashboard's own variables. */
export function queriesOf(
  dashboard: Dashboard,
  values: Readonly<Record<string, string>>,
  options: CheckOptions,
): PanelQuery[] {
  const defaults = (dashboard.templating?.list ?? []).flatMap(({ name, current }) =>
    current ? [[name, current.value]] : [],
  );
  const replaced = replacer({ ...Object.fromEntries(defaults), ...values }, options);
  return (dashboard.panels ?? []).flatMap((panel) =>
    'targets' in panel
      ? ((panel.targets ?? []) as unknown as { refId: string; query: string }[]).map((target) => ({
          dashboard: dashboard.title ?? '',
          panel: panel.title ?? '',
          refId: target.refId,
          statement: replaced(target.query),
        }))
      : [],
  );
}

/** Runs every dashboard's variable and panel queries, to detect panels that would show no data. */
export async function checkPanels(query: RunQuery, options: CheckOptions): Promise<PanelResult[]> {
  const results: PanelResult[] = [];
  for (const dashboard of DASHBOARDS) {
    const values: Record<string, string> = {};
    for (const variable of dashboard.templating?.list ?? []) {
      if (variable.type !== 'query') continue;
      const statement = replacer(values, options)(String(variable.query));
      const labels = { dashboard: dashboard.title ?? '', panel: `$${variable.name}`, refId: '', statement };
      const { result, series } = await run(query, labels);
      const choices = [...choicesOf(textsOf(series), variable.regex).keys()];
      if (variable.allValue) values[`${variable.name}:regex`] = variable.allValue;
      results.push({ ...result, values: choices.length });
      const preferred = [options.choices?.[variable.name], String(variable.current?.value)];
      values[variable.name] = preferred.find((choice) => choices.includes(choice ?? '')) ?? choices[0] ?? '';
    }
    for (const labels of queriesOf(dashboard, values, options)) results.push((await run(query, labels)).result);
  }
  return results;
}

async function run(
  query: RunQuery,
  labels: PanelQuery,
): Promise<{ result: PanelResult; series: readonly CheckSeries[] }> {
  try {
    const series = await query(labels.statement);
    return { result: { ...labels, values: countValues(series) }, series };
  } catch (error) {
    return { result: { ...labels, values: 0, fault: messageOf(error) }, series: [] };
  }
}

function countValues(series: readonly CheckSeries[]): number {
  let count = 0;
  for (const { columns, values } of series) {
    for (const row of values) {
      count += row.filter((value, column) => value !== null && columns[column] !== 'time').length;
    }
  }
  return count;
}

/**
 * Returns a Grafana variable's choices as a map from value to display text, sorted by text. Only the `texts` that match `regex` become
 * choices. If the regex has capture groups, they supply the value and the display text.
 */
export function choicesOf(texts: readonly string[], regex: string | undefined): Map<string, string> {
  const pattern = new RegExp(/^\/(.*)\/$/s.exec(regex ?? '')?.[1] ?? '');
  const choices = texts
    .map((text) => pattern.exec(text))
    .filter((match) => match !== null)
    .map((match) => {
      const value = match.groups?.['value'] ?? match[1] ?? match.input;
      return [value, match.groups?.['text'] ?? value] as const;
    });
  return new Map(choices.sort(([, one], [, other]) => (one.toLowerCase() < other.toLowerCase() ? -1 : 1)));
}

/** SHOW TAG VALUES returns (key, value) and SELECT (time, value); other SHOW statements start with the name. */
export function textsOf(series: readonly CheckSeries[]): string[] {
  return series.flatMap(({ columns, values }) => {
    const column = columns[0] === 'key' || columns[0] === 'time' ? 1 : 0;
    return values.map((row) => String(row[column]));
  });
}
