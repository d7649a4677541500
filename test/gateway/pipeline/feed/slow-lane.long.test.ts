import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { systemClock } from '../../../../core/base/time/index.ts';
import { SlowRules } from '../../../../gateway/pipeline/feed/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { testSite } from './support.ts';

/** A frame that says `slow` takes some tens of milliseconds. */
const CODEC = `function decodeUplink({ bytes }) {
  const [speed, level] = JSON.parse(String.fromCharCode(...bytes));
  for (let turn = 0, text; speed === 'slow' && turn < 15; turn++) text = 'x'.repeat(50000).toUpperCase();
  return { data: { level } };
}`;
const config = { inputs: { rules: [{ topic: 'tanks/{device}', format: 'codec', codec: CODEC, encoding: 'raw' }] } };
const frames = (length, speed = 'slow') => Array.from({ length }, (_, level) => [speed, level]);
const devicesOf = (points) => points.map(({ tags }) => tags.device);

// A debt grows with CPU time and shrinks with elapsed time, so on a busy machine these frames would never cause one.
beforeEach(() => {
  const { charge } = SlowRules.prototype;
  const spy = vi.spyOn(SlowRules.prototype, 'charge').mockImplementation(function (topic, added, work) {
    charge.call(this, topic, added, 20 * work);
  });
  return () => spy.mockRestore();
});

test('other devices go before the backlog of a slow codec, even on its shard and under its rule', async () => {
  const { origin, points, start } = testSite({ config, syncMs: 10 });
  origin.publish(frames(30), { topic: 'tanks/busy' });
  origin.publish(frames(1, 'fast'), { topic: 'tanks/quiet' });
  origin.publish([{ temperature: 9 }], { device: 'freezer' });
  const gateway = await start();
  await eventually(() => expect(origin.cursor).toMatchObject({ offset: 32, counts: { stored: 32 } }), 30_000);
  const devices = devicesOf(points());
  expect(devices.slice(0, 15)).toEqual(expect.arrayContaining(['freezer', 'd1.quiet']));
  const levels = points().flatMap(({ tags, fields }) => (tags.device === 'd1.busy' ? [fields.level] : []));
  expect(levels).toEqual(frames(30).map(([, level]) => level));
  expect((await gateway.status()).counts).toMatchObject({ received: 32, stored: 32, queued: 0, overwritten: 0 });
});

test('held messages count as queued, keep the cursor back, and are stored once after a restart', async () => {
  const { origin, points, start } = testSite({ config, syncMs: 10 });
  origin.publish([...frames(20), ...frames(1_500, 'fast')], { topic: 'tanks/busy' });
  origin.publish([{ temperature: 9 }], { device: 'freezer' });
  const stuck = Promise.withResolvers<void>();
  const first = await start({
    prepare({ intake }) {
      const takeBatch = intake.takeBatch.bind(intake);
      vi.spyOn(intake, 'takeBatch').mockImplementation(async (fetched, signal, extra) => {
        if (fetched.pause) await stuck.promise;
        return takeBatch(fetched, signal, extra);
      });
    },
  });
  await eventually(() => expect(devicesOf(points())).toContain('freezer'), 30_000);
  const { counts } = await first.status();
  expect(counts).toMatchObject({ received: 1_521, stored: 0, queued: 1_521 });
  expect(origin.lastBusy).toMatchObject({ crowded: ['tanks/busy'], held: { topic: 'tanks/busy' } });
  const stopped = first.stop();
  stuck.resolve();
  await stopped;
  expect(origin.cursor.offset).toBe(0);

  const second = await start({ dataDir: first.dataDir });
  await eventually(() => expect(origin.cursor.offset).toBe(1_521), 60_000);
  expect((await second.status()).counts).toMatchObject({ received: 1_521, stored: 1_521, queued: 0, overwritten: 0 });
  expect(points()).toHaveLength(1_521);
});

test('with a full buffer, held messages pause no publisher and hide no new reading from rules', async () => {
  const { origin, points, start } = testSite({ config, syncMs: 10 });
  origin.publish(frames(15), { topic: 'tanks/busy' });
  const stuck = Promise.withResolvers<void>();
  const watched: unknown[] = [];
  const observeUnstored = (batch, index) => watched.push(batch.reading(index).metrics.level);
  const hooks = (name) => (name === 'observeUnstored' ? [{ observeUnstored }] : []);
  let fault: Error | undefined;
  await start({
    features: { hasRules: () => true, observe() {}, heldPosition: () => Infinity, with: hooks },
    prepare(readings) {
      vi.spyOn(readings, 'fault', 'get').mockImplementation(() => fault);
      const takeBatch = readings.intake.takeBatch.bind(readings.intake);
      vi.spyOn(readings.intake, 'takeBatch').mockImplementation(async (fetched, signal, extra) => {
        if (fetched.pause) await stuck.promise;
        return takeBatch(fetched, signal, extra);
      });
    },
  });
  onTestFinished(() => stuck.resolve());
  await eventually(() => expect(origin.lastBusy).toBeDefined(), 30_000);
  [fault, origin.lastBusy] = [new Error('full'), undefined];
  origin.publish([['fast', 99]], { topic: 'tanks/busy' });
  await eventually(() => expect(watched).toContain(99), 30_000);
  expect(origin.lastBusy).toBeUndefined();
  fault = undefined;
  stuck.resolve();
  await eventually(() => expect(origin.cursor).toMatchObject({ offset: 16, counts: { stored: 16 } }), 30_000);
  expect(points()).toHaveLength(16);
});

test('rules get a new reading while a long backlog is still being stored', async () => {
  const { origin, points, start } = testSite();
  const watched = Promise.withResolvers<string>();
  const observeUnstored = (batch, index) => watched.resolve(batch.reading(index).device);
  const hooks = (name) => (name === 'observeUnstored' ? [{ observeUnstored }] : []);
  origin.publish(Array(3_500).fill({ v: 1 }), { receivedMs: Date.now() - 60_000 });
  let skippedMs = 0;
  const meshClock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  await start({
    meshClock,
    features: { hasRules: () => true, observe() {}, heldPosition: () => Infinity, with: hooks },
    async request(request) {
      if (request.skipsBacklog && origin.messages.length === 3_500)
        origin.publish([{ temperature: 9 }], { device: 'freezer' });
      return origin.answer(request);
    },
    prepare({ intake }) {
      const takeBatch = intake.takeBatch.bind(intake);
      vi.spyOn(intake, 'takeBatch').mockImplementation(async (...call) => {
        // The first batch takes 5 s, and the next ones last until the rules have the reading.
        if (skippedMs > 0) await watched.promise;
        skippedMs = 5_000;
        return takeBatch(...call);
      });
    },
  });
  expect(await watched.promise).toBe('freezer');
  await eventually(() => expect(points()).toHaveLength(3_501));
});
