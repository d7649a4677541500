import { expect, it } from 'vitest';
import { type Span, systemClock } from '../../../../core/base/time/index.ts';
import { type Source, sourceWithin } from '../../../../core/history/index.ts';
import type { Scan } from '../../../../core/history/source.ts';
import { SECTION } from '../../../../core/hub/sections.ts';
import { LAST_KEY } from '../../../../core/hub/state.ts';
import { openTargets } from '../../../../gateway/features/consumption/index.ts';
import { describeHistory } from '../../../../gateway/features/hub/eras.ts';
import { SiteConsumption } from '../../../../gateway/features/hub/grafana/site-consumption.ts';
import type { StateReceiver } from '../../../../gateway/features/hub/state.ts';
import { reportOf } from '../../../../gateway/features/reports/report.ts';
import { cleanup } from '../../../broker/support/harness.ts';
import { PASSWORD, startEmbedded, USERNAME } from '../../../store/servers.ts';
import { startHub } from '../../../support/hub.ts';
import { OPERATOR } from '../../lone-gateway.ts';
import { ABOUT, TestHub } from './directory-fixture.ts';

const HOUR_MS = 3_600_000;
const MONTH = new Date(Date.now() - 32 * 24 * HOUR_MS).toISOString().slice(0, 7);
const START_MS = Date.parse(`${MONTH}-20`);
const meter = (unit: string, more = {}) => ({
  state: 'online',
  staleAfterMs: 1,
  types: { used: 'number' },
  units: { used: unit },
  kinds: { used: 'total' },
  ...more,
});

it("changes no export, record or stored consumption for a new installation's descriptions [full]", async () => {
  const server = await startEmbedded();
  cleanup(() => server.stop());
  const hub = await startHub({
    config: { store: { url: server.url, username: USERNAME, password: PASSWORD }, jobs: { consumption: 'off' } },
  });
  const { store, features, config } = hub.site;
  await Promise.all([store.ensureDatabase(), hub.invite('shop')]);
  const receiver = features.get('hub')!.current!.receiver<StateReceiver>(SECTION.state)!;
  async function install(id: string, fromMs: number, timeZone: string, step: number, devices: object) {
    const branch = { id, installation: id, others: fromMs > START_MS ? [[0, fromMs] as Span] : [] };
    const set = Object.entries(devices).map(([name, item]) => [`device/${name}`, item]);
    const state = { set: [['about', { ...ABOUT, timeZone }], ...set], range: ['', LAST_KEY] };
    await receiver.receive({ site: 'shop', node: id, id, quota: {}, branch }, Buffer.from(JSON.stringify(state)));
    for (const device of Object.keys(devices))
      await store.write(
        Array.from({ length: 31 }, (_, at) => ({
          measurement: 'reading',
          tags: { site: 'shop', device },
          fields: { used: (100 + at) * step },
          timeNs: BigInt(fromMs + at * HOUR_MS) * 1_000_000n,
        })),
      );
  }
  async function rowsOf(request: object): Promise<unknown[][]> {
    const authorization = `Basic ${btoa(`${OPERATOR.username}:${OPERATOR.password}`)}`;
    const headers = { authorization, 'content-type': 'application/json' };
    const body = JSON.stringify({ site: 'shop', ...request });
    const text = await (await fetch(`${hub.url}/data/export`, { method: 'POST', headers, body })).text();
    return text
      .trim()
      .split('\n')
      .flatMap((line) => JSON.parse(line).rows ?? []);
  }
  async function figures() {
    const open = (signal: AbortSignal) => ({
      stores: openTargets(config.store, {
        site: 'shop',
        clock: systemClock,
        signal,
        rollupKeepMs: { '1m': 1e11, '1h': 1e11 },
      }),
      copies: [],
    });
    const [quota, descriptions] = [
      { seriesMax: 9, valuesPerDayMax: 1e9 },
      () => receiver.directory.descriptions('shop'),
    ];
    await new SiteConsumption('shop', open, systemClock).update(
      { revision: '1', quota, descriptions },
      new AbortController().signal,
    );
    const sums = await store.query('SELECT sum(amount) FROM "1h".lattice_consumption GROUP BY device, unit');
    return {
      raw: await rowsOf({}),
      days: await rowsOf({ every: '1d', onlyCounters: true }),
      stored: sums.map(({ tags, values }) => `${values[0]?.[1]} ${tags?.['unit']}`).sort(),
      record: await reportOf(hub.site, { site: 'shop', device: 'meter', metric: 'used', month: MONTH }),
    };
  }
  await install('a', START_MS, 'Asia/Tokyo', 1_000, { meter: meter('Wh', { label: 'Old' }), tap: meter('L') });
  const before = await figures();
  expect(before.stored).toEqual(['30000 L', '30000 Wh']);
  await install('b', START_MS + 32 * HOUR_MS, 'UTC', 2, { meter: meter('kWh', { label: 'New' }) });
  const after = await figures();
  expect(after.stored).toEqual([...before.stored, '60 kWh']);
  for (const kind of ['raw', 'days'] as const)
    expect(after[kind].filter((row) => !row.includes('kWh'))).toEqual(before[kind]);
  expect(after.days.flatMap((row) => (row.includes('kWh') ? row[7] : []))).toEqual([32, 28]);
  expect(after.record).toMatchObject({
    label: 'Old',
    timeZone: 'Asia/Tokyo',
    sections: [{ unit: 'Wh', bands: before.record.sections[0]?.bands }, { unit: 'kWh' }],
  });
  await install('c', START_MS + 64 * HOUR_MS, 'UTC', 4, { meter: meter('Wh') });
  expect((await figures()).stored).toEqual(['30000 L', '30120 Wh', '60 kWh']);
  // Installation `d` differs from `c` in its time zone, but not in the meter's unit. The rise from the last reading of `c` (520 Wh) to the
  // first of `d` (600 Wh) therefore counts as consumption.
  await install('d', START_MS + 96 * HOUR_MS, 'Asia/Tokyo', 6, { meter: meter('Wh') });
  const { stored, days } = await figures();
  expect(stored).toEqual(['30000 L', '30380 Wh', '60 kWh']);
  expect(days.reduce((sum, row) => sum + (row.includes('Wh') ? Number(row[7]) : 0), 0)).toBe(30_380);
});

it('lets a restored site describe only what it has, under its present names, and forgets the old nodes', () => {
  const hub = new TestHub();
  const scaled = { calibrations: { used: [{ scale: 2, fromMs: 150 }] } };
  hub.report(
    'shop',
    { 'device/main': meter('Wh', { ownName: 'meter' }), 'device/tap': meter('L'), 'device/gas': meter('L', scaled) },
    'old',
  );
  hub.nodes.apply('shop', 'old', { set: [], figures: { sent: 9 } });
  hub.directory.enter('shop', { id: '1', installation: '1', others: [] });
  hub.clock.advance(60_000);
  hub.directory.enter('shop', { id: '2', installation: '1', others: [[100, 200]] });
  const eras = (device: string) => describeHistory('shop', hub.directory.descriptions('shop')).erasOf!(device, 'used');
  const units = (device: string) => eras(device).map(({ facts }) => facts.unit);
  expect(units('main')).toEqual(['Wh']);
  hub.report('shop', { 'device/grid': meter('kWh', { ownName: 'meter' }), 'device/gas': meter('L') });
  hub.restart();
  expect(['grid', 'tap'].map(units)).toEqual([
    ['kWh', 'Wh', 'kWh'],
    ['', 'L', ''],
  ]);
  expect(eras('gas').map(({ calibrations }) => calibrations)).toEqual([[{ scale: 2, fromMs: 150 }, { fromMs: 200 }]]);
  expect(hub.describe('shop')).toMatchObject({ site: { health: 'ok', devices: 2 }, nodes: [{ node: 'a' }] });
  expect(hub.describe('shop').site.sent).toBeUndefined();
  for (let id = 3; id < 104; id++) {
    hub.directory.enter('shop', { id: `${id}`, installation: `${id}`, others: [[0, 100 * id]] });
    hub.report('shop');
  }
  expect(units('tap')).toEqual(['', 'L', '']);
  expect(hub.describe('shop').site.headline).toContain('no room');
});

it('describes an import as the first installation did that had the device', () => {
  const hub = new TestHub();
  hub.report('shop');
  hub.directory.enter('shop', { id: '2', installation: '2', others: [[0, 100]] }, ['old']);
  hub.report('shop', { 'device/old': meter('L'), 'device/new': meter('L') });
  hub.directory.enter('shop', { id: '3', installation: '3', others: [[0, 200]] }, ['old', 'new']);
  hub.report('shop', { 'device/old': meter('L'), 'device/new': meter('gal') });
  const { erasOf } = describeHistory('shop', hub.directory.descriptions('shop'));
  const unitAt = (device: string) => erasOf!(device, 'used').find(({ toMs }) => toMs > 50)?.facts.unit;
  expect(['old', 'new'].map(unitAt)).toEqual(['', 'L']);
});

it('gives a rollup that spans two eras to neither', async () => {
  const firstMs = async ({ fromMs, toMs }: Scan) => [HOUR_MS].find((ms) => ms >= fromMs && ms < toMs);
  const all = { device: 'meter', fields: [], fromMs: 0, toMs: 9 * HOUR_MS };
  const read = (era: object, level: Scan['level']) =>
    sourceWithin({ firstMs } as Source, { ...all, ...era }).firstMs({ ...all, level });
  for (const end of ['fromMs', 'toMs']) expect(await read({ [end]: 1.5 * HOUR_MS }, '1h')).toBeUndefined();
  expect(await read({ toMs: 1.5 * HOUR_MS }, '1m')).toBe(HOUR_MS);
});
