import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS, METRICS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';
import { chart, GAP_MS, readingRateChart, stat, table } from '../panels.ts';
import { formatOf } from '../units.ts';

const scope = ['site'] as const;
const readings = (field: string) => ({ measurement: MEASUREMENTS.reading, field, scope });

const CURRENT_METRICS = ['temperature', 'humidity', 'co2', 'moisture', 'power'];

function currentValues(dialect: Dialect) {
  const { targets, transformations } = dialect.lastValues(CURRENT_METRICS, scope);
  const last = (field: string) => ({ field, reducer: 'lastNotNull', name: field });
  // A row shows the age of its oldest value, so that one dead sensor of a device does not look fresh.
  const age = { field: 'Time', reducer: 'min', name: 'measured' };
  const columns = [last('location'), last('label'), age, ...CURRENT_METRICS.map(last)];
  const fields = Object.fromEntries(
    columns.map(({ field, reducer }) => [field, { operation: 'aggregate', aggregations: [reducer] }]),
  );
  const names = Object.fromEntries(columns.map(({ field, reducer, name }) => [`${field} (${reducer})`, name]));
  const indexByName = Object.fromEntries([...Object.keys(names), 'device'].map((name, index) => [name, index]));
  return table({
    title: 'Current values',
    description: 'The last values of the past 24 hours. "measured" is the age of the oldest value in the row.',
    targets,
    transformations: [
      ...transformations,
      { id: 'groupBy', options: { fields: { ...fields, device: { operation: 'groupby', aggregations: [] } } } },
      { id: 'organize', options: { indexByName, renameByName: names } },
      ...['label', 'location'].map((field) => ({ id: 'sortBy', options: { sort: [{ field }] } })),
    ],
    hasMetricUnits: true,
    width: 24,
    height: 12,
  })
    .overrideByName(age.name, [{ id: 'unit', value: 'dateTimeFromNow' }])
    .timeFrom('24h');
}

export function fleet(dialect: Dialect): Dashboard {
  const byDevice = (metric: 'temperature' | 'humidity') =>
    chart({
      title: METRICS[metric].label,
      targets: [dialect.series('mean', { ...readings(metric), by: 'device' })],
      ...formatOf(METRICS[metric]),
      gapMs: GAP_MS.readings,
      width: 12,
    });
  return board(dialect, {
    name: 'fleet',
    description: 'Current values, history and reading rates of all devices of a site.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      currentValues(dialect),
      stat({
        title: 'Readings per minute',
        description: 'In the minute before now, whatever the time range.',
        targets: [dialect.recentReadings(scope)],
        width: 12,
      }).noValue('0'),
      nodePanels<GatewayField>(dialect, MEASUREMENTS.gateway).last('Devices per gateway', 'devices', 12),
      readingRateChart({
        title: 'Readings per minute by device',
        description: `Where raw readings have expired, only those with ${PICKED} are counted.`,
        targets: [dialect.readingRate('all', { scope, by: 'device' })],
        stacked: true,
        width: 24,
      }),
      byDevice('temperature'),
      byDevice('humidity'),
      chart({
        title: `${PICKED} by device`,
        targets: [dialect.series('mean', { ...readings(PICKED), by: 'device', name: PICKED })],
        hasMetricUnits: true,
        gapMs: GAP_MS.readings,
        width: 12,
      }),
      table({
        title: 'Temperature range by device',
        ...dialect.rangeByDevice(readings('temperature')),
        ...formatOf(METRICS.temperature),
        width: 12,
      }),
    ],
  });
}
