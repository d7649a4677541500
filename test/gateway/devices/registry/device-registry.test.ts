import { expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { type MetricValue, shardOf } from '../../../../core/protocol/index.ts';
import { FLAGS } from '../../../../gateway/series/index.ts';
import { liveRegistry } from './live-registry.ts';

it('limits the series table, and evicts the devices that were silent for longest', () => {
  const { table, registry, note } = liveRegistry({}, 2_000);
  const unused = table.rowOf('home', 'without-live-state');
  for (let nth = 0; nth < 4_500; nth++) note({ temperature: nth }, { device: `d${nth}`, atMs: (nth + 1) * 1_000 });
  expect(registry.size).toBe(table.size);
  expect(registry.size).toBeLessThanOrEqual(2_000);
  expect(registry.size).toBeGreaterThan(1_800);
  expect(registry.get('home', 'd4499')).toBeDefined();
  expect(registry.get('home', 'd2700')).toBeDefined();
  expect(registry.get('home', 'd2000')).toBeUndefined();
  expect(unused.isDeleted).toBe(true);
});

it('keeps most of a fleet that exceeds the limit and reports in turn', () => {
  let added = 0;
  const { table, note } = liveRegistry({ onDescribed: () => void added++ }, 1_000);
  for (let nth = 0; nth < 5 * 1_100; nth++) note({ n: nth }, { device: `d${nth % 1_100}`, atMs: nth + 1 });
  expect(table.size).toBeLessThanOrEqual(1_000);
  expect(added).toBeLessThanOrEqual(1_100 + 4 * 150);
});

it('reports each new metric name, also one that every object has', () => {
  const reported: string[] = [];
  const { note } = liveRegistry({ onDescribed: (device) => void reported.push(Object.keys(device.values()).join()) });
  const news: Record<string, number>[] = [{ speed: 1 }, { speed: 2 }, { constructor: 2 }];
  for (const metrics of news) note(metrics);
  expect(reported).toEqual(['speed', 'speed,constructor']);
});

it('deletes the rows of removed devices, and of those whose messages arrive on a lost shard', () => {
  const { table, registry, note } = liveRegistry();
  for (const device of ['gone', 'moved', 'decoded']) note({ n: 1 }, { device });
  const lost = shardOf('home', 'moved');
  registry.noteInput('home', 'decoded', 'tasmota', lost + 1);
  registry.remove('home', 'gone');
  note({ n: 2 }, { device: 'gone', flags: FLAGS.removed });
  expect(registry.get('home', 'gone')).toBeUndefined();
  registry.forget(new Set([lost, shardOf('home', 'gone'), shardOf('home', 'decoded')]));
  expect([...table.rows()].map(({ device }) => device)).toEqual(['decoded']);
  expect(registry.size).toBe(1);
  registry.forget(new Set([lost + 1]));
  expect([table.size, registry.size]).toEqual([0, 0]);
});

it('rejects a reading that exceeds the limit of names, and keeps the values it had', () => {
  const { registry, note } = liveRegistry();
  note(Object.fromEntries(Array.from({ length: 1_024 }, (_, nth) => [`m${nth}`, 1])));
  expect(() => note({ m0: 2, more: 2 })).toThrow('more than 1024 metric names');
  expect(registry.get('home', 'd1')?.metrics['m0']).toBe(1);
});

it.each([1, 2, 3])('holds what merging the readings as objects gives, seed %i', (seed) => {
  const random = seededRandom(`live-values-${seed}`);
  const { registry, note } = liveRegistry();
  const models = new Map<string, { values: Record<string, MetricValue | null>; seenMs: number }>();
  const cleared = new Set<string>();
  for (let nth = 0; nth < 1_500; nth++) {
    const device = `d${random.below(40)}`;
    const metrics: Record<string, MetricValue> = {};
    const texts: Record<string, string> = {};
    const unavailable: string[] = [];
    for (const name of ['a', 'b', 'ab', 'c']) {
      const kind = random.below(8);
      if (kind < 5) metrics[name] = [random.next(), 1, random.next() < 0.5, `t${nth}`, true][kind] as MetricValue;
      if (kind === 4) texts[name] = 'on';
      if (kind === 5) unavailable.push(name);
    }
    const atMs = nth + random.below(200);
    const flags = [0, FLAGS.live, FLAGS.history][random.below(3)] as number;
    note(metrics, { device, atMs, flags, texts, unavailable: unavailable.length > 0 ? unavailable : undefined });
    const model = models.get(device) ?? { values: {}, seenMs: 0 };
    models.set(device, model);
    if (flags === FLAGS.live || atMs >= model.seenMs) {
      Object.assign(model, { values: { ...model.values, ...metrics, ...texts }, seenMs: atMs });
      for (const name of unavailable) cleared.add(`${device} ${name}`);
      for (const name of unavailable) if (name in model.values) model.values[name] = null;
    } else {
      // An older reading must not revive a sensor that a newer one reported as unavailable.
      for (const [name, value] of Object.entries({ ...metrics, ...texts })) {
        if (!(name in model.values)) model.values[name] = cleared.has(`${device} ${name}`) ? null : value;
      }
    }
    const { metrics: values, lastSeenMs: seenMs } = registry.get('home', device) ?? {};
    expect({ values, seenMs }).toEqual(model);
  }
});

it('gives the timestamp of a last reading only if it ingested that reading', () => {
  const { registry, note } = liveRegistry();
  note({ n: 1 }, { atMs: 500 });
  const entry = registry.get('home', 'd1')!;
  expect(registry.timestampOf(entry)).toBe(500);
  expect(registry.timestampOf({ ...entry, lastSeenMs: 501 })).toBeUndefined();
  expect(registry.timestampOf({ ...entry, device: 'other' })).toBeUndefined();
});
