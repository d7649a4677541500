import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS, METRICS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import { dailyBars, dailyChart } from '../panels.ts';
import { formatOf } from '../units.ts';

const readings = { measurement: MEASUREMENTS.reading, scope: ['site'], by: 'device' } as const;

export function daily(dialect: Dialect): Dashboard {
  const extreme = (word: string, aggregate: 'min' | 'max') =>
    dailyChart({
      title: `${word} ${PICKED} per day`,
      targets: [dialect.daily(aggregate, { ...readings, field: PICKED, name: PICKED })],
      hasMetricUnits: true,
      width: 12,
    });
  return board(dialect, {
    name: 'daily',
    description: 'Energy consumption, lows and highs per day and device.',
    measurement: readings.measurement,
    scope: readings.scope,
    isDaily: true,
    panels: [
      dailyBars({
        title: 'Energy per day',
        description: 'The increase of each energy counter. A fall to less than half counts as a reset.',
        targets: [dialect.dailyConsumption({ ...readings, field: 'energy' })],
        ...formatOf(METRICS.energy),
        width: 24,
        height: 10,
      }),
      extreme('Lowest', 'min'),
      extreme('Highest', 'max'),
    ],
  });
}
