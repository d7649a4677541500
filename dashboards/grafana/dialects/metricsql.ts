import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import {
  ALERT_MEASUREMENT,
  CURRENT,
  type Dialect,
  HELD_DAYS,
  MERGE,
  organize,
  PICKED,
  rangeColumns,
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

/**
 * A window excludes its start and includes its end; this one is shifted to do the opposite. It looks forward: Grafana rounds a range's
 * end down to the interval, so looking back would miss the newest readings.
 */
const FORWARD = 'offset 1ms-$__interval';
const INTERVAL = `[$__interval] ${FORWARD}`;
const RANGE = '[1ms$__range]';
const DAY = '[1d] offset 1ms-1d';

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
  const over = (window: string): string => `${across}(${overTime}(${selector(selection)}${window}))${by}`;
  if (selection.field !== PICKED || aggregate === 'count') return over(window);
  // Omits a window that has a reading in an earlier unit. A whole range is shortened instead.
  const start = startOf(selection.scope) + by;
  const present = `${over(window)} unless (${start} > min(${timeOf(overTime)}(${selector(selection)}${window}))${by})`;
  return window === RANGE
    ? `((${present}) or ((${start} <= time()) * 0 + ${over(`[0\${elapsed}s1ms]`)}))`
    : `(${present})`;
}

/** The function for the time of the oldest sample that another uses. */
const timeOf = (overTime: string): string => (overTime.includes('last') ? 'tlast_over_time' : 'tfirst_over_time');

/** When the picked metric last changed its unit. It is usually empty, and an operator then skips its right side. */
const startOf = (scope: Scope): string =>
  `max(${sensors('start', `metric="${PICKED}"`, ...(scope.includes('device') ? ['device="$device"'] : []))})`;

const readings = (field: string, scope: Scope): Selection => ({ measurement: MEASUREMENTS.reading, field, scope });

/** A field of the newest sensor list. */
function sensors(field: string, ...more: string[]): string {
  const last = (field: string, ...more: string[]): string =>
    `last_over_time(${selector({ measurement: MEASUREMENTS.sensors, field, scope: ['site'] }, ...more)}[30d] @ now())`;
  const current = `(${last('since', ...more)} >= scalar(${last('version')}))`;
  return field === 'since' ? current : `(${last(field, ...more)} if ${current})`;
}

/** Adds the device's `label`, and by metric also its `title`. A series that is not in the sensor list gets its names instead. */
function labelled(expr: string, isByMetric = false): string {
  const [keys, added] = isByMetric ? ['device, metric', 'label, title'] : ['device', 'label'];
  const joined = `q * on(${keys}) group_left(${added}) topk(1, ${sensors('since')}) by (${keys}) ^ 0`;
  return `WITH (q = ${expr}) (${joined}) or on(${keys}) label_copy(q, "device", "label", "metric", "title")`;
}

/** Applies a function over time to each sensor of a quantity. The variable with the quantity's name lists its fields. */
function ofQuantity(name: string, overTime: string, window: string): string {
  const fields = `{${[`__name__=~"${MEASUREMENTS.reading}_$${name}"`, ...labels(['site'])].join(', ')}}`;
  const bySensor = (overTime: string): string =>
    `max(label_replace(${overTime}(${fields}${window}) keep_metric_names, "metric", "$1", "__name__", "${MEASUREMENTS.reading}_(.+)")) by (device, metric)`;
  const join = (field: string): string => `on(device, metric) group_right() ${sensors(field, `quantity="${name}"`)}`;
  const start = `max(${sensors('start', `quantity="${name}"`)}) by (device, metric)`;
  const values = `(${bySensor(overTime)} unless (${start} > ${bySensor(timeOf(overTime))}))`;
  return overTime === 'tlast_over_time'
    ? `${values} * ${join('since')} ^ 0`
    : `${values} * ${join('scale')} + ${join('shift')}`;
}

const dailySum = (field: string, ...more: string[]): string =>
  `sum_over_time(${selector({ measurement: MEASUREMENTS.consumption, field, scope: ['site'] }, ...more)}${DAY})`;
const SENSOR_NAME = '{{label}}: {{title}}';

function target(query: string, kind: 'range' | 'instant', selection: Pick<Selection, 'by' | 'name'>): Target {
  const [expr, by] = selection.by === 'device' ? [labelled(query), 'label'] : [query, selection.by];
  const legendFormat = seriesName(by && `{{${by}}}`, selection);
  return { expr, editorMode: 'code', range: kind === 'range', instant: kind === 'instant', legendFormat };
}

const listed = (column: string, filters: string[], pattern = '(?<value>.*)') => ({
  query: `query_result(count(${sensors('since', ...filters)}) by (${column}))`,
  regex: `/="${pattern}"}/`,
});

/** For Grafana's Prometheus data source, on VictoriaMetrics. */
export const metricsql: Dialect = {
  language: 'metricsql',
  series(aggregate, selection) {
    const unlessState = selection.field === PICKED ? ` unless on() (vector(${HELD_DAYS}) > 0)` : '';
    return target(aggregated(aggregate, selection, INTERVAL) + unlessState, 'range', selection);
  },
  total: (aggregate, selection) => target(aggregated(aggregate, selection, RANGE), 'instant', selection),
  daily: (aggregate, selection) => target(aggregated(aggregate, selection, DAY), 'range', selection),
  consumption(field, isEnergy) {
    const sums = `${dailySum(field, `unit${isEnergy ? '=' : '!='}"kWh"`)} unless (${dailySum('unknown')} > 0)`;
    const name = `${SENSOR_NAME}${isEnergy ? '' : ' ({{unit}})'}${field === 'exported' ? ', exported' : ''}`;
    return target(labelled(sums, true), 'range', { name });
  },
  flaggedDays: (flag, name) =>
    target(labelled(`${dailySum(flag)} > 0`, true), 'range', { name: `${SENSOR_NAME}: ${name}` }),
  quantity: (name) => ({
    targets: [target(ofQuantity(name, 'avg_over_time', INTERVAL), 'range', { name: '{{label}}: {{sensor}}' })],
    transformations: [{ id: 'renameByRegex', options: { regex: '(.*): -', renamePattern: '$1' } }],
  }),
  last(selection) {
    const window = `[${HELD_DAYS}d1ms$__range]`;
    const value = aggregated('last', selection, window);
    const time = `max(tlast_over_time(${selector(selection)}${window})) * 1000 and ${value}`;
    return {
      targets: [target(value, 'instant', selection), target(time, 'instant', { name: 'measured' })],
      timeField: 'measured',
    };
  },
  states(selection) {
    const held = aggregated('last', selection, `[${HELD_DAYS}d1ms] ${FORWARD}`);
    return target(`${held} and on() (vector(${HELD_DAYS}) > 0)`, 'range', selection);
  },
  lastValues() {
    const each = (overTime: string): string[] =>
      CURRENT.map((name) => ofQuantity(name, overTime, `[${name === 'contact' || name === 'door' ? 30 : 1}d] @ now()`));
    const queries = [
      `max(${sensors('live', 'quantity!="-"')}) by (device, row, label, location, sensor)`,
      `min(${each('tlast_over_time').join(', ')}) by (device, row) * 1000`,
      ...each('last_over_time').map((values) => `max(${values}) by (device, row)`),
    ];
    const names = ['live', 'Time', ...CURRENT].map((name, index) => [`Value #${refIdOf(index)}`, name]);
    return {
      targets: queries.map((expr) => ({ ...target(expr, 'instant', {}), format: 'table' })),
      transformations: [MERGE, organize(['Time'], Object.fromEntries(names))],
    };
  },
  readingRate(counted, selection) {
    const count = (field: string) =>
      aggregated('count', { ...selection, ...readings(field, selection.scope) }, INTERVAL);
    // Imported readings have no `tq`.
    const counts = counted === 'all' ? `max(${count('tq')}, ${count(PICKED)}) by (device)` : count(PICKED);
    return target(`(${counts} * 60000 / $__interval_ms) default 0`, 'range', selection);
  },
  recentReadings: (scope) =>
    target(aggregated('count', readings('tq', scope), '[1m] @ now()'), 'instant', { name: 'readings' }),
  rangeByDevice: (selection) => ({
    targets: (['min', 'mean', 'max'] as const).map((aggregate) => ({
      ...target(aggregated(aggregate, { ...selection, by: 'device' }, RANGE), 'instant', { by: 'device' }),
      format: 'table',
    })),
    transformations: [MERGE, rangeColumns('Value #A', 'Value #B', 'Value #C')],
    description:
      'Over the selected time range, or since a change of unit. Each reading has the same weight in the mean, whereas `lattice data export` weighs by time.',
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
  listed: (column, filters, pattern) =>
    listed(
      column,
      filters.map((each) => `${each}="$${each}"`),
      pattern,
    ),
  readingVariables: (scope) => ({
    before: [],
    after: [
      ...CURRENT.map((name) => ({ name, ...listed('metric', [`quantity="${name}"`]), usual: '$__all' })),
      // The seconds from the change of unit to the range's end.
      {
        name: 'elapsed',
        query: `query_result(floor(clamp(\${__to} / 1000 - ${startOf(scope)}, 0, (\${__to} - \${__from}) / 1000)))`,
        regex: '/ (?<value>\\d+) /',
      },
    ],
  }),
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
