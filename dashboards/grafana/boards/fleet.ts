import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS, METRICS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { CHARTED, CURRENT, type Dialect, organize, PICKED } from '../dialects/dialect.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';
import { meanChart, ON_OFF, readingRateChart, stat, stateTimeline, table } from '../panels.ts';
import { formatOf } from '../units.ts';

const scope = ['site'] as const;
const picked = { measurement: MEASUREMENTS.reading, field: PICKED, scope, by: 'device', name: PICKED } as const;

function currentValues(dialect: Dialect) {
  const { targets, transformations } = dialect.lastValues();
  const last = (field: string) => ({ field, reducer: 'lastNotNull', name: field });
  // A row shows the age of its oldest value, so that one dead sensor of a device does not look fresh.
  const age = { field: 'Time', reducer: 'min', name: 'measured' };
  const live = { field: 'live', reducer: 'max', name: 'live' };
  const key = { operation: 'groupby', aggregations: [] };
  // A silent sensor keeps its row, unless it has only history.
  const filters = [
    { fieldName: age.name, config: { id: 'isNotNull', options: {} } },
    { fieldName: live.name, config: { id: 'greater', options: { value: 0 } } },
  ];
  const columns = [last('location'), last('label'), last('sensor'), age, ...CURRENT.map(last), live];
  const fields = Object.fromEntries(
    columns.map(({ field, reducer }) => [field, { operation: 'aggregate', aggregations: [reducer] }]),
  );
  const names = Object.fromEntries(columns.map(({ field, reducer, name }) => [`${field} (${reducer})`, name]));
  const indexByName = Object.fromEntries([...Object.keys(names), 'device'].map((name, index) => [name, index]));
  return table({
    title: 'Current values',
    description:
      'The last values of the past 24 hours, or 30 days for doors, whatever the time range. Expired readings are left out. "measured" is the age of the oldest value in the row.',
    targets,
    transformations: [
      ...transformations,
      { id: 'groupBy', options: { fields: { ...fields, device: key, row: key } } },
      { id: 'organize', options: { indexByName, renameByName: names } },
      { id: 'filterByValue', options: { type: 'include', match: 'any', filters } },
      organize(['row', live.name]),
      ...['sensor', 'label', 'location'].map((field) => ({ id: 'sortBy', options: { sort: [{ field }] } })),
    ],
    hasMetricUnits: true,
    width: 24,
    height: 12,
  })
    .overrideByName(age.name, [{ id: 'unit', value: 'dateTimeFromNow' }])
    .overrideByName('door', ON_OFF);
}

export function fleet(dialect: Dialect): Dashboard {
  // Intervals of at least a minute need no check for raw readings, and keep a large fleet's result small.
  const charts = [
    ...CHARTED.map((name) =>
      meanChart({ title: METRICS[name].label, ...dialect.quantity(name), ...formatOf(METRICS[name]), width: 12 }),
    ),
    meanChart({
      title: `${PICKED} by device`,
      targets: [dialect.series('mean', picked)],
      hasMetricUnits: true,
      width: 12,
    }).noValue('No measurements. States are drawn below.'),
    table({ title: `${PICKED} range by device`, ...dialect.rangeByDevice(picked), hasMetricUnits: true, width: 12 }),
    stateTimeline({ title: 'State by device', targets: [dialect.states(picked)], width: 24 }),
  ].map((panel) => panel.interval('1m'));
  return board(dialect, {
    name: 'fleet',
    description: 'Current values, history and reading rates of all devices of a site.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      currentValues(dialect),
      stat({
        title: 'Readings per minute',
        description: 'In the minute before now, whatever the time range. Imports are not counted.',
        targets: [dialect.recentReadings(scope)],
        width: 12,
      }).noValue('0'),
      nodePanels<GatewayField>(dialect, MEASUREMENTS.gateway).last('Devices per gateway', 'devices', 12),
      readingRateChart({
        title: 'Readings per minute by device',
        description: `Of imported and expired readings${dialect.language === 'influxql' ? ', and in ranges over two weeks' : ''}, only those with ${PICKED} are counted.`,
        targets: [dialect.readingRate('all', { scope, by: 'device' })],
        stacked: true,
        width: 24,
      }),
      ...charts,
    ],
  });
}
