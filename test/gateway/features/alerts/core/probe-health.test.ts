import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../../../core/base/time/index.ts';
import { ProbeHealth, type ProbeState } from '../../../../../gateway/features/alerts/core/index.ts';

const TRACES = process.env['LATTICE_TRACES'] ?? '../shared/traces';
const flat = (value: number, hours: number): number[] => Array(hours + 1).fill(value);
const moving = (around: number, step = 0.1): number[] =>
  flat(around, 60).map((value, at) => value + step * (1 + (at % 2)));
const probeOf = (field: string, probes?) =>
  new ProbeHealth('a', field, { entryOf: () => undefined, probes }).describe({});

/** Feeds hourly values, and returns after how many flat days each stuck spell was found. */
function stuckAfterDays(field: string, values: number[], restartHours = Infinity): number[] {
  let saved: ProbeState | undefined;
  const store = { get: () => saved, set: (_device, _field, state) => (saved = state) };
  let [probe, since, was] = [probeOf(field, store), 0, false];
  return values.flatMap((value, hour) => {
    if (hour % restartHours === 0) probe = probeOf(field, store);
    if (value !== values[hour - 1]) since = hour;
    const before = was;
    was = probe.note(value, undefined, hour * HOUR_MS) === 'stuck';
    return was && !before ? (hour - since) / 24 : [];
  });
}

it('finds a value that never changed, despite frequent restarts', () => {
  expect(stuckAfterDays('temperature', flat(4, 14 * 24), 5)).toEqual([13]);
});

it('learns a healthy flat spell, but not a stuck one', () => {
  const spells = [400, 400, 72, 400].flatMap((hours) => [...moving(4), ...flat(4, hours)]);
  expect(stuckAfterDays('temperature', spells)).toEqual([4, 4, 9]);
});

it.each([
  ['temperature', 4, 0.1, 24],
  ['temperature', 4, 1, 255],
  ['temperature', 0, 0.1, 255],
  ['target_temperature', 21, 0.1, 2_000],
  ['humidity', 100, -0.1, 2_000],
  ['co2', 400, 1, 2_000],
  ['power', 0, 0.1, 2_000],
  ['tank_level', 100, -0.1, 2_000],
])('lets %s rest at %d, after steps of %d, for %d hours', (field, value, step, hours) => {
  expect(stuckAfterDays(field, [...moving(value, step), ...flat(value, hours)])).toEqual([]);
});

it.each([
  ['freezer', [-10, -327.68], true],
  ['co2', [1_500, -999], true],
  ['level', [80, -9_999], true],
  ['soil_moisture', [12, 6_553.5], true],
  ['humidity', [90, -1], true],
  ...[
    [1, 127.94],
    [12, -128],
    [12, -126.5],
    [-1, 327.7],
    [-1, 655.4],
    [-10, -45],
    [70, -45],
    [-1, -40],
    [70, -300],
    [12, -300],
    [-1, 1_000],
  ].map((values) => ['temperature', values, true]),
  ...[
    [55, 70, 85],
    [83, 84, 85, 85],
    [700, 888.8],
    [-38, -40],
    [950, 1_000, 999.5],
    [110, 125],
  ].map((values) => ['temperature', values, false]),
  ['power', [300, -999], false],
  ['pressure', [1_000, 999.9], false],
  ['co2', [600, 999], false],
])('judges a %s of %j as failed: %s, also across a restart', (field, values, hasFailed) => {
  for (const restarts of [false, true]) {
    let saved: ProbeState | undefined;
    const store = { get: () => saved, set: (_device, _field, state) => (saved = state) };
    const probe = probeOf(field, store);
    for (const value of values.slice(0, -1)) expect(probe.note(value, undefined, 0)).toBeUndefined();
    expect((restarts ? probeOf(field, store) : probe).note(values.at(-1), undefined, 1) === 'failed').toBe(hasFailed);
  }
});

it.each([
  ['an unknown sensor at a constant code', [], [-300, -300, -300], 3],
  ['an unknown sensor at several codes', [], [85, -300, -300.1, 1_000], 4],
  ['a room sensor at a noisy code', [12], [-300, -301, -299], 3],
  ['an unknown sensor of hundredths', [], [-1_800, -1_810, -1_810], 1],
  ['an unknown kiln', [], [1_000, 1_000.5, 1_000], 1],
  ['a known sensor of hundredths', [-1_800, -1_810], [-1_810, -1_810], 0],
])('after a start, doubts %s, also in a formula', (_, earlier, values, doubted) => {
  for (const field of ['temperature', 'half']) {
    const saved = new Map();
    const probes = { get: (_, name) => saved.get(name), set: (_, name, state) => saved.set(name, state) };
    const entry = { device: 'a', metrics: { temperature: 0 }, settings: { half: { formula: 'temperature / 2' } } };
    const [, faults] = [earlier, values].map((run) => {
      const probe = new ProbeHealth('a', field, { entryOf: () => entry, probes }).describe(entry);
      return run.map((value) =>
        probe.note(Object.assign(entry.metrics, { temperature: value }).temperature, undefined, 0),
      );
    });
    expect(faults).toEqual(values.map((_, at) => (at < doubted ? 'failed' : undefined)));
  }
});

it.each([
  [{}, 'failed'],
  [{ maxAgeMs: 1e9 }, undefined],
])('does not trust a formula %j whose input may be dead, unless it has its own age', (more, fault) => {
  const pump = { device: 'pump', metrics: { need: 1 }, settings: { need: { formula: 'float@tank', ...more } } };
  const entryOf = (device) => (device === 'pump' ? pump : { device, metrics: { float: true } });
  const probe = new ProbeHealth('pump', 'need', { entryOf, isUnheard: ({ device }) => device === 'tank' });
  expect(probe.describe(pump).note(1, undefined, 0)).toBe(fault);
});

it.skipIf(!existsSync(TRACES))('calls no healthy sensor stuck (needs the recordings)', () => {
  const faults = new Set();
  for (const file of readdirSync(TRACES).filter((name) => name.endsWith('.json.gz'))) {
    const sensors: Record<string, [number, object][]> = JSON.parse(`${gunzipSync(readFileSync(`${TRACES}/${file}`))}`);
    for (const readings of Object.values(sensors)) {
      const probes: Record<string, ProbeHealth> = {};
      for (const [seconds, values] of readings) {
        for (const [field, value] of Object.entries(values)) {
          probes[field] ??= probeOf(field);
          const fault = probes[field].note(Number(value), undefined, seconds * 1_000);
          // One recorded humidity really is an error code.
          if (value !== 655.35) faults.add(fault);
        }
      }
    }
  }
  expect([...faults]).toEqual([undefined]);
});
