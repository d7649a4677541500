import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../../core/base/random/index.ts';
import { systemClock } from '../../../../../core/base/time/index.ts';
import { openLog } from '../../../../../core/base/wal/index.ts';
import { SECTION } from '../../../../../core/hub/sections.ts';
import { ReadingPoint, type StampedReading } from '../../../../../core/protocol/index.ts';
import { State } from '../../../../../gateway/cluster/crdt/core/index.ts';
import { sectionReceiver } from '../../../../../gateway/features/hub/readings/receiver.ts';
import { pointForHub } from '../../../../../gateway/features/uplink/device-name.ts';
import { Backlog, progressSchema } from '../../../../../gateway/features/uplink/readings/backlog.ts';
import { ReadingsSender } from '../../../../../gateway/features/uplink/readings/sender.ts';
import { Takeovers } from '../../../../../gateway/features/uplink/readings/takeovers.ts';
import { encodeRecord } from '../../../../../gateway/pipeline/buffer/index.ts';
import { BufferHold } from '../../../../../gateway/pipeline/checkpoint/index.ts';
import { DeviceRow, FLAGS, ReadingBatch } from '../../../../../gateway/series/index.ts';
import { scratchFolder } from '../../../../core/base/wal/support.ts';
import { SEED } from '../../../../support/seed.ts';
import { FLUSH_MS, from, hubOn, ModelStore } from '../../hub/readings/support.ts';

const START_MS = 1_600_000_000_000;
const BYTES_MAX = 64 * 1024;

/**
 * Sets up a site's sender and the hub that receives from it. The site's readings are numbered from 0, and `isDeleted` selects by that
 * number the readings to treat as deleted.
 */
async function pair(store: ModelStore, isDeleted = (_n: number) => false) {
  const directory = await scratchFolder();
  const log = await openLog(
    { directory, bytesMax: 1e7, segmentBytes: 4_096, atBound: 'reject' },
    { clock: systemClock },
  );
  onTestFinished(() => log.close());
  const limits = { bytesMax: BYTES_MAX, freeBytesMin: 0 };
  const hold = new BufferHold(join(directory, 'progress'), log, limits, store.clock);
  let saved: unknown = {
    id: '',
    start: 0,
    scanned: log.firstPosition,
    scannedMs: 0,
    runs: [],
    stored: 0,
    rejected: 0,
    missed: 0,
  };
  let epoch = 0;
  const pointOf = (reading: StampedReading) =>
    isDeleted(reading.tsMs - START_MS) ? undefined : pointForHub('home', new ReadingPoint(reading));
  const startSite = () => {
    const backlog = new Backlog(log, progressSchema.parse(saved), 0);
    return { backlog, sender: new ReadingsSender(backlog, pointOf, () => {}) };
  };
  const startHub = () => {
    const { writer } = hubOn(store, 1_000 * epoch++);
    return { live: sectionReceiver(SECTION.live, writer), backlog: sectionReceiver(SECTION.backlog, writer) };
  };
  const now = { ...startSite(), hub: startHub(), count: 0 };
  const scan = () => now.backlog.scan(0, now.sender.noteReading);
  hold.setReader(async () => {
    await scan();
    saved = progressSchema.parse(now.backlog.progress);
    return now.backlog.progress.runs[0]?.from ?? now.backlog.progress.scanned;
  });
  async function add(length: number): Promise<void> {
    const records = Array.from({ length }, () => now.count++).map((n) => {
      const stamp = { tsMs: START_MS + n, seq: n + 1, boot: 'a', timeQuality: 'sync' } as const;
      return encodeRecord({
        type: 'reading',
        reading: { site: 'home', device: `d${n % 3}`, ...stamp, metrics: { n } },
      });
    });
    await Promise.all([...records, Buffer.from('{}')].map((record) => log.append(record)));
  }
  async function send(lost?: 'request' | 'response'): Promise<void> {
    await scan();
    const sections = { live: await now.sender.live(300), backlog: await now.sender.backlog(300) };
    for (const kind of ['live', 'backlog'] as const) {
      const outgoing = sections[kind];
      const response =
        outgoing && lost !== 'request' ? now.hub[kind].receive(from('shop'), outgoing.body).catch(() => {}) : undefined;
      if ((await Promise.race([response, setImmediate('held')])) === 'held') store.clock.advance(FLUSH_MS);
      const ack = await response;
      if (ack && !lost) outgoing?.onAck(ack);
      else outgoing?.onFailure?.();
    }
    store.clock.advance(4_000);
  }
  const restartSite = () => Object.assign(now, startSite());
  const restartHub = () => Object.assign(now, { hub: startHub() });
  return { now, log, limits, add, send, restartSite, restartHub, trim: () => hold.trim(log.durablePosition) };
}

it.each([false, true])(`accounts for every reading through faults (volatile: %s, seed ${SEED})`, async (isVolatile) => {
  const [random, store] = [seededRandom(`${SEED} ${isVolatile}`), new ModelStore(isVolatile)];
  const { now, log, add, send, restartSite, restartHub, trim } = await pair(store);
  const faults = [() => send('request'), () => send('response'), restartSite, restartHub, () => store.restart()];
  const steps = [...faults, () => add(random.below(150)), () => add(3), trim, trim, send, send, send, send];
  for (let step = 0; step < 300; step++) await steps[random.below(steps.length)]?.();
  for (let batch = 0; batch < 8; batch++) await add(100);
  await trim();
  expect(log.bytes).toBeLessThanOrEqual(BYTES_MAX / 4);
  while (now.backlog.progress.runs.length > 0) await send();
  store.restart();
  const { stored, missed, gap = [0, 0] } = now.backlog.progress;
  const held = new Set(store.points.map(({ fields }) => fields['n']));
  const lacking = Array.from({ length: now.count }, (_, n) => n).filter((n) => !held.has(n));
  expect(stored + missed).toBe(now.count);
  expect(lacking.length).toBeGreaterThan(0);
  expect(lacking.length).toBeLessThanOrEqual(missed);
  expect(lacking.filter((n) => START_MS + n < gap[0] || START_MS + n >= gap[1])).toEqual([]);
});

it('sends the newest values first, then the rest without deleted ones, and again after a lost write', async () => {
  const store = new ModelStore(true);
  const { now, add, send, trim } = await pair(store, (n) => n < 10);
  await add(200);
  await trim();
  await send('request');
  await send();
  expect(store.writes[0]?.points.map(({ fields }) => fields['n']).sort()).toEqual([197, 198, 199]);
  store.restart();
  while (now.backlog.progress.runs.length > 0) await send();
  expect(now.backlog.counts()).toEqual({ sent: 190, stored: 190, rejected: 0, backlog: 0, missed: 0 });
  expect(new Set(store.points.map(({ fields }) => fields['n'])).size).toBe(190);
});

it('keeps nothing for the hub on a disk that is short of room', async () => {
  const { log, limits, add, trim } = await pair(new ModelStore());
  const { firstPosition } = log;
  for (let batch = 0; batch < 4; batch++) await add(50);
  await trim();
  expect(log.firstPosition).toBe(firstPosition);
  limits.freeBytesMin = Number.MAX_SAFE_INTEGER;
  await trim();
  expect(log.firstPosition).toBeGreaterThan(firstPosition);
});

it('counts readings once that a crash made the gateway buffer again', async () => {
  const { now, add, send, trim, restartSite } = await pair(new ModelStore());
  await add(10);
  await send();
  await trim();
  await restartSite().backlog.recall(() => {});
  now.count -= 4;
  await add(6);
  await send();
  expect(now.backlog.counts()).toMatchObject({ sent: 12, stored: 12, backlog: 0 });
});

it("counts readings once that a shard's new owner has read again", async () => {
  const [old, heir] = [await pair(new ModelStore()), await pair(new ModelStore())];
  const state = new State({ replica: 'home/a', stampMs: () => START_MS });
  const takeoversOf = (id: string) =>
    new Takeovers({ state, write: (place, value) => void state.write(place, value) }, { site: 'home', id });
  heir.now.count = 6;
  for (const { add, send } of [old, heir]) await add(10).then(() => send());
  const [batch, takeovers] = [new ReadingBatch(), takeoversOf('heir')];
  for await (const { reading } of heir.now.backlog.recent())
    batch.append(new DeviceRow(reading.site, reading.device).shapeOf(reading.metrics), reading);
  batch.flags.fill(FLAGS.inherited, 0, 7);
  for (let at = 0; at < batch.count; at += 2) {
    takeovers.observe(batch, at, at + 2);
    await takeovers.exchange(heir.now.backlog);
    await takeoversOf('old').exchange(old.now.backlog);
    await old.trim();
    old.restartSite();
  }
  expect([old, heir].map(({ now }) => now.backlog.counts())).toMatchObject([
    { sent: 6, stored: 6 },
    { sent: 10, stored: 10 },
  ]);
});
