import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board, storeVariable } from '../board.ts';
import { type GatewayField, nodePanels } from '../node-panels.ts';
import { chart } from '../panels.ts';

const { last, level, rate, states } = nodePanels<GatewayField>(MEASUREMENTS.gateway);

const FROM = `FROM "${MEASUREMENTS.gateway}" WHERE $timeFilter AND "site" =~ /^$site$/ GROUP BY time($__interval)`;
/** The bound is of the configuration and the same at all gateways, as a rule; else the strictest is drawn. */
const uncertainty = chart({
  title: 'Uncertainty',
  unit: 'ms',
  min: 0,
  width: 12,
  description: 'Maximum clock error of each gateway. Exceeding the threshold raises an alarm.',
  queries: [
    { query: `SELECT max("timeUncertaintyMs") ${FROM}, "node" fill(none)`, alias: '$tag_node' },
    { query: `SELECT min("timeUncertaintyMsMax") ${FROM} fill(none)`, alias: 'alarm threshold' },
  ],
});

/** The time of the mesh: how far the clocks of the gateways are apart, and how far they may be wrong. */
export const time = board({
  uid: 'lattice-time',
  title: 'Lattice: time',
  description: 'Gateway clock synchronization: offset, uncertainty, frequency and time master.',
  variables: [storeVariable('site', 'Site', `SHOW TAG VALUES FROM "${MEASUREMENTS.gateway}" WITH KEY = "site"`)],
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
