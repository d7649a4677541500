import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { LiveReadings } from '../../../../core/device/uplink/live-readings.ts';
import { MARKER_DELAY_MS } from '../../../../core/device/uplink/loss-marker.ts';
import { eventually } from '../../../support/eventually.ts';

let folder: string;
const stops: (() => Promise<void>)[] = [];
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-live-'));
});
afterEach(async () => {
  // Stop everything first, or a write in progress could create a file in the folder while it is being removed.
  for (const stop of stops.splice(0)) await stop();
  await rm(folder, { recursive: true });
});

async function setUp(boot: string) {
  const clock = new VirtualClock();
  const kept: string[] = [];
  const faults: unknown[] = [];
  const kinds: string[] = [];
  const sent: { seq: number; boot: string; x: number }[] = [];
  const acknowledge: (() => void)[] = [];
  const disk = { isFull: false };
  const link = {
    isUp: false,
    publish: (kind: string, payload: string, _options: object, onAcknowledged?: () => void) => {
      kinds.push(kind);
      sent.push(JSON.parse(payload));
      if (onAcknowledged !== undefined) acknowledge.push(onAcknowledged);
      return true;
    },
  };
  const live = await LiveReadings.open({
    clock,
    boot,
    link,
    windowMax: 2,
    path: join(folder, 'under-way.json'),
    timestamps: { published: (record) => record, changed: () => new Promise(() => {}), nowMs: () => clock.wallMs() },
    source: { site: 'home', device: 'pi' },
    keep: async (records) => {
      if (disk.isFull) throw new Error('no room');
      kept.push(...records);
    },
    onFault: (error) => faults.push(error),
  });
  live.start();
  stops.push(() => {
    link.isUp = false;
    return live.stop(0);
  });
  const turn = () => new Promise((resolve) => setImmediate(resolve));
  return { clock, kept, faults, kinds, sent, acknowledge, disk, link, live, turn };
}

it('writes nothing while the broker accepts readings, and batches while it is down', async () => {
  const { clock, kept, sent, acknowledge, link, live, turn } = await setUp('b1');
  link.isUp = true;
  live.linkUp();
  for (const x of [0, 1, 2]) live.add(`{"x":${x}}`);
  expect(sent).toEqual([
    { seq: 1, boot: 'b1', x: 0 },
    { seq: 2, boot: 'b1', x: 1 },
  ]);
  acknowledge[1]?.();
  expect(sent.at(-1)).toEqual({ seq: 3, boot: 'b1', x: 2 });
  link.isUp = false;
  live.linkDown();
  for (const x of [3, 4]) live.add(`{"x":${x}}`);
  expect(kept).toEqual([]);
  clock.advance(300_000);
  await turn();
  expect(kept).toEqual(['{"x":3}', '{"x":4}']);
  // In-flight readings keep their sequence numbers.
  sent.splice(0);
  link.isUp = true;
  live.linkUp();
  expect(sent.map(({ seq }) => seq)).toEqual([1, 3]);
});

it('stops without losing readings or reusing sequence numbers', async () => {
  const first = await setUp('b1');
  first.link.isUp = true;
  first.live.linkUp();
  for (const x of [0, 1, 2]) first.live.add(`{"x":${x}}`);
  first.link.isUp = false;
  first.live.linkDown();
  await first.live.stop(1_000);
  expect(first.kept).toEqual(['{"x":2}']);
  const second = await setUp('b2');
  second.link.isUp = true;
  second.live.add('{"x":3}');
  expect(second.sent).toEqual([
    { seq: 1, boot: 'b1', x: 0 },
    { seq: 2, boot: 'b1', x: 1 },
  ]);
  second.acknowledge[0]?.();
  expect(second.sent.at(-1)).toEqual({ seq: 1, boot: 'b2', x: 3 });
});

it('keeps unacknowledged readings on disk when the broker goes down, and no longer than needed', async () => {
  const first = await setUp('b1');
  first.link.isUp = true;
  first.live.add('{"x":0}');
  first.link.isUp = false;
  first.live.linkDown();
  first.clock.advance(300_000);
  // Simulate a power cut once the file is written.
  await eventually(async () => expect(await readFile(join(folder, 'under-way.json'), 'utf8')).toContain('x'));
  await first.live.idle();
  first.clock.advance(MARKER_DELAY_MS);
  await first.live.idle();
  const second = await setUp('b2');
  second.link.isUp = true;
  second.live.linkUp();
  expect(second.sent).toEqual([{ seq: 1, boot: 'b1', x: 0 }]);
  second.acknowledge[0]?.();
  second.clock.advance(300_000);
  await eventually(async () => expect(await readFile(join(folder, 'under-way.json'), 'utf8')).toBe('[]'));
  const third = await setUp('b3');
  third.link.isUp = true;
  third.live.linkUp();
  expect(third.sent).toEqual([]);
});

it('does not present a reading that waited a minute as current', async () => {
  const { clock, kinds, link, live } = await setUp('b1');
  live.add(`{"ts":${clock.wallMs()},"x":0}`);
  clock.advance(100_000);
  live.add(`{"ts":${clock.wallMs()},"x":1}`);
  link.isUp = true;
  live.linkUp();
  expect(kinds).toEqual(['backfill', 'state']);
});

it('keeps in memory what a full disk refuses, up to its limit', async () => {
  const { clock, kept, faults, disk, live, turn, link, kinds } = await setUp('b1');
  disk.isFull = true;
  const long = 'x'.repeat(10_000);
  for (let n = 0; n < 40; n++) {
    live.add(`{"n":${n},"long":"${long}"}`);
    await turn();
  }
  expect(faults).toContainEqual(expect.objectContaining({ code: 'SHIM_RING_FULL' }));
  disk.isFull = false;
  clock.advance(300_000);
  await turn();
  const numbers = kept.map((record) => JSON.parse(record).n);
  expect(numbers.at(-1)).toBe(39);
  expect(numbers.length).toBeGreaterThan(20);
  expect(numbers.length).toBeLessThan(30);
  link.isUp = true;
  live.linkUp();
  expect(kinds).toEqual(['gap']);
});
