import { setImmediate } from 'node:timers/promises';
import { pino } from 'pino';
import { expect, it, vi } from 'vitest';
import type { Point } from '../../../../../core/protocol/index.ts';
import { toucherOf } from '../../../../../gateway/features/hub/readings/receiver.ts';
import { openUsageFiles } from '../../../../../gateway/features/hub/readings/usage-files.ts';
import { TouchedMinutes } from '../../../../../gateway/jobs/rollups/index.ts';
import { scratchFolder } from '../../../../core/base/wal/support.ts';
import { FLUSH_MS, from, hubOn, ModelStore } from './support.ts';

const DAY_MS = 86_400_000;
const point = (fields: Point['fields'], device = 'pump', ageMs = 0): Point => ({
  measurement: 'alert',
  tags: { device, site: 'home', extra: 'x' },
  fields,
  timeNs: BigInt(1_700_000_000_000 - ageMs) * 1_000_000n,
});

it('forces the measurement, the site and the types', async () => {
  const { writer, store } = hubOn();
  await writer.write(from('shop'), [point({ a: 2n, on: true, 'a~raw': 1, seq: 3, tq: 1, a_text: 'x' })]);
  const stored = point({ a: 2, on: 1, 'a~raw': 1, seq: 3n, tq: 'sync', a_text: 'x' });
  expect(store.points).toEqual([{ ...stored, measurement: 'reading', tags: { device: 'pump', site: 'shop' } }]);
});

it('rejects and counts invalid readings, and stores the others', async () => {
  const { writer, usage, clock } = hubOn();
  const fields = [
    { a: 'x' },
    { a_text: 1 },
    { a: Number.NaN },
    { site: 1 },
    { 'a\n': 1 },
    { seq: 0.5 },
    { tq: 'x' },
    {},
  ];
  const others = [point({ a: 1 }, 'a,b'), point({ a: 1 }, 'a', -1), point({ a: 1 }, 'a', 1e12), point({ a: 1 })];
  const receipt = await writer.write(from('shop'), [
    ...fields.map((each) => point(each as Point['fields'])),
    ...others,
  ]);
  expect(receipt).toEqual({ stored: 1, rejected: 11, reason: 'pump has an invalid value for a' });
  expect(usage.today('shop', clock.wallMs())).toMatchObject({ rejected: 11, reason: receipt.reason });
});

it('shares a write between sites, and gives each its own rejections', async () => {
  const { writer, store } = hubOn();
  const receipts = await Promise.all(['a', 'bad', 'c'].map((name) => writer.write(from(name), [point({ [name]: 1 })])));
  expect([store.writes.length, receipts.map(({ rejected }) => rejected)]).toEqual([1, [0, 1, 0]]);
});

it('neither acknowledges nor charges what cannot be queued for an extra output', async () => {
  const { writer, usage, clock } = hubOn();
  writer.onStored(() => Promise.reject(new Error('full')));
  await expect(writer.write(from('shop'), [point({ a: 1 })])).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
  expect(usage.today('shop', clock.wallMs()).values).toBe(0);
});

it('does not acknowledge a write that the store lost from memory', async () => {
  const { writer, store, clock } = hubOn(new ModelStore(true));
  const written = writer.write(from('shop'), [point({ a: 1 })]);
  await setImmediate();
  store.restart();
  clock.advance(FLUSH_MS);
  await expect(written).rejects.toMatchObject({ code: 'STORE_UNREACHABLE' });
});

it('keeps quotas across a restart, and reserves a part for live readings', async () => {
  const [folder, log, shop] = [
    await scratchFolder(),
    pino({ level: 'silent' }),
    from('shop', { seriesMax: 2, valuesPerDayMax: 220 }),
  ];
  const [before, { writer, usage, clock }] = [hubOn(), hubOn()];
  const save = await openUsageFiles(before.usage, folder, log);
  await before.writer.write(shop, [point({ a_text: 'x'.repeat(1_600) }), point({ a: 1 }, 'pump', DAY_MS)]);
  await save();
  await openUsageFiles(usage, folder, log);
  await expect(writer.write(shop, [point({ a: 1 })])).rejects.toMatchObject({ code: 'HUB_OVER_QUOTA' });
  const live = await writer.write(shop, [point({ a: 1 }), point({ a: 1 }, 'fan')], { isLive: true });
  expect(live).toEqual({ stored: 1, rejected: 1, reason: "fan exceeds the site's quota of 2 series" });
  clock.advance(DAY_MS);
  expect(await writer.write(shop, [point({ a: 1 })])).toMatchObject({ stored: 1 });
});

it('takes live readings after an edit that cost more than the quota', async () => {
  const { writer, usage, clock } = hubOn();
  usage.chargeWork(from('shop'), 1e9, clock.wallMs());
  await expect(writer.write(from('shop'), [point({ a: 1 })])).rejects.toMatchObject({ code: 'HUB_OVER_QUOTA' });
  expect(await writer.write(from('shop'), [point({ a: 1 })], { isLive: true })).toMatchObject({ stored: 1 });
});

it.each(Object.entries({ influx: 2, embedded: 0 }))(
  'saves new minutes for rollup on %s %i times',
  async (driver, times) => {
    const readings = { recovered: { touched: new TouchedMinutes() }, checkpoints: { save: vi.fn() } };
    const touch = toucherOf({ config: { store: { driver } }, readings } as never);
    for (const atMs of [1, 2, DAY_MS]) await touch([atMs]);
    expect(readings.checkpoints.save).toHaveBeenCalledTimes(times);
  },
);

it('leaves metric names and devices for other sites', async () => {
  const { writer } = hubOn();
  const many = (make: (at: number) => Point) =>
    writer.write(
      from('shop'),
      Array.from({ length: 300 }, (_, at) => make(at)),
    );
  expect(await many((at) => point({ [`m${at}`]: 1 }))).toMatchObject({ stored: 250 });
  expect(await many((at) => point({ m0: 1 }, `d${at}`))).toMatchObject({ stored: 99 });
  expect(await writer.write(from('farm'), [point({ other: 1 })])).toMatchObject({ stored: 1 });
});
