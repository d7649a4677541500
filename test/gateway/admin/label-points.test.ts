import { pino } from 'pino';
import { afterEach, expect, test } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { deviceMetaSchema, type Point } from '../../../core/protocol/index.ts';
import { LABELS_PREFIX, writeLabelPoints } from '../../../gateway/admin/index.ts';
import { MemoryCoordinator, MemoryStore } from '../../support/memory-coordinator.ts';

let stop: () => Promise<void>;
afterEach(() => stop());

function start(reported: Record<string, object> = {}) {
  const clock = new VirtualClock(1_800_000_000_000);
  const kv = new MemoryStore(clock);
  const group = new MemoryCoordinator(kv);
  const points: Point[] = [];
  const store = {
    isDown: false,
    write: async (batch: readonly Point[]) => {
      if (store.isDown) throw new Error('down');
      points.push(...batch);
      return { rejected: [] } as never;
    },
  };
  const devices = {
    *lastSeen(): Generator<[string, number]> {
      for (const device of ['plain', ...Object.keys(reported)]) yield [device, 0];
    },
    meta: (_: string, name: string) => deviceMetaSchema.parse({ name, ...reported[name] }),
  };
  const stopped = new AbortController();
  const log = pino({ level: 'silent' });
  const running = writeLabelPoints({ site: 'home', group, devices, store, clock, log }, stopped.signal);
  stop = async () => {
    stopped.abort();
    await running;
    kv.stop();
  };
  /** The points written meanwhile. */
  const pass = async (ms: number): Promise<Point[]> => {
    for (let step = 0; step < 20; step++) {
      clock.advance(ms / 20);
      await new Promise(setImmediate);
    }
    return points.splice(0);
  };
  const after = async (ms: number) => (await pass(ms)).map(({ tags }) => Object.values(tags).join('|'));
  const set = (device: string, label?: object): void =>
    void (label
      ? group.put(LABELS_PREFIX + device, JSON.stringify(label))
      : group.delete({ key: LABELS_PREFIX + device }));
  return { store, pass, after, set };
}

test('writes nothing without labels, then each change, and everything hourly', async () => {
  const { pass, after, set } = start();
  expect(await pass(10_000)).toEqual([]);
  set('a', { label: 'Cold room' });
  const [point] = await pass(10_000);
  expect(point).toEqual({
    measurement: 'device_label',
    tags: { site: 'home', device: 'a', label: 'Cold room', location: '-' },
    fields: { since: expect.closeTo(1_800_000_015, -1) },
    timeNs: BigInt(point?.fields['since'] as number) * 1_000_000_000n,
  });
  set('b', { location: 'Barn' });
  expect(await after(10_000)).toEqual(['b|b|Barn|home']);
  set('a');
  expect(await after(10_000)).toEqual(['a|a|-|home']);
  expect(await after(3_000_000)).toEqual([]);
  expect(await after(1_200_000)).toEqual(['b|b|Barn|home']);
});

test("falls back to a device's own name and area, and outlasts an outage of the store", async () => {
  const { store, after, set } = start({ pi: { name: 'Pi\nZero', area: 'Shed' }, own: { area: 'C:\\' } });
  store.isDown = true;
  set('pi', { location: 'Barn' });
  expect(await after(10_000)).toEqual([]);
  store.isDown = false;
  expect(await after(60_000)).toEqual(['pi|Pi Zero|Barn|home', 'own|own|C:\uff3c|home']);
});
