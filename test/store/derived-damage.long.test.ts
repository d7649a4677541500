import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { DAY_MS } from '../../core/base/time/index.ts';
import { Damage } from '../../store/engine/damage/index.ts';
import { RollupBacklog } from '../../store/engine/rollup-backlog.ts';
import { eventually } from '../support/eventually.ts';
import { firstOf } from '../support/tier.ts';
import { chartOf, FailingStore } from './failing-store.ts';
import { DEVICES, filesOf, linesOf, READINGS, type Reading, writeSealedMonths, zeroSector } from './sealed-months.ts';
import { PASSWORD, sendLines, tempFolder, USERNAME } from './servers.ts';

const folder = tempFolder();
const [template, dataDir] = [`${folder.path}/template`, `${folder.path}/data`];
const store = new FailingStore(dataDir);
let readings: Reading[];
let whole: { rows: number[][]; warns: boolean };

beforeAll(async () => {
  readings = await writeSealedMonths(template);
  whole = { rows: chartOf(readings, DAY_MS), warns: false };
});
beforeEach(async () => {
  rmSync(dataDir, { recursive: true, force: true });
  await store.restart(() => cpSync(template, dataDir, { recursive: true }));
});
afterEach(() => store.stop());
afterAll(folder.remove);

const count = async () => (await store.select('SELECT count(temperature) FROM reading')).rows[0]?.[1];
const survivors = async () => (await store.select('SELECT temperature FROM reading')).rows.length;
const spoil = (policy: string) => [0.2, 0.45, 0.7].map((share) => zeroSector(dataDir, policy, share));

it.each(
  firstOf([
    ['a zeroed first sector', () => zeroSector(dataDir, '1h', 0)],
    ['zeroed sectors', () => spoil('1h')],
    ['a truncated file', () => truncateSync(filesOf(dataDir, '1h')[0]!, 700)],
    [
      'missing files',
      () => store.restart(() => ['1m', '1h'].flatMap((level) => filesOf(dataDir, level)).map((path) => rmSync(path))),
    ],
  ]),
)('charts every day despite %s of rollups, and rebuilds them without reporting a loss', async (_, damage) => {
  await damage();
  expect(await store.chart(DAY_MS)).toEqual(whole);
  expect(await store.problems()).toEqual([]);
  await store.restart();
  expect(await store.chart(DAY_MS)).toEqual(whole);
  for (const level of ['1h', '1m'] as const)
    await eventually(async () => expect(await store.chart(DAY_MS, level)).toEqual(whole));
});

it('scans every reading in the request that meets damaged hours, and uses the hours again once they are rebuilt', async () => {
  const request = { site: 'test', device: 'd0', fields: ['temperature'], fromMs: 0, toMs: Date.now(), stepMs: DAY_MS };
  const scan = async () => (await store.side.scan!({ ...request, valuesMax: 10_000 }))!;
  const before = await scan();
  await store.restart();
  zeroSector(dataDir, '1h', 0);
  // Only readings can fill the last column.
  expect((await scan()).columns.slice(0, -1)).toEqual(before.columns.slice(0, -1));
  await store.post('check');
  await store.rollUp();
  expect(await scan()).toEqual(before);
});

it.each(firstOf([0, 0.5, 0.9]))('previews as many values as it deletes, with hours damaged at %d', async (share) => {
  zeroSector(dataDir, '1h', share);
  const left = readings.filter(([, , value]) => value !== 5);
  expect(await store.delete(DEVICES, { value: 5, fromMs: 0, toMs: Date.now() })).toBe(READINGS - left.length);
  expect(await store.chart(DAY_MS)).toEqual({ rows: chartOf(left, DAY_MS), warns: false });
});

it('counts only the surviving readings, also once the loss is accepted, and all when they are written back', async () => {
  spoil('autogen');
  const left = await survivors();
  expect(left).toBeLessThan(READINGS);
  for (const step of [() => {}, () => store.post('damage/accept'), () => store.restart(), () => store.rollUp()]) {
    await step();
    expect(await count()).toBe(left);
    expect((await store.chart(DAY_MS, '1h')).warns).toBe(true);
  }
  // The hours are the only record of the lost readings.
  expect((await store.select('SELECT count(temperature_count) FROM "1h".reading')).rows[0]?.[1]).toBe(READINGS / 4);
  await sendLines(store.url, 'lattice', linesOf(readings, 'test'));
  await store.rollUp();
  expect(await store.chart(DAY_MS)).toEqual(whole);
  expect(await store.chart(DAY_MS, '1h')).toEqual(whole);
});

it.each(firstOf([false, true]))(
  'drops from the rollups the values that were deleted while lost (accepted: %s)',
  async (isAccepted) => {
    // Minutes of several readings are stored.
    const more = readings
      .slice(0, 900)
      .flatMap(([device, atMs]) => [5, 1, 9].map((value): Reading => [device, atMs + value, value]));
    await sendLines(store.url, 'lattice', linesOf(more, 'test'));
    await store.rollUp();
    await store.post('compact');
    await store.restart(() => filesOf(dataDir, 'autogen').map((path) => truncateSync(path, 700)));
    if (isAccepted) await store.post('check').then(() => store.post('damage/accept'));
    await store.delete(DEVICES, { value: 5, fromMs: 0, toMs: Date.now() });
    const left = [...readings, ...more].filter(([, , value]) => value !== 5);
    await sendLines(store.url, 'lattice', linesOf(left, 'test'));
    await store.rollUp();
    for (const level of ['1m', '1h'] as const)
      expect((await store.chart(DAY_MS, level)).rows).toEqual(chartOf(left, DAY_MS));
  },
);

it('keeps an imported hour through a late reading, damage and the deletion of another value', async () => {
  const atMs = readings[3_600]![1];
  const fields = 'temperature_sum=300,temperature_count=60i,temperature_min=1,temperature_max=9,temperature_last=2';
  const body = `reading,device=old,site=test ${fields} ${atMs}000000`;
  await fetch(`${store.url}/write?db=lattice&rp=1h&u=${USERNAME}&p=${PASSWORD}`, { method: 'POST', body });
  await sendLines(store.url, 'lattice', linesOf([['old', atMs + 1, 3]], 'test'));
  await store.rollUp();
  await store.restart(() => filesOf(dataDir, 'autogen').map((path) => rmSync(path)));
  await store.post('damage/accept');
  await store.delete(['old'], { value: 5, fromMs: 0, toMs: Date.now() });
  await store.rollUp();
  expect((await store.select(`SELECT temperature_count FROM "1h".reading WHERE device = 'old'`)).rows).toEqual([
    [atMs, 60],
  ]);
});

it('corrects the hours that were rebuilt from a damaged file when an intact copy replaces it', async () => {
  const intact = filesOf(dataDir, 'autogen').map((path) => [path, readFileSync(path)] as const);
  spoil('autogen');
  for (const path of filesOf(dataDir, '1h')) rmSync(path);
  await store.post('check');
  await store.rollUp();
  await store.restart(() => intact.map((file) => writeFileSync(...file)));
  expect(await store.chart(DAY_MS)).toEqual(whole);
  await store.rollUp();
  await store.post('check');
  expect(await store.chart(DAY_MS, '1h')).toEqual(whole);
});

it('finds a loss that 0.5.0 accepted at the first check, and reads no history for the upgrade alone', async () => {
  const { snapshot } = RollupBacklog.prototype;
  vi.spyOn(Damage.prototype, 'notice').mockReturnValue('');
  vi.spyOn(RollupBacklog.prototype, 'snapshot').mockImplementation(function (this: RollupBacklog) {
    const { damaged: _, lost: __, knowsLosses: ___, ...released } = snapshot.call(this);
    return released;
  });
  spoil('autogen');
  await store.post('check');
  await store.post('damage/accept');
  const wrong = await count();
  await store.restart(() => vi.restoreAllMocks());
  expect(wrong).toBe(READINGS);
  const take = vi.spyOn(RollupBacklog.prototype, 'take');
  await store.rollUp();
  expect(take.mock.results[0]?.value.spans.filter(([fromMs]: number[]) => fromMs! < Date.now() - DAY_MS)).toEqual([]);
  await store.post('check');
  await store.rollUp();
  expect(await count()).toBe(await survivors());
  expect(await store.chart(DAY_MS, '1h')).toEqual({ ...whole, warns: true });
});

async function expire(...policies: string[]): Promise<void> {
  for (const policy of policies) await store.select(`ALTER RETENTION POLICY "${policy}" ON lattice DURATION 2d`);
  await store.rollUp();
  await store.post('compact');
}

it('rebuilds the hours of expired readings from their minutes', async () => {
  await expire('autogen');
  spoil('1h');
  expect(await store.post('check')).toMatchObject({ damaged: 0 });
  expect(await store.chart(DAY_MS, '1h')).toEqual(whole);
});

it.each([
  ['1m', ['autogen']],
  ['1h', ['autogen', '1m']],
] as const)('reports damaged %s rollups that are the only copy, and keeps their file', async (level, expired) => {
  await expire(...expired);
  const paths = spoil(level);
  await store.post('check');
  await store.rollUp();
  await store.restart();
  await store.post('check');
  expect(await store.problems()).toContainEqual(expect.stringContaining(`points of lattice.${level}`));
  expect(filesOf(dataDir, level).some((path) => paths.includes(path))).toBe(true);
  expect((await store.chart(DAY_MS, level)).warns).toBe(true);
  if (level === '1m') expect(await store.chart(DAY_MS, '1h')).toEqual(whole);
});

it('remembers the time of an accepted loss across a restart', async () => {
  const settled = async () =>
    (await (await fetch(`${store.url}/store/damage?db=lattice&u=${USERNAME}&p=${PASSWORD}`)).json()).settled;
  spoil('autogen');
  const left = (await store.select('SELECT temperature FROM reading')).rows.map(([atMs]) => atMs);
  expect(await settled()).toBeUndefined();
  await store.post('damage/accept');
  await store.restart();
  const { spans } = await settled();
  const isOutside = (atMs) => !spans.some(([fromMs, toMs]) => atMs >= fromMs && atMs < toMs);
  expect(left.length).toBeLessThan(READINGS);
  expect(left.filter(isOutside)).toHaveLength(readings.filter(([, atMs]) => isOutside(atMs)).length);
});

it("counts no deleted, overwritten or lost reading as a snapshot's [full]", async () => {
  const recent = Array.from({ length: 70_000 }, (_, n): Reading => ['new', Date.now() - 200_000 + 2 * n, 1]);
  for (const change of [
    () => sendLines(store.url, 'lattice', linesOf([...readings.slice(0, 3_000), ...recent], 'test')),
    () => store.delete(DEVICES, { value: 5, fromMs: 0, toMs: Date.now() }),
    () => store.restart(() => spoil('autogen')).then(() => store.post('check')),
  ]) {
    await change();
    expect(await store.post('snapshot')).toMatchObject({ readings: await survivors() });
  }
});
