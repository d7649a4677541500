import { BigValueTextMode } from '@grafana/grafana-foundation-sdk/common';
import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import { meanChart, type PanelSpec, readingRateChart, stat, stateTimeline, table, timeline } from '../panels.ts';

const scope = ['site', 'device'] as const;
const picked = { measurement: MEASUREMENTS.reading, field: PICKED, scope, name: PICKED };

/** Shows the picker's text, which has the metric's label and own unit. It must follow the overrides that match the metric's name. */
const labelled = (prefix = '') => [{ id: 'displayName', value: `${prefix}\${metric:text}` }];
const WHOLE_ROLLUPS = 'Where raw readings have expired, a minute or hour that the range cuts is left out.';

const LINES = [
  ['mean', 'mean'],
  ['min', 'lowest'],
  ['max', 'highest'],
] as const;

export function device(dialect: Dialect): Dashboard {
  const value = (spec: Omit<PanelSpec, 'width'>, fields?: string) =>
    stat({ description: WHOLE_ROLLUPS, ...spec, hasMetricUnits: true, width: 6 }, fields)
      .textMode(BigValueTextMode.ValueAndName)
      .overrideByRegexp('/^(?!(?:Time|measured)$)/', labelled());
  const { targets, timeField } = dialect.last(picked);
  const history = meanChart({
    title: PICKED,
    targets: LINES.map(([aggregate, word]) => dialect.series(aggregate, { ...picked, name: `${word}: ${PICKED}` })),
    hasMetricUnits: true,
    width: 24,
    height: 10,
  }).noValue('No measurements. A state is drawn above.');
  for (const [, word] of LINES) history.overrideByRegexp(`/^${word}: /`, labelled(`${word}: `));
  const unavailable = dialect.texts({ ...picked, field: 'unavailable_text', name: 'unavailable' });
  return board(dialect, {
    name: 'device',
    description: 'One metric of one device: history, range and reading rate.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      value({ title: 'Last', targets }, timeField === 'Time' ? '/.*/' : '').overrideByName(timeField, [
        { id: 'unit', value: 'dateTimeFromNow' },
        { id: 'displayName', value: 'measured' },
      ]),
      value({ title: 'Minimum', targets: [dialect.total('min', picked)] }),
      value({ title: 'Maximum', targets: [dialect.total('max', picked)] }),
      stat({
        title: 'Readings',
        description: WHOLE_ROLLUPS,
        targets: [dialect.total('count', { ...picked, name: 'readings' })],
        width: 6,
      })
        .interval('1m')
        .noValue('0'),
      stateTimeline({ title: 'State', targets: [dialect.states(picked)], width: 24, height: 4 }).overrideByFieldType(
        'number',
        labelled(),
      ),
      history,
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
