import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board, storeVariable } from '../board.ts';
import { chart, stat, table, texts } from '../panels.ts';

const FROM = `FROM "${MEASUREMENTS.reading}" WHERE $timeFilter AND "site" =~ /^$site$/ AND "device" =~ /^$device$/`;

/** One metric of one device in detail. */
export const device = board({
  uid: 'lattice-device',
  title: 'Lattice: device',
  description: 'One metric of one device: history, range and reading rate.',
  variables: [
    storeVariable('site', 'Site', `SHOW TAG VALUES FROM "${MEASUREMENTS.reading}" WITH KEY = "site"`),
    storeVariable(
      'device',
      'Device',
      `SHOW TAG VALUES FROM "${MEASUREMENTS.reading}" WITH KEY = "device" WHERE "site" =~ /^$site$/`,
    ),
    // These stand beside the metrics but are none.
    storeVariable('metric', 'Metric', `SHOW FIELD KEYS FROM "${MEASUREMENTS.reading}"`)
      .regex('/^(?!(?:seq|boot|tq|unavailable_text)$)/')
      .current({ selected: true, text: 'temperature', value: 'temperature' }),
  ],
  panels: [
    stat({ title: 'Last', queries: [{ query: `SELECT last("$metric") ${FROM}`, alias: '$metric' }], width: 6 }),
    stat({ title: 'Minimum', queries: [{ query: `SELECT min("$metric") ${FROM}`, alias: '$metric' }], width: 6 }),
    stat({ title: 'Maximum', queries: [{ query: `SELECT max("$metric") ${FROM}`, alias: '$metric' }], width: 6 }),
    stat({ title: 'Readings', queries: [{ query: `SELECT count("$metric") ${FROM}`, alias: '$metric' }], width: 6 }),
    chart({
      title: '$metric',
      queries: [
        { query: `SELECT mean("$metric") ${FROM} GROUP BY time($__interval) fill(none)`, alias: 'mean' },
        { query: `SELECT min("$metric") ${FROM} GROUP BY time($__interval) fill(none)`, alias: 'lowest' },
        { query: `SELECT max("$metric") ${FROM} GROUP BY time($__interval) fill(none)`, alias: 'highest' },
      ],
      width: 24,
      height: 10,
    }),
    chart({
      title: 'Readings per minute',
      description: 'A dip means that the device was offline or could not publish.',
      queries: [{ query: `SELECT count("tq") ${FROM} GROUP BY time(1m) fill(0)`, alias: 'readings' }],
      min: 0,
      width: 12,
    }),
    texts({
      title: 'Unavailable sensors',
      description: 'Metrics with no values because their sensor was unplugged or unresponsive.',
      queries: [
        {
          query: `SELECT last("unavailable_text") ${FROM} GROUP BY time($__interval) fill(null)`,
          alias: 'unavailable',
        },
      ],
      width: 12,
    }),
    table({
      title: 'Latest readings',
      queries: [{ query: `SELECT "$metric", "seq", "boot", "tq" ${FROM} ORDER BY time DESC LIMIT 50` }],
      width: 12,
    }),
  ],
});
