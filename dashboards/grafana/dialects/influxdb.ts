// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Grafana's variable syntax
import { MEASUREMENTS, type RollupPart, rollupField } from '../../../core/protocol/index.ts';
import {
  ALERT_MEASUREMENT,
  CURRENT,
  type Dialect,
  LEFT_OUT,
  MERGE,
  PICKED,
  type Picker,
  rangeColumns,
  type Selection,
  seriesName,
  type Target,
} from './dialect.ts';
import * as ql from './influxql.ts';

const READING = MEASUREMENTS.reading;
const FLEET = { measurement: READING, scope: ['site'], by: 'device' } as const;
/** How many days queries look back for last values and picker choices. InfluxDB 3 Core refuses queries of more than three days. */
const DAYS = 2;
const CAVEAT =
  'Only data of the picked Resolution counts: raw readings expire first, and rollups lag. A rollup counts where it starts.';

const RESOLUTION: Picker = {
  name: 'resolution',
  description: 'Pick rollups for a long range, or where raw readings have expired. InfluxDB 2 and 3 have none.',
  choices: { 'Raw readings': READING, Minutes: `"1m".${READING}`, Hours: `"1h".${READING}` },
};
const POLICY: Picker = {
  name: 'policy',
  label: 'Retention policy',
  description: 'Where consumption is stored: 1h, or none on InfluxDB 2 and 3.',
  query: 'SHOW RETENTION POLICIES',
  regex: '/^1h$/',
};
const STATE: Picker = {
  name: 'state',
  query: `SELECT distinct("list_metric") FROM "${MEASUREMENTS.sensors}"${ql.where([...ql.matching(['site']), ['list_held', '!=', '0']], ql.recent(`${DAYS}d`))}`,
};

const EVENT: Picker = {
  name: 'event',
  query: `SELECT distinct("list_metric") FROM "${MEASUREMENTS.sensors}"${ql.where(ql.matching(['site']), '"list_event" = 1', ql.recent(`${DAYS}d`))}`,
};

/** A query for one metadata field of the metric selected in the dashboard. The `sensors` measurement holds each sensor's metadata. */
function listed(field: string, ...conditions: string[]): string {
  const where = ql.where(
    ql.matching(['site']),
    '"list_metric" =~ /^${metric:regex}$/',
    ...conditions,
    ql.recent(`${DAYS}d`),
  );
  return `SELECT last("list_${field}") FROM "${MEASUREMENTS.sensors}"${where}`;
}

const CHANGED: Picker = { ...LEFT_OUT, query: listed('changed', '"list_start" * 1000 > ${__from}') };
const SINCE: Picker = {
  name: 'since',
  label: 'Change of unit',
  description: 'At a hub: readings from before this change are left out.',
  query: listed('start_choice', '"list_device" =~ /^${device:regex}$/'),
  regex: '/^(?<value>[0-9]+)~~(?<text>.*)/',
};

/**
 * Narrows a WHERE condition so that no result mixes two units. A query grouped by device omits the devices in the dashboard variable
 * `changed`; a query for one device starts at the time in `since`. Both variables are empty unless a unit changed.
 */
function inOneUnit({ field, by = [] }: ql.Select, when = '$timeFilter'): string {
  if (field !== '${metric:raw}') return when;
  return `${when} AND ${by.length > 0 ? '"device" !~ /^(${changed:raw})$/' : 'time >= 0${since}s'}`;
}

const table = ({ measurement, field, scope, by }: Selection): ql.Select => ({
  measurement,
  // The `raw` format stops Grafana from guessing, by the slashes in a query, whether to escape the value.
  field: field.replace(/^\$(\w+)/, '${$1:raw}'),
  filters: ql.matching(scope),
  by: by ? [by] : [],
});

const lines = (call: string, selection: Selection): ql.Select => ({
  ...table(selection),
  calls: [call],
  alias: seriesName(selection.by && `$tag_${selection.by}`, selection),
});

/** Rollups have other fields than raw readings, so each gets a query. The Resolution picker leaves one of the two empty. */
function atResolution(select: ql.Select, range?: string): Target[] {
  if (select.measurement !== READING) return [ql.target(select)];
  const part = (call: string, name = call): string => `${call}("${rollupField(select.field, name as RollupPart)}")`;
  const count = part('sum', 'count');
  const columns = (select.calls ?? []).map(
    (call) => ({ count, mean: `${part('sum')} / ${count} AS "mean"` })[call] ?? part(call),
  );
  const [from, when] = ['${resolution:raw}', inOneUnit(select, range)];
  return [
    ql.target(select, { when: `${when} AND '${from}' = '${READING}'` }),
    ql.target(select, { when: `${when} AND '${from}' != '${READING}'`, from, columns: columns.join(', ') }),
  ];
}

const dailySums = (field: string, suffix: string, ...filters: ql.Select['filters']): ql.Select => ({
  ...ql.PER_DAY,
  policy: '$policy',
  measurement: MEASUREMENTS.consumption,
  field,
  calls: ['sum'],
  filters: [...ql.matching(['site']), ...filters],
  by: ['device', 'metric', 'unit'],
  alias: `$tag_device: $tag_metric${suffix}`,
});

/** Plain InfluxQL on the stored measurements. It also works on the embedded store. */
export const influxdb: Dialect = {
  language: 'influxql',
  caveat: CAVEAT,
  // Grafana spells it `utc`, and has no format that changes a variable's case.
  dailyCaveat: 'InfluxDB refuses the time zone UTC from Grafana; pick Africa/Abidjan, which has the same days.',
  heldDays: DAYS,
  series(aggregate, selection) {
    const select = { ...lines(aggregate, selection), ...ql.PER_INTERVAL };
    if (aggregate !== 'rate') return atResolution(select);
    // A derivative skips empty intervals; the outer query turns them into nulls.
    const columns = `non_negative_derivative(max("${select.field}"), 1s) AS "rate"`;
    const from = `(${ql.textOf({ ...select, fill: 'none' }, { columns })})`;
    return [ql.target({ ...select, filters: [] }, { columns: 'mean("rate")', from })];
  },
  total: (aggregate, selection) => atResolution(lines(aggregate, selection)),
  daily: (aggregate, selection) => atResolution({ ...lines(aggregate, selection), ...ql.PER_DAY }),
  consumption(field, isEnergy) {
    const suffix = `${isEnergy ? '' : ' ($tag_unit)'}${field === 'exported' ? ', exported' : ''}`;
    return ql.target(dailySums(field, suffix, ['unit', isEnergy ? '=' : '!=', 'kWh']));
  },
  flaggedDays: (flag, name) => ql.nonzeroDays(dailySums(flag, `: ${name}`)),
  only: (field) => `the metric "${field}", no other probes`,
  quantity: (field) => ({
    targets: influxdb.series('mean', { ...FLEET, field }),
    description: `Only the metric "${field}"; pick other probes under Metric. ${CAVEAT}`,
  }),
  last: (selection) => ({
    targets: atResolution(lines('last', selection), ql.rangeAndBefore(DAYS)),
    timeField: 'Time',
  }),
  states(selection) {
    const select = lines('last', { ...selection, field: '$state', name: '$state' });
    return atResolution({ ...select, ...ql.PER_INTERVAL, fill: 'none' }, ql.rangeAndBefore(DAYS));
  },
  lastValues: {
    targets: [...CURRENT, '${metric:raw}'].map((field) =>
      ql.target(table({ ...FLEET, field }), { columns: `last("${field}") AS "${field}"`, when: ql.recent(`${DAYS}d`) }),
    ),
    transformations: [MERGE],
    keys: ['device'],
    columns: [...CURRENT, PICKED],
    description: `The last values of the past ${DAYS} days, of the common metrics and the picked one.`,
  },
  readingRate: (selection) => ({
    targets: [ql.target({ ...lines('count', selection), ...ql.PER_MINUTE })],
    description: 'Expired readings are not counted.',
  }),
  // Every reading has the field `tq` (time quality), whatever its metrics, so counting `tq` counts the readings.
  recentReadings: (scope) =>
    ql.target(lines('count', { measurement: READING, field: 'tq', scope, name: 'readings' }), {
      when: ql.recent('1m'),
    }),
  rangeByDevice: (selection) => ({
    targets: atResolution({ ...table(selection), calls: ['min', 'mean', 'max'] }),
    transformations: [rangeColumns('min', 'mean', 'max')],
  }),
  latestReadings: (selection) => ({
    targets: [
      ql.target(
        { ...table(selection), newest: 50 },
        { columns: '"${metric:raw}", "seq", "boot", "tq"', when: inOneUnit(table(selection)) },
      ),
    ],
    description: 'Raw readings; empty where they have expired.',
  }),
  events: (scope) =>
    ql.target({
      ...lines('count', { measurement: READING, field: '$event', name: '$event', scope }),
      ...ql.PER_INTERVAL,
      fill: 'none',
    }),
  texts: (selection) => ql.target({ ...lines('last', selection), ...ql.PER_INTERVAL }),
  pickers({ measurement, scope, isDaily }) {
    // Without a time condition, InfluxDB 3 looks only at the last day.
    const tags = scope.map((tag, at) => ql.tagValues(measurement, tag, scope.slice(0, at), ql.rangeAndBefore(DAYS)));
    if (measurement !== READING) return tags;
    const regex = '/^(?!(?:seq|boot|tq|.*_text|.*~raw)$).*/';
    const metric = { name: 'metric', query: `SHOW FIELD KEYS FROM "${READING}"`, regex, usual: 'temperature' };
    return [
      ...tags,
      metric,
      isDaily ? POLICY : STATE,
      RESOLUTION,
      ...(scope.includes('device') ? [SINCE, EVENT] : [CHANGED]),
    ];
  },
  alerts: (state, scope) => ql.alertsFrom(`"${ALERT_MEASUREMENT}"`, state, scope),
};
