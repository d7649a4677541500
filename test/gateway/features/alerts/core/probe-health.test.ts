import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { HOUR_MS } from '../../../../../core/time/index.ts';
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

it.skipIf(!existsSync(TRACES))('calls no healthy sensor stuck (needs the recordings)', () => {
  const faults = new Set();
  for (const file of readdirSync(TRACES).filter((name) => name.endsWith('.json.gz'))) {
    const sensors: Record<string, [number, object][]> = JSON.parse(`${gunzipSync(readFileSync(`${TRACES}/${file}`))}`);
    for (const readings of Object.values(sensors)) {
      const probes: Record<string, ProbeHealth> = {};
      for (const [seconds, values] of readings) {
        for (const [field, value] of Object.entries(values)) {
          probes[field] ??= probeOf(field);
          faults.add(probes[field].note(Number(value), undefined, seconds * 1_000));
        }
      }
    }
  }
  expect([...faults].filter((fault) => fault !== 'failed')).toEqual([undefined]);
});
