import { expect, it } from 'vitest';
import { displayUnit } from '../../../../core/protocol/units/index.ts';
import { changesOf } from '../../../../gateway/features/reports/index.ts';
import type { Subject } from '../../../../gateway/history/index.ts';

const at = (day: string): number => Date.parse(`2026-${day}`);
const SUBJECT: Subject = {
  site: 'home',
  timeZone: 'UTC',
  fromMs: at('11-01'),
  toMs: at('12-01'),
  ownName: 'probe',
  namesAt: (atMs) => [atMs < at('11-10') ? 'probe' : 'room'],
  metrics: [{ field: 'temperature', label: 'Air', unit: displayUnit('us', 'temperature') }],
};
const set = (device: string, change: object) => ({ device, metric: 'temperature', ...change });
const LOG: [day: string, act: string, details: object][] = [
  ['10-01', 'metric.set', set('probe', { offset: -0.5 })],
  ['10-02', 'data.delete', { device: ['*'] }],
  ['11-11', 'metric.set', set('probe', { offset: 1 })],
  ['11-12', 'metric.set', set('room', { label: 'Air' })],
  ['11-13', 'metric.set', set('room', { offset: null, max: 50 })],
  ['11-13', 'metric.set.failed', { sequence: 5 }],
  ['11-14', 'fleet.desired.set', { changes: [{ site: 'home', device: 'probe', settings: { calibration: null } }] }],
  ['11-15', 'alert.ack', { name: 'warm', device: 'room', comment: 'door' }],
  ['11-15', 'alert.ack', { name: 'warm', device: 'shed' }],
  ['12-02', 'metric.set', set('room', { offset: 2 })],
  ['12-03', 'data.delete', { device: ['secret', 'ro*'], from: '7d', above: 10 }],
  ['12-04', 'data.delete', { metric: ['humidity'] }],
];
const ACTS = LOG.map(([day, act, details], index) => ({
  author: '',
  sequence: index + 1,
  atMs: at(day),
  act,
  details: { ...details, by: 'staff' },
}));

it('lists what changed the readings of a month, across a rename', () => {
  const { entries, acks } = changesOf(ACTS, SUBJECT);
  expect(entries.map(({ text }) => text)).toEqual([
    'Air calibrated: offset -0.9 °F',
    expect.stringContaining('no offset, highest valid value 122 °F (this request failed'),
    'Sent to the device, in its own units: {"calibration":null}',
    'Deleted: Air above 50 °F, from 2026-11-26 00:00 until 2026-12-03 00:00',
  ]);
  expect(acks).toEqual([{ atMs: at('11-15'), text: '“warm” acknowledged: door', by: 'staff' }]);
});

it('lists the deletion of a metric of which nothing is left', () => {
  const { entries } = changesOf(ACTS, { ...SUBJECT, otherMetric: String });
  expect(entries.slice(4)).toMatchObject([{ text: 'Deleted: humidity, from the beginning until 2026-12-04 00:00' }]);
});
