import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS, METRICS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, organize, PICKED, type Target } from '../dialects/dialect.ts';
import { DAYS_MAX, dailyChart, table } from '../panels.ts';
import { formatOf } from '../units.ts';

const readings = { measurement: MEASUREMENTS.reading, scope: ['site'], by: 'device' } as const;

export function daily(dialect: Dialect): Dashboard {
  const extreme = (word: string, aggregate: 'min' | 'max') =>
    dailyChart({
      title: `${word} ${PICKED} per day`,
      description: dialect.caveat,
      targets: dialect.daily(aggregate, { ...readings, field: PICKED, name: PICKED }),
      hasMetricUnits: !dialect.hasUnits,
      width: 12,
    });
  // The bars are not stacked: several counters of a device may measure the same consumption, which a stack would count twice.
  const consumption = (title: string, isEnergy: boolean) =>
    dailyChart({
      title,
      description:
        'As in `lattice data consumption`, up to an hour behind. A net meter shows import minus export, and its export. The range may cut its first and last day. See also "Days in doubt".',
      targets: [dialect.consumption('amount', isEnergy), dialect.consumption('exported', isEnergy)],
      ...(isEnergy && formatOf(METRICS.energy)),
      width: isEnergy && !dialect.cost ? 24 : 12,
    }).axisSoftMin(0);
  const cost = (target: Target) =>
    dailyChart({
      title: 'Cost per day',
      description: 'As in `lattice data consumption --cost`, for the counters that have a price.',
      targets: [target],
      decimals: 2,
      width: 12,
    })
      .axisSoftMin(0)
      .noValue('No counter with a price');
  return board(dialect, {
    name: 'daily',
    description: 'Consumption, lows and highs per day and device.',
    measurement: readings.measurement,
    scope: readings.scope,
    isDaily: true,
    panels: [
      consumption('Energy per day', true),
      ...(dialect.cost ? [cost(dialect.cost)] : []),
      consumption('Water, gas and other counters per day', false),
      table({
        title: 'Days in doubt',
        description:
          'Days with a reset, an outage, an estimate or another note. `lattice data consumption` says which.',
        targets: [dialect.flaggedDays('doubtful', 'in doubt'), dialect.flaggedDays('unknown', 'no figure')],
        transformations: [{ id: 'seriesToRows', options: {} }, organize(['Value'], { Time: 'day', Metric: 'counter' })],
        width: 12,
      })
        .interval('1d')
        .maxDataPoints(DAYS_MAX)
        .overrideByFieldType('time', [{ id: 'unit', value: 'time:YYYY-MM-DD' }]),
      extreme('Lowest', 'min'),
      extreme('Highest', 'max'),
    ],
  });
}
