import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import type { Dialect } from '../dialects/dialect.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';
import { chart, GAP_MS } from '../panels.ts';

export function time(dialect: Dialect): Dashboard {
  const { last, level, rate, states } = nodePanels<GatewayField>(dialect, MEASUREMENTS.gateway);
  const health = { measurement: MEASUREMENTS.gateway, scope: ['site'] } as const;
  const uncertainty = chart({
    title: 'Uncertainty',
    unit: 'ms',
    min: 0,
    width: 12,
    gapMs: GAP_MS.health,
    description: 'Maximum clock error of each gateway. Exceeding the threshold raises an alarm.',
    targets: [
      ...dialect.series('max', { ...health, field: 'timeUncertaintyMs', by: 'node' }),
      // If the gateways' thresholds differ, the strictest is drawn.
      ...dialect.series('min', { ...health, field: 'timeUncertaintyMsMax', name: 'alarm threshold' }),
    ],
  });
  return board(dialect, {
    name: 'time',
    description: 'Gateway clock synchronization: offset, uncertainty, frequency and time master.',
    measurement: MEASUREMENTS.gateway,
    scope: ['site'],
    panels: [
      last('Uncertainty', 'timeUncertaintyMs', 8, 'ms'),
      last('Frequency', 'timeFrequencyPpm', 8, 'ppm'),
      last('Steps', 'timeStepsTotal', 8),
      uncertainty,
      level('Behind mesh time', ['timeBehindMs'], {
        unit: 'ms',
        min: undefined,
        description: 'Remaining offset, which the clock corrects by slewing.',
      }),
      level('Frequency', ['timeFrequencyPpm'], {
        unit: 'ppm',
        min: undefined,
        description: 'Frequency correction relative to the local oscillator; positive is faster.',
      }),
      rate('Refusals and rounds without quorum per second', ['timeRefusedTotal', 'timeDisagreementsTotal'], {
        description: 'Messages and probes that were refused, and rounds in which no majority of the clocks agreed.',
      }),
      states('Master', 'timeIsMaster', [
        { value: 0, text: 'member', colour: 'blue' },
        { value: 1, text: 'master', colour: 'green' },
      ]),
      states('Synchronized with', 'timeKind', [
        { value: 0, text: 'nothing', colour: 'red' },
        { value: 1, text: 'the gateways', colour: 'blue' },
        { value: 2, text: 'UTC', colour: 'green' },
      ]),
      states(
        'Alarm',
        'timeIsAlarmed',
        [
          { value: 0, text: 'none', colour: 'green' },
          { value: 1, text: 'uncertain', colour: 'red' },
        ],
        { width: 24 },
      ),
    ],
  });
}
