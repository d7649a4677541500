import { ALERT_MEASUREMENT, ALL, CURRENT, type Dialect, MERGE, organize, PICKED, type Selection } from './dialect.ts';
import { influxdb } from './influxdb.ts';
import * as ql from './influxql.ts';

const VALUES = { measurement: 'lattice_value', field: 'value' };
const SITE = ql.matching(['site']);
const DAYS = 30;
const ROW = ['location', 'sensor', 'device'];

const picked = ({ scope }: Selection): ql.Select => ({ ...VALUES, filters: ql.matching([...scope, 'metric']) });
const ofQuantity = (name: string): ql.Select => ({ ...VALUES, filters: [...SITE, ['quantity', '=', name]] });

function lines(call: string, selection: Selection, kind?: 'number' | 'state'): ql.Select {
  const { by, name = PICKED } = selection;
  const select = { ...picked(selection), calls: [call] };
  if (kind) select.filters.push(['kind', '=', kind]);
  // Groups by `device` too, so that two devices never merge into one line. A `sensor` tag is unique only within a quantity (such as
  // temperature), and the picked metric may be a different quantity on each device.
  const tags = by ? ['sensor', 'device'] : ['title'];
  // The series name must end with the metric name, which the panel matches to choose the state labels, such as Open and Closed for
  // `contact`.
  if (kind === 'state') return { ...select, by: tags, alias: by ? `$tag_sensor: ${PICKED}` : PICKED };
  const alias = name.replace(PICKED, `$tag_${tags[0]}`);
  return call === 'count'
    ? { ...select, by: tags, alias }
    : { ...select, by: [...tags, 'unit'], alias: `${alias} ($tag_unit)` };
}

const dailySums = (field: string, suffix: string, ...filters: ql.Select['filters']): ql.Select => ({
  ...ql.PER_DAY,
  measurement: 'lattice_usage',
  field,
  calls: ['sum'],
  filters: [...SITE, ...filters],
  by: ['sensor', field === 'cost' ? 'currency' : 'unit'],
  alias: `$tag_sensor${suffix}`,
});

/** The queries for dashboards of readings on the embedded store. They use its views: virtual measurements such as `lattice_value`. */
export const embedded: Dialect = {
  ...influxdb,
  caveat: 'Where raw readings have expired, the figures come from whole minutes or hours.',
  dailyCaveat: undefined,
  hasUnits: true,
  only: undefined,
  heldDays: DAYS,
  series: (aggregate, selection) => [ql.target({ ...lines(aggregate, selection, 'number'), ...ql.PER_INTERVAL })],
  total: (aggregate, selection) => [ql.target(lines(aggregate, selection))],
  daily: (aggregate, selection) => [ql.target({ ...lines(aggregate, selection), ...ql.PER_DAY })],
  consumption(field, isEnergy) {
    const suffix = `${field === 'exported' ? ', exported' : ''}${isEnergy ? '' : ' ($tag_unit)'}`;
    return ql.target(dailySums(field, suffix, ['unit', isEnergy ? '=' : '!=', 'kWh']));
  },
  cost: ql.target(dailySums('cost', ' ($tag_currency)')),
  flaggedDays: (flag, name) => ql.nonzeroDays(dailySums(flag, `: ${name}`)),
  quantity: (name) => ({
    targets: [
      ql.target({ ...ofQuantity(name), ...ql.PER_INTERVAL, calls: ['mean'], by: ['sensor'], alias: '$tag_sensor' }),
    ],
  }),
  last: (selection) => ({
    targets: (['number', 'state'] as const).map((kind) =>
      ql.target(lines('last', selection, kind), { when: ql.rangeAndBefore(DAYS) }),
    ),
    timeField: 'Time',
  }),
  states: (selection) => [
    ql.target({ ...lines('last', selection, 'state'), ...ql.PER_INTERVAL, measurement: 'lattice_state' }),
  ],
  events: (scope) =>
    ql.target({
      ...VALUES,
      ...ql.PER_INTERVAL,
      filters: [...ql.matching(scope), ['kind', '=', 'event']],
      calls: ['count'],
      by: ['title'],
      fill: 'none',
      alias: '$tag_title',
    }),
  lastValues: {
    targets: CURRENT.map((name) =>
      ql.target(
        { ...ofQuantity(name), by: ROW },
        { columns: `last("value") AS "${name}"`, when: ql.recent(`${DAYS}d`) },
      ),
    ),
    transformations: [MERGE],
    keys: ROW,
    columns: CURRENT,
    description: `The last values of the past ${DAYS} days.`,
  },
  readingRate: (selection) => ({ targets: [ql.target({ ...lines('count', selection), ...ql.PER_MINUTE })] }),
  rangeByDevice: (selection) => ({
    targets: [ql.target({ ...picked(selection), calls: ['min', 'mean', 'max'], by: ['sensor', 'device', 'unit'] })],
    transformations: [
      // Grafana returns tags in a random order.
      { id: 'organize', options: { indexByName: { sensor: 0, min: 1, mean: 2, max: 3, unit: 4, device: 5 } } },
      organize(['Time'], { min: 'lowest', max: 'highest' }),
    ],
  }),
  latestReadings: (selection) => ({
    targets: [ql.target({ ...picked(selection), by: ['unit'], newest: 50, alias: '$metric ($tag_unit)' })],
    description: 'Raw readings; empty where they have expired.',
  }),
  pickers({ scope }) {
    const view = VALUES.measurement;
    const devices = [
      { ...ql.tagValues(view, 'label', ['site']), usual: ALL },
      ql.tagValues(view, 'device', ['site', 'label']),
    ];
    const metric = { ...ql.tagValues(view, 'metric', scope), regex: '/^(?!.*_text$).*/', usual: 'temperature' };
    return [ql.tagValues(view, 'site', []), ...(scope.includes('device') ? devices : []), metric];
  },
  // An account that is restricted to some devices may not read alerts. Selecting the measurement by a regular expression gives such an
  // account an empty result instead of an error.
  alerts: (state, scope) => ql.alertsFrom(`/^${ALERT_MEASUREMENT}$/`, state, scope),
};
