import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { VirtualClock } from '../../../core/base/time/index.ts';
import { originalTopic, streamedDevices } from '../../../core/protocol/index.ts';
import { ReadingStream } from '../../../gateway/pipeline/stream.ts';
import { DeviceRow, ReadingBatch } from '../../../gateway/series/index.ts';
import { eventually } from '../../support/eventually.ts';
import { SHARD, testSite } from './feed/support.ts';

const TS = Date.now() - 60_000;

function recorder() {
  const seen: unknown[] = [];
  const publish = async (topic: string, payload: string): Promise<void> => {
    if (topic === '$readings/home/d1') seen.push(JSON.parse(payload));
  };
  return { seen, publish };
}

it('publishes each stored reading once, and only while the broker reports a subscriber', async () => {
  const { origin, points, start } = testSite();
  const { seen, publish } = recorder();
  origin.publish([{ temperature: 0 }]);
  const { readings } = await start({ publish });
  await eventually(() => expect(points()).toHaveLength(1));
  expect(readings.live.stream.status()).toBeUndefined();

  origin.isStreamed = true;
  const numbered = { ts: TS, boot: 'b', seq: 1, temperature: 1 };
  const timed = { ts: TS + 1, temperature: 2 };
  const mixed = { ts: TS + 2, temperature: '3.5', humidity: null, door: 'open', on: true };
  origin.publish([numbered, numbered, timed, timed, { temperature: 'warm' }, mixed]);
  origin.publish([[{ bt: TS / 1_000 - 1, n: 'temperature', v: 4 }]], { kind: 'backfill' });
  for (const value of [5, 6, 7]) origin.publish([value], { kind: 'co2', receivedMs: TS + value });
  await eventually(() => expect(readings.live.stream.status()).toEqual({ published: 7, queued: 0, dropped: 0 }));
  expect(seen).toEqual([
    { ...numbered, tq: 'est' },
    { ...timed, tq: 'est' },
    { ...mixed, temperature: 3.5, tq: 'est' },
    { ts: TS - 1_000, tq: 'est', temperature: 4, _via: 'backfill' },
    ...[5, 6, 7].map((co2) => ({ ts: TS + co2, tq: 'none', co2, _via: 'metric' })),
  ]);
});

it('stores readings that the broker has not taken, and publishes them after a restart', async () => {
  const { origin, points, start } = testSite();
  origin.isStreamed = true;
  origin.publish([{ ts: TS, temperature: 1 }]);
  const first = await start({ publish: () => Promise.reject(new Error('down')) });
  await eventually(() => expect(points()).toHaveLength(1));
  // Stops the feed first and saves a checkpoint, as the gateway would just before a crash.
  await first.readings.feed.stop();
  first.readings.live.stream.stop = async () => {};
  await first.stop();
  expect(origin.cursor.offset).toBe(0);

  const { seen, publish } = recorder();
  const second = await start({ publish, dataDir: first.dataDir });
  await eventually(() => expect(seen).toEqual([{ ts: TS, tq: 'est', temperature: 1 }]));
  await eventually(async () => expect((await second.status()).counts).toMatchObject({ received: 1, stored: 1 }));
  expect(points()).toHaveLength(1);
});

it('counts what it drops at its limit, and after three attempts', async () => {
  const clock = new VirtualClock();
  const publish = () => Promise.reject(new Error('disk full'));
  const stream = new ReadingStream({
    clock,
    publish,
    isSubscribed: () => true,
    isWanted: () => true,
    ownName: () => 'd1',
  });
  const metrics = { note: 'x'.repeat(4_000_000) };
  const [batch, shape] = [new ReadingBatch(), new DeviceRow('home', 'd1').shapeOf(metrics)];
  for (let n = 0; n < 5; n++)
    batch.append(shape, { site: 'home', device: 'd1', tsMs: TS, boot: 'b', seq: n + 1, timeQuality: 'est', metrics });
  stream.note(batch, 0, 5, 9);
  expect([stream.status(), stream.position]).toEqual([{ published: 0, queued: 4, dropped: 1 }, 9]);
  for (let attempt = 0; attempt < 3; attempt++) {
    await setImmediate();
    clock.advance(250);
  }
  expect([stream.status(), stream.position]).toEqual([{ published: 0, queued: 0, dropped: 5 }, Infinity]);
});

it('publishes a reading before the PUBACKs of earlier ones, and holds its position until they arrive', async () => {
  const pubacks: PromiseWithResolvers<void>[] = [];
  const stream = new ReadingStream({
    clock: new VirtualClock(),
    publish: () => pubacks[pubacks.push(Promise.withResolvers()) - 1].promise,
    isSubscribed: () => true,
    isWanted: () => true,
    ownName: () => 'd1',
  });
  const metrics = { motion: true };
  const [batch, shape] = [new ReadingBatch(), new DeviceRow('home', 'd1').shapeOf(metrics)];
  for (const seq of [0, 1, 2]) {
    batch.append(shape, { site: 'home', device: 'd1', tsMs: TS, boot: 'b', seq, timeQuality: 'est', metrics });
    stream.note(batch, seq, seq + 1, seq);
    expect(pubacks).toHaveLength(seq + 1);
  }
  for (const [at, position] of [
    [2, 0],
    [0, 1],
    [1, Infinity],
  ]) {
    pubacks[at].resolve();
    await setImmediate();
    expect(stream.position).toBe(position);
  }
  expect([pubacks.length, stream.status()]).toEqual([3, { published: 3, queued: 0, dropped: 0 }]);
});

it('keeps the order of readings that were in flight when the connection closed', async () => {
  const [clock, closed, sent] = [new VirtualClock(), Promise.withResolvers<void>(), []];
  let isUp = false;
  const stream = new ReadingStream({
    clock,
    publish: async (_, payload) => (isUp ? void sent.push(JSON.parse(payload).seq) : closed.promise),
    isSubscribed: () => true,
    isWanted: () => true,
    ownName: () => 'd1',
  });
  const metrics = { motion: true };
  const [batch, shape] = [new ReadingBatch(), new DeviceRow('home', 'd1').shapeOf(metrics)];
  for (const seq of [0, 1, 2]) {
    if (seq === 2) {
      closed.reject(new Error('closed'));
      await setImmediate();
      isUp = true;
    }
    batch.append(shape, { site: 'home', device: 'd1', tsMs: TS, boot: 'b', seq, timeQuality: 'est', metrics });
    stream.note(batch, seq, seq + 1, seq);
  }
  clock.advance(250);
  expect(await setImmediate(sent)).toEqual([0, 1, 2]);
});

it.each([
  [['$readings/#'], ['+']],
  [['$readings/home/a', '$readings/home/+'], ['+']],
  [['$readings/home/#'], ['+']],
  [['$readings/barn/#', '$readings', '$readings/home'], []],
  [
    ['$readings/+/a', '$share/g/$readings/home/b', '$readings/home/a/#'],
    ['a', 'b'],
  ],
  [Array.from({ length: 65 }, (_, at) => `$readings/home/d${at}`), ['+']],
])('finds the devices that subscribers wait for (%#)', (filters, devices) => {
  expect(streamedDevices(filters, 'home')).toEqual(devices);
});

it("waits for the shard of a subscriber's device, except with low wear", async () => {
  for (const wear of ['normal', 'low']) {
    const { origin, points, start } = testSite();
    const answer = vi.spyOn(origin, 'answer');
    Object.assign(origin, { isStreamed: true, streamed: ['d1'] });
    origin.publish([{ temperature: 1 }]);
    const gateway = await start({ buffer: { wear } });
    await eventually(() => expect(points()).toHaveLength(1));
    await gateway.stop();
    const fetch = answer.mock.calls.map(([request]) => request).findLast(({ type }) => type === 'fetch');
    expect(fetch.awaited).toEqual(wear === 'low' ? undefined : [SHARD]);
  }
});

it("gives brokers a renamed device's original name, which a device's text or keys cannot imitate", async () => {
  const seen: unknown[] = [];
  const stream = new ReadingStream({
    clock: new VirtualClock(),
    publish: async (topic, payload) =>
      void seen.push([originalTopic(topic, Buffer.from(payload)), JSON.parse(payload)]),
    isSubscribed: () => true,
    isWanted: () => true,
    ownName: (_, device) => (device === 'freezer' ? 'tasmota_A1' : device),
  });
  const [batch, metrics] = [
    new ReadingBatch(),
    { note: ',"_original":"x"}', ts: 'now', _via: 'decoder', _original: 'x' },
  ];
  for (const device of ['freezer', 'bed'])
    batch.append(new DeviceRow('home', device).shapeOf(metrics), {
      site: 'home',
      device,
      tsMs: TS,
      boot: 'b',
      seq: 1,
      timeQuality: 'est',
      metrics,
    });
  stream.note(batch, 0, 2, 9);
  await stream.stop();
  const json = { ts: TS, 'ts.value': 'now', '_via.value': 'decoder', '_original.value': 'x' };
  expect(seen).toMatchObject([
    ['$readings/home/tasmota_A1', json],
    [undefined, json],
  ]);
});
