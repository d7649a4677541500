import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import {
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  DashboardLinkBuilder,
  DashboardLinkType,
  DatasourceVariableBuilder,
  type Panel,
  QueryVariableBuilder,
  VariableHide,
  VariableRefresh,
  VariableSort,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { DATA_SOURCES, selectedDataSource } from './data-source.ts';
import type { Dialect, HiddenVariable, QueryVariable, Scope } from './dialects/dialect.ts';

/** The uid prefix and title suffix per query language, so that both sets of dashboards can be installed in one Grafana. */
const SETS = {
  influxql: { prefix: 'lattice', titleSuffix: '' },
  metricsql: { prefix: 'lattice-vm', titleSuffix: ' (VictoriaMetrics)' },
} as const;

export interface BoardSpec {
  name: string;
  description: string;
  /** The measurement whose tags fill the pickers. Readings also get a metric picker. */
  measurement: string;
  scope: Scope;
  /** Opens with whole days, and does not share its time range with the other dashboards. */
  isDaily?: boolean;
  panels: Builder<Panel>[];
}

/** Adds what all dashboards have in common: variables, alert annotations and links. */
export function board(dialect: Dialect, spec: BoardSpec): Dashboard {
  const { prefix, titleSuffix } = SETS[dialect.language];
  const { isDaily = false } = spec;
  const dailyTag = `${prefix}-daily`;
  const link = (title: string, tag: string) =>
    new DashboardLinkBuilder(title).type(DashboardLinkType.Dashboards).tags([tag]).includeVars(true);
  const builder = new DashboardBuilder(`Lattice: ${spec.name}${titleSuffix}`)
    .uid(`${prefix}-${spec.name}`)
    .description(spec.description)
    .tags([isDaily ? dailyTag : prefix])
    .editable()
    .timezone('browser')
    .tooltip(DashboardCursorSync.Crosshair)
    .time({ from: isDaily ? 'now-30d/d' : 'now-1h', to: 'now' })
    .refresh(isDaily ? '5m' : '10s')
    .link(link('Lattice', prefix).asDropdown(true).keepTime(!isDaily))
    .link(link('Daily', dailyTag))
    .variables(variablesOf(dialect, spec));
  for (const panel of spec.panels) builder.withPanel(panel);
  const dashboard = builder.build();
  // The SDK's default hides links in the controls menu.
  for (const link of dashboard.links ?? []) delete link.placement;
  const datasource = selectedDataSource(dialect.language);
  for (const [index, panel] of ((dashboard.panels ?? []) as Panel[]).entries()) {
    // Grafana needs panel ids that are unique per dashboard; the SDK sets none.
    panel.id = index + 1;
    for (const each of [panel, ...(panel.targets ?? [])]) Object.assign(each, { datasource });
  }
  const annotation = (state: 'firing' | 'resolved', iconColor: string) => ({
    name: `Alerts ${state}`,
    datasource,
    enable: true,
    hide: false,
    iconColor,
    ...dialect.alerts(state, spec.scope),
  });
  dashboard.annotations = { list: [annotation('firing', 'red'), annotation('resolved', 'green')] };
  return dashboard;
}

function variablesOf(dialect: Dialect, { measurement, scope, panels }: BoardSpec) {
  const { type, uid, name } = DATA_SOURCES[dialect.language];
  const choice = (value: string, text = value) => ({ selected: true, text, value });
  const variable = (name: string, { query, regex }: QueryVariable): QueryVariableBuilder =>
    new QueryVariableBuilder(name)
      .label(name.charAt(0).toUpperCase() + name.slice(1))
      .datasource(selectedDataSource(dialect.language))
      .query(query)
      .definition(query)
      .regex(regex ?? '')
      // Refreshes on every change of the time range, so that a new device is found without a reload.
      .refresh(VariableRefresh.OnTimeRangeChanged)
      .sort(VariableSort.AlphabeticalCaseInsensitiveAsc);
  const databases = dialect.databases(measurement);
  const pickers = [
    new DatasourceVariableBuilder('datasource').label('Data source').type(type).current(choice(uid, name)),
    ...(databases === undefined ? [] : [variable('db', databases).label('Database').current(choice('lattice'))]),
    variable('site', dialect.tagValues(measurement, 'site', [])),
  ];
  if (measurement !== MEASUREMENTS.reading) return pickers;
  const hidden = ({ name, usual = '', ...query }: HiddenVariable) => {
    const built = variable(name, query).current(choice(usual)).hide(VariableHide.HideVariable);
    return { build: () => ({ ...built.includeAll(usual === '$__all').build(), skipUrlSync: true }) };
  };
  const { before, after } = dialect.readingVariables(scope);
  const device = scope.filter((tag) => tag === 'device');
  const labelled = '(?<value>.*?)(?:~~(?<text>.*))?';
  // A metric's label belongs to one device, so the picker for all devices shows names.
  const metrics = device.length > 0 ? dialect.listed('metric_choice', device, labelled) : dialect.listed('metric', []);
  const held = { name: 'held', ...dialect.listed('held', [...device, 'metric']) };
  const queries = JSON.stringify(panels.map((panel) => panel.build()));
  return [
    ...pickers,
    ...before.map(hidden),
    ...device.map((name) => variable(name, dialect.listed('device_choice', [], labelled))),
    variable('metric', metrics).current(choice('temperature')),
    ...[held, ...after].filter(({ name }) => new RegExp(`\\$\\{?${name}\\b`).test(queries)).map(hidden),
  ];
}
