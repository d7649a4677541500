import { BigValueTextMode } from '@grafana/grafana-foundation-sdk/common';
import type { Dashboard } from '@grafana/grafana-foundation-sdk/dashboard';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { board } from '../board.ts';
import { type Dialect, PICKED } from '../dialects/dialect.ts';
import {
  marksChart,
  meanChart,
  type PanelSpec,
  readingRateChart,
  stat,
  stateTimeline,
  table,
  timeline,
} from '../panels.ts';

const scope = ['site', 'device'] as const;
const picked = { measurement: MEASUREMENTS.reading, field: PICKED, scope, name: PICKED };

const EVENTS = {
  title: 'Events',
  description: 'A mark for each interval with events, such as button presses. Its height is their number.',
  width: 24,
  height: 5,
};

const LINES = [
  ['mean', 'mean'],
  ['min', 'lowest'],
  ['max', 'highest'],
] as const;

export function device(dialect: Dialect): Dashboard {
  const value = (spec: Omit<PanelSpec, 'width'>, fields?: string) =>
    stat({ description: dialect.caveat, ...spec, hasMetricUnits: !dialect.hasUnits, width: 6 }, fields).textMode(
      BigValueTextMode.ValueAndName,
    );
  const { targets, timeField } = dialect.last(picked);
  const description = `Also from up to ${dialect.heldDays} days before the range. ${dialect.caveat}`;
  const history = meanChart(dialect, {
    title: PICKED,
    targets: LINES.flatMap(([aggregate, word]) => dialect.series(aggregate, { ...picked, name: `${word}: ${PICKED}` })),
    hasMetricUnits: !dialect.hasUnits,
    width: 24,
    height: 10,
  }).noValue('No measurements. A state is drawn above.');
  const events = dialect.events?.(scope);
  const unavailable = dialect.texts?.({ ...picked, field: 'unavailable_text', name: 'unavailable' });
  return board(dialect, {
    name: 'device',
    description: 'One metric of one device: history, range and reading rate.',
    measurement: MEASUREMENTS.reading,
    scope,
    panels: [
      value({ title: 'Last', targets, description }, timeField === 'Time' ? '/.*/' : '').overrideByName(timeField, [
        { id: 'unit', value: 'dateTimeFromNow' },
        { id: 'displayName', value: 'measured' },
      ]),
      value({ title: 'Minimum', targets: dialect.total('min', picked) }),
      value({ title: 'Maximum', targets: dialect.total('max', picked) }),
      stat({
        title: 'Readings',
        description: dialect.caveat,
        targets: dialect.total('count', { ...picked, name: 'readings' }),
        width: 6,
      })
        .interval('1m')
        .noValue('0'),
      stateTimeline(dialect, picked, { title: 'State', width: 24, height: 4 }),
      history,
      ...(events ? [marksChart({ ...EVENTS, targets: [events] }).noValue('No events')] : []),
      readingRateChart({
        title: 'Readings per minute',
        ...dialect.readingRate({ ...picked, name: 'readings' }),
        width: 12,
      }),
      table({
        title: 'Latest readings',
        ...dialect.latestReadings(picked),
        hasMetricUnits: !dialect.hasUnits,
        width: 12,
      }),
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
