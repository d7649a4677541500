import type { Builder } from '@grafana/grafana-foundation-sdk/cog';
import {
  CustomVariableBuilder,
  type Dashboard,
  DashboardBuilder,
  DashboardCursorSync,
  DashboardLinkBuilder,
  DashboardLinkType,
  DatasourceVariableBuilder,
  type Panel,
  QueryVariableBuilder,
  VariableRefresh,
  VariableSort,
} from '@grafana/grafana-foundation-sdk/dashboard';
import { DATA_SOURCES, selectedDataSource } from './data-source.ts';
import { ALL, type Dialect, type Picker, type Scope } from './dialects/dialect.ts';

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
    // The SDK gives a state timeline a page size, for which Grafana draws a pager even below a single page.
    delete panel.options?.perPage;
    if (isDaily && dialect.dailyCaveat) panel.description += ` ${dialect.dailyCaveat}`;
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

const choice = (value: string, text = value) => ({ selected: true, text, value });

function variablesOf(dialect: Dialect, spec: BoardSpec) {
  const { type, uid, name } = DATA_SOURCES[dialect.language];
  const pickers = dialect.pickers(spec).map((picker) => {
    const { name, label = name.charAt(0).toUpperCase() + name.slice(1), description = '' } = picker;
    return variableOf(dialect, picker).label(label).description(description);
  });
  return [
    new DatasourceVariableBuilder('datasource').label('Data source').type(type).current(choice(uid, name)),
    ...pickers,
  ];
}

function variableOf({ language }: Dialect, picker: Picker) {
  if ('choices' in picker) {
    const choices = Object.entries(picker.choices);
    const [[text, value] = ['', '']] = choices;
    return new CustomVariableBuilder(picker.name)
      .values(choices.map((each) => each.join(' : ')).join(','))
      .current(choice(value, text));
  }
  const { name, query, regex = '', usual } = picker;
  const variable = new QueryVariableBuilder(name)
    .datasource(selectedDataSource(language))
    .query(query)
    .definition(query)
    .regex(regex)
    // Refreshes on every change of the time range, so that a new device is found without a reload.
    .refresh(VariableRefresh.OnTimeRangeChanged)
    .sort(VariableSort.AlphabeticalCaseInsensitiveAsc);
  if (usual === ALL) return variable.includeAll(true).allValue('.*').current(choice(ALL, 'All'));
  return usual === undefined ? variable : variable.current(choice(usual));
}
