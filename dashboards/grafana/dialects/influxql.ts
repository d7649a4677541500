// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Grafana's variable syntax
import { MEASUREMENTS, ROLLUP_BUCKET_MS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import {
  ALERT_MEASUREMENT,
  type Dialect,
  LABEL_WINDOW,
  MERGE,
  ONLY_METRICS,
  organize,
  PICKED,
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
 * failing. `$raw` is empty if the range has no raw readings.
 */
const READING = `"${MEASUREMENTS.reading}"`;
/** InfluxDB 3 has no policies, and requires that all sources of a statement spell theirs alike. */
const RAW = `"".${READING}`;
const LEVELS = [
  {
    from: `"$minutes".${READING}`,
    // Uses minute rollups in intervals under a minute only if there are no raw readings, which a rollup would distort.
    when: `$__interval_ms < ${ROLLUP_BUCKET_MS['1h']} AND ($__interval_ms >= ${ROLLUP_BUCKET_MS['1m']} OR '$raw' = '')`,
  },
  { from: `"$hours".${READING}`, when: `$__interval_ms >= ${ROLLUP_BUCKET_MS['1h']}` },
];
const INTERVAL = 'time($__interval)';
const FROM_DAY_BEFORE = 'time >= ${__from}ms - 1d AND time <= ${__to}ms';

/**
 * Chooses a clause by whether the store has rollup policies, since InfluxDB 3 refuses any policy in a SHOW statement, even an empty
 * one. Empty variables end the block comment early, which exposes `otherwise` and comments out the rest of the line.
 */
const ifRollups = (clause: string, otherwise: string): string =>
  `/* *\${minutes:raw}\${hours:raw}/ ${otherwise} -- */ ${clause}`;

type Aggregate = 'mean' | 'min' | 'max' | 'last' | 'count';

// Quotes a field name. The `raw` format stops Grafana from guessing, by the slashes in a query, whether to escape the value.
const quoted = (field: string): string => `"${field.replace(PICKED, '${metric:raw}')}"`;
const matching = (scope: Scope): string[] => scope.map((tag) => `"${tag}" =~ /^\${${tag}:regex}$/`);
const where = (scope: Scope, ...more: string[]): string =>
  `WHERE ${['$timeFilter', ...matching(scope), ...more].join(' AND ')}`;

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

/** Subqueries over raw readings and rollups, with a column named after each aggregate. */
function sources(aggregates: Aggregate[], selection: Selection, grouping: string, rawField = selection.field): string {
  const { field, scope } = selection;
  const columns = (call: (aggregate: Aggregate) => string): string =>
    aggregates.map((aggregate) => `${call(aggregate)} AS "${aggregate}"`).join(', ');
  const raw = `SELECT ${columns((aggregate) => `${aggregate}(${quoted(rawField)})`)} FROM ${RAW} ${where(scope)}`;
  const rollups = LEVELS.map(
    ({ from, when }) =>
      `SELECT ${columns((aggregate) => ofRollups(aggregate, field))} FROM ${from} ${where(scope, when)}`,
  );
  return [raw, ...rollups].map((select) => `(${select}${grouping})`).join(', ');
}

/** Merges the raw and rollup subqueries. Counts use max, since the larger count is the complete one. */
const merged = (aggregate: Aggregate): string => `${aggregate === 'count' ? 'max' : aggregate}("${aggregate}")`;

/** A subquery with one row per interval that has readings. */
function intervals(aggregates: Aggregate[], selection: Selection): string {
  const grouping = groupBy(selection, 'none');
  const columns = aggregates.map((aggregate) => `${merged(aggregate)} AS "${aggregate}"`).join(', ');
  return `(SELECT ${columns} FROM ${sources(aggregates, selection, grouping)} WHERE $timeFilter${grouping})`;
}

function total(aggregate: Exclude<Aggregate, 'mean'>, selection: Selection): string {
  const { measurement, field, scope } = selection;
  const grouping = groupBy(selection);
  if (measurement !== MEASUREMENTS.reading)
    return `SELECT ${aggregate}(${quoted(field)}) FROM "${measurement}" ${where(scope)}${grouping}`;
  if (aggregate === 'count') return `SELECT sum("count") FROM ${intervals(['count'], selection)}${grouping}`;
  return `SELECT ${merged(aggregate)} FROM ${sources([aggregate], selection, grouping)}${grouping}`;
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
  return `SELECT ${merged(aggregate)} FROM ${sources([aggregate], selection, inner)} WHERE $timeFilter${outer}`;
}

const LOCAL = "tz('${__timezone:raw}')";
const perDevice = (period: '1h' | '1d'): string => `GROUP BY time(${period}), "device" fill(none)`;

function withHourRollups(
  aggregate: 'min' | 'max',
  { field, scope }: Selection,
  range: string,
  grouping: string,
): string {
  const rest = `WHERE ${[range, ...matching(scope)].join(' AND ')} ${grouping}`;
  const raw = `SELECT ${aggregate}(${quoted(field)}) AS "${aggregate}" FROM ${RAW} ${rest}`;
  return `(${raw}), (SELECT ${ofRollups(aggregate, field)} AS "${aggregate}" FROM "$hours".${READING} ${rest})`;
}

function dailyConsumption(selection: Selection): string {
  // Starts a day early, so that the first hour has a value to be compared with.
  const range = FROM_DAY_BEFORE;
  const hours = withHourRollups('max', selection, range, perDevice('1h'));
  // Early versions of InfluxDB 3 cannot select max() beside its difference, so an hour's total is derived from two transformations.
  const columns = 'difference(max("max")) AS "rise", moving_average(max("max"), 2) AS "middle"';
  const steps = `SELECT ${columns} FROM ${hours} WHERE ${range} ${perDevice('1h')}`;
  // InfluxQL has no conditional expression, so rises and resets are separate subqueries.
  const used = (value: string, when: string): string =>
    `(SELECT ${value} AS "used" FROM (${steps}) WHERE ${when} GROUP BY "device")`;
  const total = '"middle" + "rise" * 0.5';
  const from = `${used('"rise"', '"rise" >= 0')}, ${used(total, `"rise" < 0 AND ${total} + "rise" < 0`)}`;
  return `SELECT sum("used") FROM ${from} WHERE ${range} ${perDevice('1d')} ${LOCAL}`;
}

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
    const from = withHourRollups(aggregate, selection, '$timeFilter', `${perDevice('1d')} ${LOCAL}`);
    return target(`SELECT ${merged(aggregate)} FROM ${from} WHERE $timeFilter ${perDevice('1d')} ${LOCAL}`, selection);
  },
  dailyConsumption: (selection) => target(dailyConsumption(selection), selection),
  lastValues(metrics, scope) {
    const recent = [`time > now() - ${LABEL_WINDOW}`, ...matching(scope)].join(' AND ');
    const labels = `SELECT last("since"), "label", "location" FROM "${MEASUREMENTS.label}" WHERE ${recent}`;
    // One query per field, since only a single selector returns the time of its point. Every reading has `tq`.
    const values = ['tq', ...metrics].map(
      (field) => `SELECT last("${field}") AS "${field}" FROM ${READING} ${where(scope)}`,
    );
    return {
      targets: [labels, ...values].map((select) => tableTarget(`${select} GROUP BY "device"`)),
      transformations: [{ ...organize(['Time']), filter: { id: 'byRefId', options: 'A' } }, MERGE],
    };
  },
  readingRate(counted, rest) {
    const selection = { ...rest, measurement: MEASUREMENTS.reading, field: PICKED };
    // Counts all raw readings by `tq` (time quality), a field that each one has. Rollups can only count the picked metric.
    const from = sources(['count'], selection, groupBy(selection, 'none'), counted === 'all' ? 'tq' : PICKED);
    const perMinute = `${merged('count')} * 60000 / $__interval_ms`;
    return target(`SELECT ${perMinute} FROM ${from} WHERE $timeFilter${groupBy(selection, '0')}`, selection);
  },
  recentReadings(scope) {
    const conditions = ['time > now() - 1m', 'time <= now()', ...matching(scope)].join(' AND ');
    return target(`SELECT count("tq") FROM ${READING} WHERE ${conditions}`, { name: 'readings' });
  },
  rangeByDevice(selection) {
    const columns = 'min("min") AS "lowest", mean("mean") AS "mean", max("max") AS "highest"';
    const from = intervals(['min', 'mean', 'max'], { ...selection, by: 'device' });
    return {
      targets: [tableTarget(`SELECT ${columns} FROM ${from} GROUP BY "device"`)],
      transformations: [organize(['Time'])],
      description: 'Over the selected time range. Each interval has the same weight in the mean.',
    };
  },
  latestReadings: (scope) => ({
    targets: [
      tableTarget(
        `SELECT ${quoted(PICKED)}, "seq", "boot", "tq" FROM ${READING} ${where(scope)} ORDER BY time DESC LIMIT 50`,
      ),
    ],
    transformations: [],
    description: 'Raw readings; empty where they have expired.',
  }),
  texts: (selection) => target(series('last', selection), selection),
  databases: () => undefined,
  tagValues(measurement, tag, scope) {
    // Without a time condition, InfluxDB 3 looks only at the last day. The extra day is for the table of current values.
    const conditions = [FROM_DAY_BEFORE, ...matching(scope)].join(' AND ');
    return { query: `SHOW TAG VALUES FROM "${measurement}" WITH KEY = "${tag}" WHERE ${conditions}` };
  },
  // Expired fields survive only in rollups. A metric such as `error_count` looks like a rollup field, but is still listed through
  // its `_last` field.
  numericMetrics: () => ({
    query: `SHOW FIELD KEYS ${ifRollups(`FROM ${[READING, ...LEVELS.map(({ from }) => from)].join(', ')}`, `FROM ${READING}`)}`,
    regex: `/^${ONLY_METRICS}(?!.*_(?:sum|count|min|max)$)(.+?)(?:_last)?$/`,
  }),
  readingVariables: (scope) => [
    { name: 'minutes', query: 'SHOW RETENTION POLICIES', regex: '/^1m$/', usual: '1m' },
    { name: 'hours', query: 'SHOW RETENTION POLICIES', regex: '/^1h$/', usual: '1h' },
    { name: 'raw', query: `SELECT "tq" FROM ${READING} ${where(scope)} LIMIT 1`, usual: 'sync' },
  ],
  alerts(state, scope) {
    // Also selects the field `active`, since a query that selects only tags returns no rows.
    const from = `FROM "${ALERT_MEASUREMENT}" ${where(scope, `"state" = '${state}'`)}`;
    const query = `SELECT "rule", "device", "state", "active" ${from} ORDER BY time DESC LIMIT 1000`;
    const columns = { titleColumn: 'rule', textColumn: 'device', tagsColumn: 'state' };
    const target = { refId: 'Anno', query, rawQuery: true, fromAnnotations: true, textEditor: true, ...columns };
    return { target } as Target;
  },
};
