import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import {
  ALERT_MEASUREMENT,
  type Dialect,
  LABEL_WINDOW,
  MERGE,
  ONLY_METRICS,
  organize,
  PICKED,
  refIdOf,
  type Scope,
  type Selection,
  seriesName,
  type Target,
} from './dialect.ts';

/*
 * VictoriaMetrics stores a field as the metric MEASUREMENT_FIELD. Every query names its window, since a bare selector repeats the last
 * sample into an outage.
 */

/** The window looks forward: Grafana rounds a range's end down to the interval, so looking back would miss the newest readings. */
const INTERVAL = '[$__interval] offset -$__interval';
const RANGE = '[$__range]';

/** A window excludes its start and includes its end; this one is shifted to do the opposite, and looks forward. */
const next = (hours: number): string => `[${hours}h] offset -${hours * 3_600_000 - 1}ms`;

/** VictoriaMetrics has no databases: it stores the database's name as the label `db`. */
const labels = (scope: Scope): string[] => ['db', ...scope].map((tag) => `${tag}="$${tag}"`);

/** Metric names may contain dots and spaces, so they go in `__name__`. */
const selector = ({ measurement, field, scope }: Selection, ...more: string[]): string =>
  `{${[`__name__="${measurement}_${field}"`, ...labels(scope), ...more].join(', ')}}`;
const anyField = (measurement: string, scope: Scope): string =>
  `{${[`__name__=~"${measurement}_.+"`, ...labels(scope)].join(', ')}}`;

/** The aggregation over time, and the aggregation across series. */
const FUNCTIONS = {
  mean: ['avg_over_time', 'avg'],
  min: ['min_over_time', 'min'],
  max: ['max_over_time', 'max'],
  last: ['last_over_time', 'max'],
  count: ['count_over_time', 'sum'],
  rate: ['rate', 'sum'],
} as const;

function aggregated(aggregate: keyof typeof FUNCTIONS, selection: Selection, window: string): string {
  const [overTime, across] = FUNCTIONS[aggregate];
  const by = selection.by === undefined ? '' : ` by (${selection.by})`;
  return `${across}(${overTime}(${selector(selection)}${window}))${by}`;
}

const readings = (field: string, scope: Scope): Selection => ({ measurement: MEASUREMENTS.reading, field, scope });

function target(expr: string, kind: 'range' | 'instant', selection: Pick<Selection, 'by' | 'name'>): Target {
  const legendFormat = seriesName(selection.by && `{{${selection.by}}}`, selection);
  return { expr, editorMode: 'code', range: kind === 'range', instant: kind === 'instant', legendFormat };
}

/** For Grafana's Prometheus data source, on VictoriaMetrics. */
export const metricsql: Dialect = {
  language: 'metricsql',
  series: (aggregate, selection) => target(aggregated(aggregate, selection, INTERVAL), 'range', selection),
  total: (aggregate, selection) => target(aggregated(aggregate, selection, RANGE), 'instant', selection),
  daily: (aggregate, selection) => target(aggregated(aggregate, selection, next(24)), 'range', selection),
  dailyConsumption(selection) {
    const steps = `total = ${aggregated('max', selection, next(1))}, before = last_over_time(total[30d:1h] offset 1h)`;
    const used = '(total - before >= 0) default (total < before / 2)';
    return target(`WITH (${steps}) sum_over_time((${used})[1d:1h] offset -23h)`, 'range', selection);
  },
  lastValues(metrics, scope) {
    const written = selector({ measurement: MEASUREMENTS.label, field: 'since', scope });
    const fields = `{${[`__name__=~"${MEASUREMENTS.reading}_(tq|${metrics.join('|')})"`, ...labels(scope)].join(', ')}}`;
    const queries = [
      `topk(1, max(tlast_over_time(${written}[${LABEL_WINDOW}] @ now())) by (device, label, location)) by (device)`,
      `min(tlast_over_time(${fields}${RANGE}) keep_metric_names) by (device) * 1000`,
      ...metrics.map((metric) => aggregated('last', { ...readings(metric, scope), by: 'device' }, RANGE)),
    ];
    const names = ['Time', ...metrics].map((name, index) => [`Value #${refIdOf(index + 1)}`, name]);
    return {
      targets: queries.map((expr) => ({ ...target(expr, 'instant', {}), format: 'table' })),
      transformations: [MERGE, organize(['Time'], Object.fromEntries(names))],
    };
  },
  readingRate(counted, selection) {
    const field = counted === 'all' ? 'tq' : PICKED;
    const counts = aggregated('count', { ...selection, ...readings(field, selection.scope) }, INTERVAL);
    return target(`(${counts} * 60000 / $__interval_ms) default 0`, 'range', selection);
  },
  recentReadings: (scope) =>
    target(aggregated('count', readings('tq', scope), '[1m] @ now()'), 'instant', { name: 'readings' }),
  rangeByDevice: (selection) => ({
    targets: (['min', 'mean', 'max'] as const).map((aggregate) => ({
      ...target(aggregated(aggregate, { ...selection, by: 'device' }, RANGE), 'instant', {}),
      format: 'table',
    })),
    transformations: [MERGE, organize(['Time'], { 'Value #A': 'lowest', 'Value #B': 'mean', 'Value #C': 'highest' })],
    description: 'Over the selected time range.',
  }),
  latestReadings(scope) {
    const expr = aggregated('last', readings(PICKED, scope), INTERVAL);
    return {
      targets: [target(expr, 'range', { name: PICKED })],
      transformations: [
        { id: 'sortBy', options: { sort: [{ field: 'Time', desc: true }] } },
        { id: 'limit', options: { limitField: 50 } },
      ],
      description: 'The last reading of each interval.',
    };
  },
  texts: () => undefined,
  databases: (measurement) => ({ query: `label_values({__name__=~"${measurement}_.+"}, db)` }),
  tagValues: (measurement, tag, scope) => ({ query: `label_values(${anyField(measurement, scope)}, ${tag})` }),
  numericMetrics: (scope) => ({
    query: `label_values(${anyField(MEASUREMENTS.reading, scope)}, __name__)`,
    regex: `/^${MEASUREMENTS.reading}_${ONLY_METRICS}(.+)$/`,
  }),
  readingVariables: () => [],
  alerts(state, scope) {
    const transitions = selector({ measurement: ALERT_MEASUREMENT, field: 'active', scope }, `state="${state}"`);
    return {
      // The value is the transition's time, so the marker is not rounded to the interval.
      target: { refId: 'Anno', expr: `tlast_over_time(${transitions}${INTERVAL}) * 1000`, interval: '10s' },
      useValueForTime: true,
      titleFormat: '{{rule}}',
      textFormat: '{{device}}',
      tagKeys: 'state',
    } as Target;
  },
};
