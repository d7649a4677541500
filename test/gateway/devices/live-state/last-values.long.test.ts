import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import { LastValues, restartLagMs } from '../../../../gateway/devices/live-state/last-values.ts';
import { liveRegistry } from '../registry/live-registry.ts';

function setUp(isAlone: boolean, saved: Record<string, unknown> = { '=m.saved': 'eco' }) {
  const clock = new VirtualClock();
  const site = { isAlone };
  let written: Record<string, unknown> = {};
  const values = new LastValues({
    clock,
    intervalMs: 1_000,
    isAlone: () => site.isAlone,
    write: (key, leaf, value) => {
      written[`${key} ${leaf}`] = value;
    },
    read: (_, leaf) => saved[leaf],
    onRefused: (error) => expect.unreachable(String(error)),
  });
  const { note } = liveRegistry({ onNewest: (device, change) => values.note(device, change) });
  const writtenAfter = (seconds: number): Record<string, unknown> => {
    for (let second = 0; second < seconds; second++) clock.advance(1_000);
    const since = written;
    written = {};
    return since;
  };
  return { site, values, note, writtenAfter };
}

it('gathers the newest values, and clears those whose sensor is unavailable', () => {
  const { note, writtenAfter } = setUp(false);
  note({ temperature: 20, humidity: 40 });
  note({}, { atMs: 2, unavailable: ['temperature'] });
  expect(writtenAfter(1)).toEqual({ 'home/d1 =m.temperature': null, 'home/d1 =m.humidity': 40, 'home/d1 =seen': 2 });
  note({ humidity: 41 }, { atMs: 3 });
  expect(writtenAfter(1)).toEqual({ 'home/d1 =m.humidity': 41, 'home/d1 =seen': 3 });
  expect(writtenAfter(5)).toEqual({});
});

it('writes the values of a lost shard at once, and not after its next owner has', () => {
  const { values, note, writtenAfter } = setUp(false);
  note({ temperature: 20 });
  values.flushShards(new Set());
  expect(writtenAfter(0)).toEqual({});
  values.flushShards(new Set(Array(SHARD_COUNT).keys()));
  expect(writtenAfter(0)).toEqual({ 'home/d1 =m.temperature': 20, 'home/d1 =seen': 1 });
  expect(writtenAfter(5)).toEqual({});
});

it('keeps the type of a value that becomes unavailable, also of one from before a restart', () => {
  const { note, writtenAfter } = setUp(false);
  note({ door: true, level: 1 });
  note({}, { atMs: 2, unavailable: ['door', 'level', 'saved', 'never'] });
  expect(Object.entries(writtenAfter(1)).filter(([leaf]) => leaf.includes('=t.'))).toEqual([
    ['home/d1 =t.door', 'boolean'],
    ['home/d1 =t.level', undefined],
    ['home/d1 =t.saved', 'string'],
  ]);
});

it.each([
  [{}, 80, undefined],
  [{}, 3, undefined],
  [{}, 3.1, 'volts'],
  [{ '=m.battery': 80 }, 3.5, 'percent'],
  [{ '=m.battery': 4.1 }, 3.2, 'lithium-ion'],
  [{ '=bat.battery': 'lithium-ion' }, 3.2, undefined],
  [{ '=bat.battery': 'volts' }, 80, 'percent'],
])('after %j, a battery of %d writes the scale %s', (saved, battery, scale) => {
  const { note, writtenAfter } = setUp(false, saved);
  note({ battery });
  expect(writtenAfter(1)['home/d1 =bat.battery']).toBe(scale);
});

it('writes a deferred number at the next flush if asked to', () => {
  const { values, note, writtenAfter } = setUp(true);
  note({ n: 1 });
  writtenAfter(1);
  note({ n: 2 });
  for (const key of ['home/d1', 'home/unknown']) values.writeSoon(key);
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.n': 2 });
  note({ n: 3 });
  expect(writtenAfter(5)).toEqual({});
});

it('defers the numbers of a device on a lone gateway, but not its first values or a change of state', () => {
  const { note, writtenAfter } = setUp(true);
  note({ n: 1, door: false });
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.n': 1 });
  note({ n: 2, door: false });
  expect(writtenAfter(29)).toEqual({});
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.n': 2 });
  note({ door: true });
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.door': true });
});

it('writes deferred values for a reader, for a new peer, and when it stops', () => {
  const { site, values, note, writtenAfter } = setUp(true);
  note({ n: 1 });
  writtenAfter(1);
  note({ n: 2 }, { atMs: 2 });
  expect(values.unsaved('home/d1')?.lastSeenMs).toBe(2);
  values.refresh();
  expect(writtenAfter(0)).toMatchObject({ 'home/d1 =m.n': 2 });
  note({ n: 3 }, { atMs: 3 });
  site.isAlone = false;
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.n': 3 });
  note({ n: 4 }, { atMs: 4 });
  values.stop();
  expect(writtenAfter(0)).toMatchObject({ 'home/d1 =m.n': 4 });
});

it('writes a large fleet in slices, and none of it for a reader', () => {
  const { values, note, writtenAfter } = setUp(true);
  for (let nth = 0; nth < 2_000; nth++) note({ n: nth }, { device: `d${nth}` });
  values.refresh();
  values.flush('home/d7');
  expect(writtenAfter(0)).toEqual({ 'home/d7 =m.n': 7, 'home/d7 =seen': 1 });
  expect(Object.keys(writtenAfter(1))).toHaveLength(2 * 250);
  expect(values.unsaved('home/d1999')?.get('n')).toBe(1_999);
  expect(Object.keys(writtenAfter(1))).toHaveLength(2 * 1_749);
});

it.each([2, 5, 8])('writes a device first seen at %i s together with others, on a lone gateway', (seconds) => {
  const { note, writtenAfter } = setUp(true);
  writtenAfter(seconds);
  note({ n: 1 });
  writtenAfter(1);
  note({ n: 2 });
  expect(writtenAfter(29 - seconds)).toEqual({});
  expect(writtenAfter(1)).toMatchObject({ 'home/d1 =m.n': 2 });
});

it('writes a very large fleet less often, and allows for that only after a restart', () => {
  const { note, writtenAfter } = setUp(true);
  const report = (n: number) => {
    for (let nth = 0; nth < 40_000; nth++) note({ n }, { device: `d${nth}` });
  };
  report(1);
  writtenAfter(3);
  report(2);
  expect(Object.keys(writtenAfter(36))).toHaveLength(0);
  expect(Object.keys(writtenAfter(5))).toHaveLength(2 * 40_000);
  expect([restartLagMs(25, 0), restartLagMs(40_000, 60_000), restartLagMs(40_000, 70_000)]).toEqual([0, 10_000, 0]);
});
