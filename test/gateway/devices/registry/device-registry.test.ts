import { expect, it } from 'vitest';
import { DeviceRegistry } from '../../../../gateway/devices/registry/index.ts';

it('has a bound, and forgets those that were silent for longest', () => {
  const registry = new DeviceRegistry(() => {});
  const note = (nth: number): void => {
    const reading = { site: 'home', device: `d${nth}`, boot: 'b', seq: 1, tsMs: 0, timeQuality: 'sync' as const };
    registry.noteReading({ ...reading, metrics: { temperature: nth } }, nth + 1);
  };
  for (let nth = 0; nth < 45_000; nth++) note(nth);
  expect(registry.size).toBeLessThanOrEqual(20_000);
  expect(registry.size).toBeGreaterThan(18_000);
  expect(registry.get('home', 'd44999')).toBeDefined();
  expect(registry.get('home', 'd27000')).toBeDefined();
  expect(registry.get('home', 'd20000')).toBeUndefined();
});

it('tells of each name of a metric that is new, also of one that every object has', () => {
  const told: string[] = [];
  const registry = new DeviceRegistry(({ metrics }) => void told.push(Object.keys(metrics).join()));
  const reading = { site: 'home', device: 'd1', boot: 'b', seq: 1, tsMs: 0, timeQuality: 'sync' as const };
  const news: Record<string, number>[] = [{ speed: 1 }, { constructor: 2 }];
  for (const metrics of news) registry.noteReading({ ...reading, metrics }, 1);
  expect(told).toEqual(['speed', 'speed,constructor']);
});
