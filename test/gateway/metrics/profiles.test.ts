import { expect, it } from 'vitest';
import { visibility } from '../../../core/auth/scope.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { MINUTE_MS, systemClock, VirtualClock } from '../../../core/base/time/index.ts';
import type { Profile } from '../../../core/operations/profiles.ts';
import type { DeviceFacts } from '../../../core/protocol/index.ts';
import { sensorChange } from '../../../gateway/features/pi/profile-sensors.ts';
import { FormulaBook, FormulaTasks, MetricSettings, Profiles, Windows } from '../../../gateway/metrics/index.ts';

type Place = { collection: string; key: string; leaf: string };

/** A gateway's settings over a plain map in place of the CRDT state. */
function world() {
  const [all, listeners] = [new Map<string, Map<string, Map<string, unknown>>>(), [] as ((place: Place) => void)[]];
  const doc = (collection: string, key: string) => {
    const leaves = all.get(collection)?.get(key);
    return leaves && { key, leaves: () => Array.from(leaves, ([leaf, value]) => ({ leaf, value })) };
  };
  const shared = {
    state: {
      doc,
      docs: (collection: string) => Array.from(all.get(collection)?.keys() ?? [], (key) => doc(collection, key)),
      leaf: ({ collection, key, leaf }: Place) => ({ value: all.get(collection)?.get(key)?.get(leaf) }),
      onChange: (listener: (place: Place) => void) => listeners.push(listener),
    },
    write(place: Place, value: unknown) {
      const leaves = all.getOrInsert(place.collection, new Map()).getOrInsert(place.key, new Map());
      if (value === undefined) leaves.delete(place.leaf);
      else leaves.set(place.leaf, structuredClone(value));
      for (const listener of listeners) listener(place);
    },
  };
  const known = {
    nowMs: 1_000,
    hasLabels: true,
    facts: new Map<string, DeviceFacts>(),
    renames: [] as { from: string; to: string; atMs: number }[],
  };
  const profiles = new Profiles('s', shared as never);
  const options = { shared: shared as never, clock: systemClock, nowMs: () => known.nowMs, isAlone: () => true };
  const settings = new MetricSettings({ ...options, profiles });
  profiles.connect({
    factsOf: (device) => known.facts.get(device) ?? {},
    renamesTo: (device) => known.renames.filter(({ to }) => to === device),
    renameOf: (name, sinceMs) => known.renames.find(({ from, atMs }) => from === name && atMs > sinceMs),
    ownName: (name) => name,
    nameOf: (name) => name,
    hasLabels: () => known.hasLabels,
  });
  const scaleAt = (device: string, atMs: number) => settings.at(`s/${device}`, atMs)?.settings.get('level')?.scale;
  return { all, shared, known, profiles, settings, scaleAt };
}

it.each([1, 2, 3])('gives a late reading the settings that held when it arrived (seed %i)', (seed) => {
  const [{ shared, known, profiles, settings, scaleAt }, random] = [world(), seededRandom(seed)];
  const pick = <T>(choices: T[]): T => choices[Math.floor(random.next() * choices.length)] as T;
  const devices = ['a-1', 'a-2', 'b-1', 'b-2'];
  const [model, own, past] = [new Map<string, Profile>(), new Map<string, number>(), [] as [string, number, unknown][]];
  for (let step = 0; step < 30; step++) {
    known.nowMs += 100;
    const [device, name, type, scale] = [pick(devices), pick(['p', 'q', 'r']), pick(['x', 'y']), step + 2];
    const kind = pick(['set', 'set', 'remove', 'move', 'move', 'own']);
    if (kind === 'move') {
      const before = { attributes: known.facts.get(device)?.attributes };
      known.facts.set(device, { attributes: { type } });
      profiles.noteChanged(device);
      profiles.notePlacement(device, before, known.nowMs);
    } else if (kind === 'own' && device === 'a-1' && own.size === 0) {
      own.set(device, scale);
      shared.write({ collection: 'metric', key: `s/${device}`, leaf: '=scale.level' }, [[known.nowMs, scale]]);
    } else {
      const selector = pick([{ devices: ['a-*'] }, { where: [`type=${type}`] }, {}]);
      if (kind === 'remove') model.delete(name);
      else model.set(name, { name, ...selector, priority: pick([0, 1]), metrics: { level: { scale } } });
      profiles.write(name, model.get(name), known.nowMs);
    }
    for (const each of devices) {
      const [winner] = [...model.values()]
        .filter(({ devices }) => !devices || each.startsWith('a-'))
        .filter(({ where }) => !where || where[0] === `type=${known.facts.get(each)?.attributes?.['type']}`)
        .sort((one, other) => other.priority! - one.priority! || one.name.localeCompare(other.name));
      past.push([each, known.nowMs + 50, own.get(each) ?? winner?.metrics?.['level']?.scale]);
      expect(scaleAt(each, known.nowMs + 50), `${each} at step ${step}`).toBe(past.at(-1)?.[2]);
    }
  }
  for (const [device, atMs, scale] of past.toReversed()) {
    const calibration = settings.calibrations(`s/${device}`, 'level').findLast(({ fromMs }) => fromMs <= atMs);
    expect([scaleAt(device, atMs), calibration?.scale], `${device} at ${atMs}`).toEqual([scale, scale]);
  }
});

it('stores nothing for the devices that it covers, and keeps calibrations through many other changes', () => {
  const { all, profiles, scaleAt } = world();
  profiles.write('p', { name: 'p', metrics: { level: { scale: 2 } } }, 100);
  for (let at = 0; at < 100; at++)
    profiles.write('p', { name: 'p', metrics: { level: { scale: 3 } }, shadow: { at } }, 1_000 + at);
  for (let at = 0; at < 1_000; at++) expect([scaleAt(`d${at}`, 99), scaleAt(`d${at}`, 100)]).toEqual([undefined, 2]);
  expect([...all.keys(), all.get('profile')?.get('s/p')?.size]).toEqual(['profile', 2]);
});

it('counts a rename from its time on, and leaves a renamed device what it had', () => {
  const { known, profiles, scaleAt } = world();
  profiles.write('p', { name: 'p', devices: ['hive-*'], metrics: { level: { scale: 2 } } }, 100);
  known.renames.push({ from: 'esp', to: 'hive-1', atMs: 500 }, { from: 'hive-2', to: 'queen', atMs: 500 });
  profiles.noteChanged();
  expect([scaleAt('hive-1', 400), scaleAt('hive-1', 600)]).toEqual([undefined, 2]);
  expect([scaleAt('hive-2', 400), scaleAt('queen', 400), scaleAt('queen', 600)]).toEqual([2, 2, 2]);
});

it('applies a change at once after the clock was set back, and says when the labels are missing', () => {
  const { known, profiles, scaleAt } = world();
  profiles.write('p', { name: 'p', metrics: { level: { scale: 2 } } }, 9_000_000);
  expect(scaleAt('d', 1_000)).toBe(2);
  profiles.write('p', { name: 'p', metrics: { level: { scale: 3 } } }, 1_100);
  expect(scaleAt('d', 1_200)).toBe(3);
  known.hasLabels = false;
  expect(profiles.isLoaded).toBe(true);
  profiles.write('q', { name: 'q', where: ['type=x'] }, 1_300);
  expect(profiles.isLoaded).toBe(false);
});

it("keeps the window of a profile's formula filled while its sensor is quiet", async () => {
  const [{ profiles, settings }, clock] = [world(), new VirtualClock()];
  const history = { settled: async () => {}, rows: () => [] };
  const windows = new Windows({ clock, timeZone: () => 'UTC', traitsOf: () => ({}) as never, history });
  const state = { settings, windows, formulas: new FormulaBook(settings) };
  const tasks = new FormulaTasks({ site: 's', devices: () => ['well-1', 'barn'], state, clock } as never);
  profiles.write('p', { name: 'p', devices: ['well-*'], metrics: { peak: { formula: 'max(depth, 6h)' } } }, 0);
  await clock.advance(15 * MINUTE_MS);
  expect(windows.size).toBe(1);
  profiles.write('p', undefined, 0);
  await clock.advance(15 * MINUTE_MS);
  expect(windows.size).toBe(0);
  for (const each of [tasks, windows]) each.stop();
});

it("hides a profile's result from a user who may not see an input, also through a device's own formula", () => {
  const formulas = [
    [
      '*',
      'gain',
      [
        ['*', 'temperature'],
        ['outside', 'temperature'],
      ],
    ],
    ['*', 'twice', [['*', 'delta']]],
    ['hive-1', 'delta', [['outside', 'temperature']]],
  ];
  const sees = visibility({ devices: ['hive-*'], locations: [] }, { locations: [], renamed: [], formulas } as never);
  expect([sees('hive-2', 'gain'), sees('hive-1', 'twice'), sees('hive-2', 'twice')]).toEqual([false, false, true]);
});

it.each([
  ['adds what is missing', ['dht22@17'], [], [], ['dht11@17', 'bme280'], { sensors: ['bme280'], remove: [] }],
  ['displaces nothing', ['bmp280'], [], [], ['bme280'], { sensors: [], remove: [] }],
  ['respects a removal', [], ['bme280'], ['bme280'], ['bme280', 'spi'], { sensors: ['spi'], remove: [] }],
  ['removes only what it added', ['bme280', 'spi'], ['bme280', 'spi'], ['spi'], [], { sensors: [], remove: ['spi'] }],
  ['swaps a sensor', ['bmp280'], ['bmp280'], ['bmp280'], ['bme280'], { sensors: ['bme280'], remove: ['bmp280'] }],
])("a change of a Pi's sensors %s", (_, present, listed, added, next, change) => {
  expect(sensorChange(present, { listed, added }, next)).toMatchObject(change);
});
