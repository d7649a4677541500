// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Grafana's variable syntax
import { MEASUREMENTS, ROLLUP_BUCKET_MS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import {
  ALERT_MEASUREMENT,
  CHARTED,
  type Dialect,
  HELD_DAYS,
  MERGE,
  organize,
  PICKED,
  rangeColumns,
  type Scope,
  type Selection,
  seriesName,
  type Target,
} from './dialect.ts';

/*
 * Raw readings expire before their rollups, and rollups lag behind the readings. So each query aggregates both in subqueries, and
 * merges them with a function that ignores duplicates. This works on InfluxDB and the embedded store.
 *
 * `$minutes` and `$hours` are the rollups' retention policies, or empty if missing, which selects the default policy instead of
 * failing. `$raw` is empty if the range has no raw readings of the picked metric.
 */
const READING = `"${MEASUREMENTS.reading}"`;
/** InfluxDB 3 has no policies, and requires that all sources of a statement spell theirs alike. */
const RAW = `"".${READING}`;
const { '1m': MINUTE_MS, '1h': HOUR_MS } = ROLLUP_BUCKET_MS;
const MINUTES = { from: `"$minutes".${READING}`, bucketMs: MINUTE_MS, when: `$__interval_ms < ${HOUR_MS}` };
const HOURS = { from: `"$hours".${READING}`, bucketMs: HOUR_MS, when: `$__interval_ms >= ${HOUR_MS}` };
const LEVELS = [MINUTES, HOURS];
/** For panels whose interval can be under a minute, where a rollup would distort raw readings. */
const FINE_LEVELS = [
  { ...MINUTES, when: `${MINUTES.when} AND ($__interval_ms >= ${MINUTE_MS} OR '$raw' = '')` },
  HOURS,
];
/** An hour's rollup straddles midnight in a zone such as +0530. */
const SPLITS_HOURS = '(${__from:date:ZZ}) % 100 != 0';
/** `$total` counts the readings in such a zone. Reading more of them by the minute would exceed the store's limit on rows. */
const IS_FEW = '0${total} <= 9000000';
const DAILY_LEVELS = [
  { ...MINUTES, when: `${SPLITS_HOURS} AND ${IS_FEW}` },
  { ...HOURS, when: `(${SPLITS_HOURS.replace('!=', '=')} OR ${IS_FEW.replace('<=', '>')})` },
];
const INTERVAL = 'time($__interval)';
const LOCAL = "tz('${__timezone:raw}')";
const SENSORS = `"${MEASUREMENTS.sensors}"`;
const listField = (name: string): string => `"list_${name}"`;
/** A field that no reading has. It starts a list that a variable continues, and that may otherwise be empty. */
const NO_FIELD = '"~raw"';

/**
 * A clause that applies only if the variables are empty. They then end the block comment early, which exposes the
 * clause and comments out the rest of the line.
 */
const ifEmpty = (variables: string, clause: string): string => `/* *${variables}/ ${clause} -- */`;

type Aggregate = 'mean' | 'min' | 'max' | 'last' | 'count';

// Quotes a field name. The `raw` format stops Grafana from guessing, by the slashes in a query, whether to escape the value.
const quoted = (field: string): string => `"${field.replace(PICKED, '${metric:raw}')}"`;
const matching = (scope: Scope): string[] => scope.map((tag) => `"${tag}" =~ /^\${${tag}:regex}$/`);
const whereIn = (range: string, scope: Scope, ...more: string[]): string =>
  `WHERE ${[range, ...matching(scope), ...more].join(' AND ')}`;
const where = (scope: Scope, ...more: string[]): string => whereIn('$timeFilter', scope, ...more);
const fromSensors = (...more: string[]): string =>
  `FROM ${SENSORS} ${whereIn('time >= 0${version}s AND time < 0${version}s + 1s', ['site'], ...more)}`;
const picked = (...names: string[]): string[] => names.map((each) => `${listField(each)} =~ /^\${${each}:regex}$/`);

function groupBy({ by }: Pick<Selection, 'by'>, fill?: 'none' | 'null' | '0'): string {
  const tags = by === undefined ? [] : [`"${by}"`];
  if (fill !== undefined) return ` GROUP BY ${[INTERVAL, ...tags].join(', ')} fill(${fill})`;
  return by === undefined ? '' : ` GROUP BY ${tags}`;
}

function ofRollups(aggregate: Aggregate, field: string): string {
  const part = (name: RollupPart): string => quoted(rollupField(field, name));
  if (aggregate === 'mean') return `sum(${part('sum')}) / sum(${part('count')})`;
  return `${aggregate === 'count' ? 'sum' : aggregate}(${part(aggregate)})`;
}

interface SourceOptions {
  grouping: string;
  rollupGrouping?: string;
  levels?: typeof LEVELS;
  /** Conditions for reading the raw readings. */
  rawWhen?: string[];
  /** The time condition, and an expression for its last millisecond. Default: the dashboard's range. */
  range?: string;
  end?: string;
}

/**
 * The conditions that omit a field's readings in an earlier unit. A time condition applies to a whole subquery, so the devices that
 * have such readings need their own.
 */
function inPresentUnit({ field, scope }: Pick<Selection, 'field' | 'scope'>): string[] {
  const prefix = field === PICKED ? '' : `${field}_`;
  const [start, changed] = [`0\${${prefix}start}`, `/^(\${${prefix}changed:raw})$/`];
  if (scope.includes('device')) return [`time >= ${start}s`];
  return [`"device" !~ ${changed}`, `${start} > 0 AND "device" =~ ${changed} AND time >= ${start}s`];
}

function presentSubqueries(raw: string, rollup: string, selection: Selection, options: SourceOptions): string {
  const ranges = inPresentUnit(selection).map((each) => `${options.range ?? '$timeFilter'} AND ${each}`);
  return ranges.map((range) => subqueries(raw, rollup, selection.scope, { ...options, range })).join(', ');
}

/** Subqueries over raw readings and rollups. They skip a rollup that reaches beyond the range. */
function subqueries(raw: string, rollup: string, scope: Scope, options: SourceOptions): string {
  const { grouping, rollupGrouping = grouping, levels = LEVELS, range = '$timeFilter', end = '${__to}' } = options;
  const rollups = levels.map(({ from, bucketMs, when }) => {
    const isWhole = `time <= (${end} - ${bucketMs - 1}) * 1000000`;
    return `(SELECT ${rollup} FROM ${from} ${whereIn(range, scope, isWhole, when)}${rollupGrouping})`;
  });
  return [
    `(SELECT ${raw} FROM ${RAW} ${whereIn(range, scope, ...(options.rawWhen ?? []))}${grouping})`,
    ...rollups,
  ].join(', ');
}

/** `subqueries` with a column named after each aggregate. */
function sources(aggregates: Aggregate[], selection: Selection, options: SourceOptions): string {
  const { field, scope } = selection;
  const raw = aggregates.map((aggregate) => `${aggregate}(${quoted(field)}) AS "${aggregate}"`);
  const rollup = aggregates.map((aggregate) => `${ofRollups(aggregate, field)} AS "${aggregate}"`);
  // A count has no unit.
  if (aggregates.includes('count')) return subqueries(raw.join(', '), rollup.join(', '), scope, options);
  return presentSubqueries(raw.join(', '), rollup.join(', '), selection, options);
}

/** Merges the raw and rollup subqueries. Counts use max, since the larger count is the complete one. */
const merged = (aggregate: Aggregate): string => `${aggregate === 'count' ? 'max' : aggregate}("${aggregate}")`;

/** A subquery with one row per interval that has readings. */
function intervals(aggregates: Aggregate[], selection: Selection): string {
  const grouping = groupBy(selection, 'none');
  const columns = aggregates.map((aggregate) => `${merged(aggregate)} AS "${aggregate}"`).join(', ');
  return `(SELECT ${columns} FROM ${sources(aggregates, selection, { grouping })} WHERE $timeFilter${grouping})`;
}

function total(aggregate: Exclude<Aggregate, 'mean'>, selection: Selection): string {
  const { measurement, field, scope } = selection;
  const grouping = groupBy(selection);
  if (measurement !== MEASUREMENTS.reading)
    return `SELECT ${aggregate}(${quoted(field)}) FROM "${measurement}" ${where(scope)}${grouping}`;
  if (aggregate === 'count') return `SELECT sum("count") FROM ${intervals(['count'], selection)}${grouping}`;
  // Only with GROUP BY time can the embedded store take the extremes of raw readings from their rollups.
  const windows = groupBy(selection, 'none').replace(INTERVAL, 'time(4w)');
  const from = sources([aggregate], selection, { grouping: windows, rollupGrouping: grouping });
  return `SELECT ${merged(aggregate)} FROM ${from}${grouping}`;
}

function series(aggregate: 'mean' | 'min' | 'max' | 'last' | 'rate', selection: Selection): string {
  const { measurement, field, scope } = selection;
  const [inner, outer] = [groupBy(selection, 'none'), groupBy(selection, 'null')];
  const from = `FROM "${measurement}" ${where(scope)}`;
  if (aggregate === 'rate') {
    // A derivative skips empty intervals; the outer query turns them into nulls.
    const rates = `SELECT non_negative_derivative(max(${quoted(field)}), 1s) AS "rate" ${from}${inner}`;
    return `SELECT mean("rate") FROM (${rates}) WHERE $timeFilter${outer}`;
  }
  if (measurement !== MEASUREMENTS.reading || aggregate === 'last')
    return `SELECT ${aggregate}(${quoted(field)}) ${from}${outer}`;
  const levels = scope.includes('device') ? FINE_LEVELS : LEVELS;
  const range = field === PICKED ? `$timeFilter AND ${HELD_DAYS} = 0` : '$timeFilter';
  const merging = sources([aggregate], selection, { grouping: inner, levels, range });
  return `SELECT ${merged(aggregate)} FROM ${merging} WHERE $timeFilter${outer}`;
}

/** The last value up to the millisecond `end`, which for a state may be from before the range. */
function lastUntil(end: string, selection: Selection, ...more: string[]): string {
  const range = [`time >= \${__from}ms - ${HELD_DAYS}d`, `time < (${end} + 1) * 1000000`, ...more].join(' AND ');
  const grouping = groupBy(selection);
  return `SELECT last("last") FROM ${sources(['last'], selection, { grouping, range, end })}${grouping}`;
}

const PER_COUNTER = '"device", "metric", "unit"';
const COUNTER_NAME = '$tag_device: $tag_metric';
const dailySum = (field: string, ...more: string[]): string =>
  `SELECT sum("${field}") FROM "$hours"."${MEASUREMENTS.consumption}" ${where(['site'], ...more)} GROUP BY time(1d), ${PER_COUNTER} fill(none) ${LOCAL}`;

function target(query: string, selection: Pick<Selection, 'by' | 'name'>): Target {
  const alias = seriesName(selection.by && `$tag_${selection.by}`, selection);
  return { query, rawQuery: true, resultFormat: 'time_series', alias };
}

const tableTarget = (query: string): Target => ({ query, rawQuery: true, resultFormat: 'table' });

/** For Grafana's InfluxDB data source, on the embedded store or InfluxDB. */
export const influxql: Dialect = {
  language: 'influxql',
  series: (aggregate, selection) => target(series(aggregate, selection), selection),
  total: (aggregate, selection) => target(total(aggregate, selection), selection),
  daily(aggregate, selection) {
    const grouping = ` GROUP BY time(1d), "device" fill(none) ${LOCAL}`;
    const from = sources([aggregate], selection, { grouping, levels: DAILY_LEVELS, rawWhen: [IS_FEW] });
    return target(`SELECT ${merged(aggregate)} FROM ${from} WHERE $timeFilter${grouping}`, selection);
  },
  consumption: (field, isEnergy) =>
    target(dailySum(field, `"unit" ${isEnergy ? '=' : '!='} 'kWh'`), {
      name: `${COUNTER_NAME}${isEnergy ? '' : ' ($tag_unit)'}${field === 'exported' ? ', exported' : ''}`,
    }),
  flaggedDays: (flag, name) =>
    target(`SELECT "sum" FROM (${dailySum(flag)}) WHERE "sum" > 0 GROUP BY ${PER_COUNTER} ${LOCAL}`, {
      name: `${COUNTER_NAME}: ${name}`,
    }),
  quantity(name) {
    const selection = { measurement: MEASUREMENTS.reading, field: name, scope: ['site'], by: 'device' } as const;
    const columns = (kind: string): string => `mean(${NO_FIELD}) AS "none"\${${name}_${kind}:raw}`;
    const from = presentSubqueries(columns('raw'), columns('rollup'), selection, {
      grouping: groupBy(selection, 'none'),
    });
    // The other fields have a query of their own, so that most devices do not get an empty column for each of them.
    const others = `SELECT mean(*) FROM ${from} WHERE $timeFilter${groupBy(selection, 'null')}`;
    return {
      targets: [target(series('mean', selection), selection), target(others, { ...selection, name: '$col' })],
      transformations: [
        { id: 'renameByRegex', options: { regex: '(.*?): mean_(.*)', renamePattern: '$1: $2' } },
        { id: 'filterFieldsByName', options: { exclude: { pattern: `(?:\${${name}_not:raw})` } } },
      ],
    };
  },
  last: (selection) => ({ targets: [target(lastUntil('${__to}', selection), selection)], timeField: 'Time' }),
  states(selection) {
    const [start, isState] = ['${__from} - ${__from} % $__interval_ms', `${HELD_DAYS} > 0`];
    const range = `time >= (${start}) * 1000000 AND time <= \${__to}ms AND ${isState}`;
    const grouping = groupBy(selection, 'none');
    // A rollup may lag, so its row comes a millisecond before that of the raw readings, which then supersedes it.
    const rollupGrouping = grouping.replace(INTERVAL, 'time($__interval, -1ms)');
    const levels = selection.scope.includes('device') ? FINE_LEVELS : LEVELS;
    const within = sources(['last'], selection, { grouping, rollupGrouping, levels, range });
    const before = lastUntil(`${start} - 1`, selection, isState);
    return target(`SELECT "last" FROM (${before}), ${within}${groupBy(selection)}`, selection);
  },
  lastValues: () => ({
    targets: [
      `SELECT ${['device', 'row', 'label', 'location', 'sensor', 'live'].map((name) => `${listField(name)} AS "${name}"`).join(', ')} ${fromSensors(`${listField('quantity')} != '-'`)}`,
      `SELECT * FROM (SELECT last(${NO_FIELD}) * 0 AS "row" FROM ${RAW} WHERE time > now() GROUP BY "device")\${latest:raw} GROUP BY "device"`,
    ].map(tableTarget),
    transformations: [{ ...organize(['Time']), filter: { id: 'byRefId', options: 'A' } }, MERGE],
  }),
  readingRate(counted, rest) {
    const selection = { ...rest, measurement: MEASUREMENTS.reading, field: PICKED };
    const grouping = groupBy(selection, 'none');
    // Gateways write `tq` (time quality) with each reading. It has no rollups, so counting it is too slow for long ranges.
    const all = `, (SELECT count("tq") AS "count" FROM ${RAW} ${where(rest.scope, MINUTES.when)}${grouping})`;
    const from = sources(['count'], selection, { grouping }) + (counted === 'all' ? all : '');
    const perMinute = `${merged('count')} * 60000 / $__interval_ms`;
    return target(`SELECT ${perMinute} FROM ${from} WHERE $timeFilter${groupBy(selection, '0')}`, selection);
  },
  recentReadings(scope) {
    const conditions = ['time > now() - 1m', 'time <= now()', ...matching(scope)].join(' AND ');
    return target(`SELECT count("tq") FROM ${READING} WHERE ${conditions}`, { name: 'readings' });
  },
  rangeByDevice(selection) {
    // Separate queries, since InfluxDB runs a subquery again for each column that reads it.
    const mean = `SELECT mean("mean") FROM ${intervals(['mean'], selection)}${groupBy(selection)}`;
    return {
      targets: [total('min', selection), mean, total('max', selection)].map(tableTarget),
      transformations: [organize(['Time']), MERGE, rangeColumns('min', 'mean', 'max')],
      description:
        'Over the selected time range, or since a change of unit. Each interval has the same weight in the mean, whereas `lattice data export` weighs by time. The means of the first and last intervals are approximate.',
    };
  },
  latestReadings: (scope) => ({
    targets: [
      tableTarget(
        `SELECT ${quoted(PICKED)}, "seq", "boot", "tq" FROM ${READING} ${where(scope, ...inPresentUnit({ field: PICKED, scope }))} ORDER BY time DESC LIMIT 50`,
      ),
    ],
    transformations: [],
    description: 'Raw readings; empty where they have expired.',
  }),
  texts: (selection) => target(series('last', selection), selection),
  databases: () => undefined,
  tagValues(measurement, tag, scope) {
    // Without a time condition, InfluxDB 3 looks only at the last day. The extra day is for the table of current values.
    const conditions = whereIn('time >= ${__from}ms - 1d AND time <= ${__to}ms', scope);
    return { query: `SHOW TAG VALUES FROM "${measurement}" WITH KEY = "${tag}" ${conditions}` };
  },
  listed(column, filters, pattern = '(?<value>.*)') {
    const query = `SELECT distinct(${listField(column)}) ${fromSensors(...picked(...filters))}`;
    if (column === 'held') return { query };
    // A site without a list, such as one that was only imported, gets the names in the store.
    const [names, guard] =
      column === 'device_choice'
        ? [influxql.tagValues(MEASUREMENTS.reading, 'device', ['site']).query, '']
        : [`SHOW FIELD KEYS FROM ${READING}`, '(?!(?:seq|boot|tq|[^~]*(?:_text|~raw))$)'];
    return { query: `${ifEmpty('${version:raw}', names)} ${query}`, regex: `/^${guard}${pattern}$/` };
  },
  readingVariables: (scope) => ({
    before: [
      { name: 'minutes', query: 'SHOW RETENTION POLICIES', regex: '/^1m$/', usual: '1m' },
      { name: 'hours', query: 'SHOW RETENTION POLICIES', regex: '/^1h$/', usual: '1h' },
      {
        name: 'version',
        // InfluxDB 3 Core refuses queries of more than three days.
        query: `SELECT last(${listField('version')}) FROM ${SENSORS} ${whereIn('time <= now()', ['site'])} ${ifEmpty('${minutes:raw}${hours:raw}', 'AND time > now() - 2d')}`,
      },
    ],
    after: [
      { name: 'raw', query: `SELECT count(${quoted(PICKED)}) FROM ${READING} ${where(scope)}` },
      { name: 'total', query: `SELECT ${ofRollups('count', PICKED)} FROM ${HOURS.from} ${where(scope, SPLITS_HOURS)}` },
      {
        name: 'start',
        query: `SELECT max(${listField('start')}) ${fromSensors(...picked('metric', ...scope.filter((tag) => tag === 'device')))}`,
      },
      { name: 'changed', query: `SELECT ${listField('changed')} ${fromSensors(...picked('metric'))}` },
      // gateway/features/sensor-list/clauses.ts describes these.
      ...[
        'latest',
        ...CHARTED.flatMap((name) => ['raw', 'rollup', 'not', 'start', 'changed'].map((kind) => `${name}_${kind}`)),
      ].map((name) => ({
        name,
        query: `SELECT ${listField(name)} ${fromSensors()}`,
      })),
    ],
  }),
  alerts(state, scope) {
    // Also selects the field `active`, since a query that selects only tags returns no rows.
    const from = `FROM "${ALERT_MEASUREMENT}" ${where(scope, `"state" = '${state}'`)}`;
    const query = `SELECT "rule", "device", "state", "active" ${from} ORDER BY time DESC LIMIT 1000`;
    const columns = { titleColumn: 'rule', textColumn: 'device', tagsColumn: 'state' };
    const target = { refId: 'Anno', query, rawQuery: true, fromAnnotations: true, textEditor: true, ...columns };
    return { target } as Target;
  },
};
