import type { Builder, Dataquery } from '@grafana/grafana-foundation-sdk/cog';
import {
  BigValueColorMode,
  BigValueGraphMode,
  GraphDrawStyle,
  LegendDisplayMode,
  LegendPlacement,
  ReduceDataOptionsBuilder,
  SortOrder,
  StackingConfigBuilder,
  StackingMode,
  TooltipDisplayMode,
  VisibilityMode,
  VizLegendOptionsBuilder,
  VizTooltipOptionsBuilder,
} from '@grafana/grafana-foundation-sdk/common';
import { MappingType, type ValueMap } from '@grafana/grafana-foundation-sdk/dashboard';
import { PanelBuilder as StatPanel } from '@grafana/grafana-foundation-sdk/stat';
import { PanelBuilder as StateTimelinePanel } from '@grafana/grafana-foundation-sdk/statetimeline';
import { PanelBuilder as TablePanel } from '@grafana/grafana-foundation-sdk/table';
import { PanelBuilder as TimeSeriesPanel } from '@grafana/grafana-foundation-sdk/timeseries';
import { DAY_MS } from '../../core/base/time/units.ts';
import { type Dialect, type PanelQuery, refIdOf, type Selection, type Target } from './dialects/dialect.ts';
import { metricOverrides } from './units.ts';

/**
 * A line continues across empty intervals if the values on both sides are closer than this, and breaks otherwise. Readings an hour
 * apart can fall into hourly intervals that are two hours apart.
 */
export const GAP_MS = { readings: 9_000_000, health: 30_000 } as const;

/** Limits response size and makes the interval independent of screen width: one hour for 30 days. */
const POINTS_MAX = 500;

/** Sizes are in units of Grafana's 24-column grid. */
export interface PanelSpec extends PanelQuery {
  title: string;
  /** Grafana's unit id. Default: a plain number, never abbreviated. */
  unit?: string;
  decimals?: number;
  /** For a panel of readings: whether each series' unit is chosen by the metric at the end of the series' name, such as `temperature`. */
  hasMetricUnits?: boolean;
  width: number;
  height?: number;
}

const CHART_HEIGHT = 8;
const STAT_HEIGHT = 4;

/** Strips the suffix " (-)" from a series name. Names end with the unit in parentheses, and `-` stands for no unit. */
const NO_UNIT = { id: 'renameByRegex', options: { regex: '(.*) \\(-\\)', renamePattern: '$1' } };

export const WEIGHT = 'Each reading has the same weight in a mean, whereas `lattice data export` weighs by time.';

type AnyPanel = TimeSeriesPanel | StatPanel | StateTimelinePanel | TablePanel;

function described<T extends AnyPanel>(panel: T, spec: PanelSpec, height = CHART_HEIGHT): T {
  panel
    .title(spec.title)
    .height(spec.height ?? height)
    .span(spec.width)
    .unit(spec.unit ?? 'none')
    .maxDataPoints(POINTS_MAX)
    .targets(spec.targets.map(queryOf));
  if (spec.description !== undefined) panel.description(spec.description);
  if (spec.transformations !== undefined) panel.transformations(spec.transformations);
  if (spec.targets.some(({ alias }) => String(alias).endsWith('($tag_unit)'))) panel.withTransformation(NO_UNIT);
  if (spec.decimals !== undefined) panel.decimals(spec.decimals);
  if (spec.hasMetricUnits !== undefined) panel.overrides([...(spec.hasMetricUnits ? metricOverrides() : []), CONTACT]);
  return panel;
}

function queryOf(target: Target, index: number): Builder<Dataquery> {
  // Casts the query, since the SDK's type needs a marker method that plain JSON lacks.
  return { build: () => ({ refId: refIdOf(index), ...target }) as unknown as Dataquery };
}

/** A visible legend below the chart; the SDK hides legends by default. */
const legend = (): VizLegendOptionsBuilder =>
  new VizLegendOptionsBuilder().showLegend(true).displayMode(LegendDisplayMode.List).placement(LegendPlacement.Bottom);

export interface ChartSpec extends PanelSpec {
  gapMs: number;
  stacked?: boolean;
  /** The axis minimum; undefined if values may be negative. */
  min?: number | undefined;
}

export function chart(spec: ChartSpec): TimeSeriesPanel {
  const panel = described(new TimeSeriesPanel(), spec)
    .lineWidth(1)
    .fillOpacity(spec.stacked === true ? 30 : 8)
    .showPoints(VisibilityMode.Auto)
    .spanNulls(spec.gapMs)
    .legend(legend())
    .tooltip(new VizTooltipOptionsBuilder().mode(TooltipDisplayMode.Multi).sort(SortOrder.Descending));
  if (spec.stacked === true) panel.stacking(new StackingConfigBuilder().mode(StackingMode.Normal).group('A'));
  if (spec.min !== undefined) panel.min(spec.min);
  return panel;
}

/** A chart of means with a dot at each value. The line continues across a short outage, so only the dots show where data is missing. */
export function meanChart({ caveat }: Dialect, spec: Omit<ChartSpec, 'gapMs'>): TimeSeriesPanel {
  const description = `${spec.description ?? caveat} ${WEIGHT} The first and last intervals are approximate. A line spans up to 2.5 hours without readings.`;
  return chart({ ...spec, description, gapMs: GAP_MS.readings })
    .showPoints(VisibilityMode.Always)
    .pointSize(3);
}

/** Points without a line between them. */
export function marksChart(spec: Omit<ChartSpec, 'gapMs'>): TimeSeriesPanel {
  return chart({ ...spec, gapMs: 0, min: 0 })
    .drawStyle(GraphDrawStyle.Points)
    .pointSize(9);
}

export function readingRateChart(spec: Omit<ChartSpec, 'gapMs'>): TimeSeriesPanel {
  const description =
    `Readings with $metric. A dip means that a device was offline or could not publish. The first and last intervals are incomplete. ${spec.description ?? ''}`.trim();
  return chart({ ...spec, description, gapMs: GAP_MS.readings, min: 0 }).interval('1m');
}

/** The limit of points is high enough for Grafana to keep an interval of one day over ten years. */
export const DAYS_MAX = 5_000;

export function dailyChart(spec: Omit<ChartSpec, 'gapMs'>): TimeSeriesPanel {
  // A day can have 25 hours.
  return chart({ ...spec, gapMs: 1.5 * DAY_MS })
    .showPoints(VisibilityMode.Always)
    .insertNulls(1.5 * DAY_MS)
    .interval('1d')
    .maxDataPoints(DAYS_MAX);
}

export function stat(spec: PanelSpec, fields = ''): StatPanel {
  return described(new StatPanel(), spec, STAT_HEIGHT)
    .colorMode(BigValueColorMode.None)
    .graphMode(BigValueGraphMode.None)
    .reduceOptions(new ReduceDataOptionsBuilder().calcs(['lastNotNull']).fields(fields).values(false));
}

export interface StateSpec {
  value: number;
  text: string;
  /** A Grafana color name. */
  colour: string;
}

function mappingsOf(states: readonly StateSpec[]): ValueMap[] {
  const options = states.map(({ value, text, colour }, index) => [value, { text, color: colour, index }]);
  return [{ type: MappingType.ValueToText, options: Object.fromEntries(options) }];
}

const twoStates = (...texts: [off: string, on: string]): StateSpec[] =>
  texts.map((text, value) => ({ value, text, colour: value === 0 ? 'blue' : 'green' }));
export const ON_OFF = [{ id: 'mappings', value: mappingsOf(twoStates('off', 'on')) }];
const CONTACT = {
  matcher: { id: 'byRegexp', options: '/^(?:.*: )?contact$/' },
  properties: [{ id: 'mappings', value: mappingsOf(twoStates('Open', 'Closed')) }],
};

export function stateTimeline(
  dialect: Dialect,
  selection: Selection,
  spec: Omit<PanelSpec, 'targets'>,
): StateTimelinePanel {
  const description = `The last value of each interval, so a brief change may not show. A state holds until the next reading, also from up to ${dialect.heldDays} days before the range.`;
  return timeline({ ...spec, targets: dialect.states(selection), description, states: twoStates('off', 'on') })
    .withOverride(CONTACT)
    .noValue('Pick a state, such as a door contact');
}

export function timeline(spec: PanelSpec & { states: readonly StateSpec[] }): StateTimelinePanel {
  return described(new StateTimelinePanel(), spec)
    .mappings(mappingsOf(spec.states))
    .mergeValues(true)
    .showValue(VisibilityMode.Auto)
    .fillOpacity(70)
    .legend(legend());
}

export function table(spec: PanelSpec): TablePanel {
  // Grafana formats text that looks like a number, such as the device `101`, unless its unit is `string`.
  const text = { matcher: { id: 'byType', options: 'string' }, properties: [{ id: 'unit', value: 'string' }] };
  return described(new TablePanel(), spec).withOverride(text);
}
