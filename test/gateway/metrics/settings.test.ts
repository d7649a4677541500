import { cp } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { parseExpression } from '../../../core/protocol/expression/index.ts';
import type { MetricSettings } from '../../../gateway/metrics/index.ts';
import { folder, gateway } from '../cluster/crdt/gateways.ts';
import { NOW_MS, settingsOf } from './site.ts';

const DAY_MS = 86_400_000;
const at = (settings: MetricSettings, atMs: number, key = 'home/d') => settings.at(key, atMs)?.settings.get('a.t');

test('keeps the options that a change does not name, and has it on the disk when it resolves', async () => {
  const [directory, copy, time] = [await folder(), await folder(), { nowMs: NOW_MS }];
  const settings = settingsOf(await gateway('a', directory), time);
  await settings.change([['home/d', 'a.t', { offset: 1, min: 0 }]]);
  time.nowMs += 10_000;
  await settings.change([['home/d', 'a.t', { max: 9, min: null }]]);
  await cp(directory, copy, { recursive: true, filter: (path) => !path.includes('/lock-') });
  const restarted = settingsOf(await gateway('b', copy), time);
  expect([999, 1_000, 10_999, 11_000].map((ms) => at(restarted, NOW_MS + ms))).toEqual([
    undefined,
    { offset: 1, min: 0 },
    { offset: 1, min: 0 },
    { offset: 1, max: 9 },
  ]);
});

test('merges the changes of two gateways that were apart', async () => {
  const [a, b] = [await gateway('a', await folder()), await gateway('b', await folder())];
  const [one, other] = [settingsOf(a), settingsOf(b)];
  for (const shared of [a, b]) shared.setPeers([], []);
  await one.change([['home/d', 'a.t', { offset: 1, label: 'A' }]]);
  await other.change([['home/d', 'a.t', { max: 9, label: 'B' }]]);
  a.setPeers(['b'], ['b']);
  b.setPeers(['a'], ['a']);
  await vi.waitFor(() => {
    expect(at(one, NOW_MS + DAY_MS)).toMatchObject({ offset: 1, max: 9 });
    expect(at(other, NOW_MS + DAY_MS)).toEqual(at(one, NOW_MS + DAY_MS));
  }, 10_000);
  await one.change([['home/d', 'a.t', { offset: 2 }]]);
  expect(at(other, NOW_MS + DAY_MS)?.offset).toBe(2);
});

test('applies a setting although the clock has gone back since, and a later one after it', async () => {
  const time = { nowMs: NOW_MS + 365 * DAY_MS };
  const settings = settingsOf(await gateway('a', await folder()), time);
  await settings.change([['home/d', 'a.t', { offset: 1, max: 9 }]]);
  time.nowMs = NOW_MS;
  expect(at(settings, NOW_MS)).toEqual({ offset: 1, max: 9 });
  // These times stand for readings that were received before the clock went back, and are replayed from the journal.
  expect([0, 1_000].map((ms) => at(settings, NOW_MS + 365 * DAY_MS + ms)?.offset)).toEqual([undefined, 1]);
  await settings.change([['home/d', 'a.t', { offset: 2 }]]);
  expect([0, 1_000].map((ms) => at(settings, NOW_MS + ms)?.offset)).toEqual([1, 2]);
  time.nowMs += 400 * DAY_MS;
  expect(at(settings, time.nowMs)).toEqual({ offset: 2, max: 9 });
});

test("lists a metric's past calibrations, also under the device's new name", async () => {
  const time = { nowMs: NOW_MS };
  const settings = settingsOf(await gateway('a', await folder()), time);
  for (const change of [{ offset: 5 }, { label: 'Meter' }, { offset: null }, { scale: 2 }]) {
    await settings.change([['home/d', 'energy', change]]);
    time.nowMs += DAY_MS;
  }
  settings.copyCalibrations('home/d', 'home/e');
  for (const key of ['home/d', 'home/e'])
    expect(settings.calibrations(key, 'energy').map(({ fromMs, scale, offset }) => [fromMs, scale, offset])).toEqual([
      [NOW_MS + 1_000, undefined, 5],
      [NOW_MS + 2 * DAY_MS + 1_000, undefined, undefined],
      [NOW_MS + 3 * DAY_MS + 1_000, 2, undefined],
    ]);
});

test('forgets long-cleared settings only of devices that are gone', async () => {
  const [shared, time] = [await gateway('a', await folder()), { nowMs: NOW_MS }];
  const settings = settingsOf(shared, time);
  shared.write({ collection: 'device', key: 'home/d', leaf: 'availability' }, 'online');
  for (const offset of [5, null]) await settings.change(['d', 'gone'].map((name) => [`home/${name}`, 'e', { offset }]));
  await settings.change([['home/other', 'e', { min: 0 }]]);
  for (const formula of ['e@d', null]) await settings.change([['home/gone', 'f', { formula }]]);
  time.nowMs += 31 * DAY_MS;
  await settings.removeDevice('home', 'other');
  expect(['d', 'gone'].map((name) => settings.calibrations(`home/${name}`, 'e').length)).toEqual([2, 0]);
  expect([...settings.formulaVersions('home')]).toMatchObject([{ device: 'gone', formula: 'e@d' }]);
});

test('reports forgotten formulas as one that cannot be parsed, so that scopes hide their results', async () => {
  const settings = settingsOf(await gateway('a', await folder()), { nowMs: NOW_MS });
  const oldest = () => [...settings.formulaVersions('home')][0]!.formula;
  for (let n = 0; n < 8; n++) await settings.change([['home/d', 'f', { formula: n ? `t + ${n}` : 't@hidden' }]]);
  expect(oldest()).toBe('t@hidden');
  await settings.change([['home/d', 'f', { formula: 't' }]]);
  expect(() => parseExpression(oldest())).toThrow('?');
});

test("moves settings with a device, keeps the target's own, and clears a removed device's", async () => {
  const time = { nowMs: NOW_MS };
  const settings = settingsOf(await gateway('a', await folder()), time);
  await settings.change([
    ['home/d', 'a.t', { offset: 1 }],
    ['home/d', 'h', { offset: 2 }],
    ['home/e', 'h', { max: 3 }],
  ]);
  time.nowMs += DAY_MS;
  await settings.moveDevice('home', 'd', 'e');
  expect(Object.fromEntries(settings.latest('home/e')?.settings ?? [])).toEqual({
    'a.t': { offset: 1 },
    h: { max: 3 },
  });
  expect([at(settings, time.nowMs), at(settings, time.nowMs + 1_000)]).toEqual([{ offset: 1 }, undefined]);
  await settings.removeDevice('home', 'e');
  expect(settings.latest('home/e')?.settings.size).toBe(0);
});
