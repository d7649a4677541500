import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS, METRICS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';
import { chart, GAP_MS, readingRateChart, stat, table } from '../panels.ts';
import { formatOf } from '../units.ts';

const scope = ['site'] as const;
const readings = (field: string) => ({ measurement: MEASUREMENTS.reading, field, scope });

export function fleet(dialect: Dialect): Dashboard {
  const mean = (title: string, metric: 'temperature' | 'humidity') =>
    stat({
      title,
      description: "The mean of each device's last value in the time range.",
      targets: [dialect.meanOfDevices({ ...readings(metric), name: 'mean' })],
      ...formatOf(METRICS[metric]),
      width: 6,
    });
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
    description: 'Reading rates and values for all devices of a site.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      stat({
        title: 'Readings per minute',
        description: 'In the minute before now, whatever the time range.',
        targets: [dialect.recentReadings(scope)],
        width: 6,
      }).noValue('0'),
      mean('Mean temperature', 'temperature'),
      mean('Mean relative humidity', 'humidity'),
      nodePanels<GatewayField>(dialect, MEASUREMENTS.gateway).last('Devices per gateway', 'devices', 6),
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
