import { expect, it } from 'vitest';
import { downtimeOf, type Restart } from '../../../../../gateway/features/alerts/outages/downtime.ts';
import type { Worded } from '../../../../../gateway/features/notifications/channels/message.ts';
import { titleOf } from '../../../../../gateway/features/notifications/channels/title.ts';

const FIRING = {
  site: 'home',
  rule: 'Cold room is too warm',
  state: 'firing',
  device: 'Cold room',
  devices: ['a'],
  count: 1,
  summary: '',
  facts: { kind: 'values', label: 'Humidity' },
};
const OVER = { state: 'resolved' };
const GROUP = { rule: 'Frost', device: 'site', count: 12 };
const NOTICE = { device: 'site', devices: [] };
const title = (facts: object) => titleOf({ ...FIRING, ...facts } as Worded);

it.each([
  ['Cold room is too warm', {}],
  ['Alarm: Cold room is too warm (Cold)', { device: 'Cold' }],
  ['Over: Call Ann if the door is open (Cold room)', { ...OVER, rule: 'Call Ann if the door is open' }],
  ['Cold room: Humidity is no longer too high (2)', { ...OVER, rule: 'Cold room: Humidity is too high (2)' }],
  ['Humidity is no longer too high (Cold room)', { ...OVER, rule: 'Humidity is too high' }],
  ['Door is open is no longer wet', { ...OVER, device: 'Door is open', rule: 'Door is open is wet' }],
  ['ada silenced the alarm “a” b”', { ...NOTICE, facts: { kind: 'silence', by: 'ada', label: 'a” b' } }],
  ['Warning: Cold room is too warm', { severity: 'warning' }],
  ['Reminder: Cold room is too warm', { reminder: 1 }],
  ['Nobody has answered: Cold room is too warm', { escalatedTo: ['ada'] }],
  ['Cold room is no longer too warm', OVER],
  ['Cold room is reporting again', { ...OVER, rule: 'Cold room is not reporting' }],
  ['Over: Cold room is too warm', { ...OVER, facts: { kind: 'ended', end: 'replaced' } }],
  ['During an outage: Cold room was too warm', { ...OVER, isPast: true }],
  ['Alarm: Frost (12 alerts)', GROUP],
  ['Over: Frost (12 alerts)', { ...GROUP, ...OVER }],
  ['Over: Frost (12 alerts)', { ...GROUP, ...OVER, summary: '12 devices recovered: a; 2 still firing' }],
  ['Partly over: Frost (12 alerts)', { ...GROUP, ...OVER, facts: { kind: 'group over', remaining: 2 } }],
  ['Partly over: Frost (12 alerts)', { ...GROUP, ...OVER, facts: { kind: 'notice', remaining: 2 } }],
  ['No data from 12 devices for the alarm "Frost"', { ...GROUP, isMissing: true }],
  ['No data for the alarm "Frost"', { ...GROUP, count: 1, isMissing: true }],
  ['Lattice at home needs attention', NOTICE],
  ['fan is off', { ...NOTICE, ...OVER, rule: 'fan', count: 0 }],
  ['Test: Cold room is too warm', { ...NOTICE, state: 'test', count: 0 }],
])('%s', (expected, facts) => expect(title(facts)).toBe(expected));

it.each([
  ['Lattice was off for 6 min, so nothing was watched', {}],
  ['Lattice was off for up to 6 min, so nothing was watched', { isExact: false }],
  ['Lattice was off, so nothing was watched', { isClockConfirmed: false }],
  ['Lattice may have been off for 6 min', { unreachable: ['gateway-2'] }],
])('%s', (expected, facts) => {
  const lastRanMs = Date.UTC(2030, 0);
  const times = { lastRanMs, nowMs: lastRanMs + 660_000, upMs: 300_000, isExact: true, isClockConfirmed: true };
  const downtime = downtimeOf({
    gateway: 'gateway-1',
    peers: [],
    unreachable: [],
    ...times,
    ...facts,
  } as unknown as Restart);
  expect(title({ ...NOTICE, ...OVER, isPast: true, ...(downtime as object) })).toBe(expected);
});
