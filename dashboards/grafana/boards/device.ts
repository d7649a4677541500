import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import { chart, GAP_MS, readingRateChart, stat, table, timeline } from '../panels.ts';

const scope = ['site', 'device'] as const;
const picked = { measurement: MEASUREMENTS.reading, field: PICKED, scope };

export function device(dialect: Dialect): Dashboard {
  const value = (title: string, aggregate: 'last' | 'min' | 'max') =>
    stat({ title, targets: [dialect.total(aggregate, { ...picked, name: PICKED })], hasMetricUnits: true, width: 6 });
  const unavailable = dialect.texts({ ...picked, field: 'unavailable_text', name: 'unavailable' });
  return board(dialect, {
    name: 'device',
    description: 'One metric of one device: history, range and reading rate.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      value('Last', 'last'),
      value('Minimum', 'min'),
      value('Maximum', 'max'),
      stat({ title: 'Readings', targets: [dialect.total('count', { ...picked, name: 'readings' })], width: 6 }),
      chart({
        title: PICKED,
        targets: [
          dialect.series('mean', { ...picked, name: `mean: ${PICKED}` }),
          dialect.series('min', { ...picked, name: `lowest: ${PICKED}` }),
          dialect.series('max', { ...picked, name: `highest: ${PICKED}` }),
        ],
        hasMetricUnits: true,
        gapMs: GAP_MS.readings,
        width: 24,
        height: 10,
      }),
      readingRateChart({
        title: 'Readings per minute',
        description: `Readings with ${PICKED}. A dip means that the device was offline or could not publish.`,
        targets: [dialect.readingRate('picked', { scope, name: 'readings' })],
        width: 12,
      }),
      table({ title: 'Latest readings', ...dialect.latestReadings(scope), hasMetricUnits: true, width: 12 }),
      ...(unavailable === undefined
        ? []
        : [
            timeline({
              title: 'Unavailable sensors',
              description: 'Metrics with no values because their sensor was unplugged or unresponsive.',
              targets: [unavailable],
              states: [],
              width: 24,
            }),
          ]),
    ],
  });
}
