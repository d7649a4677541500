import { cpSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { DAY_MS } from '../../core/time/index.ts';
import { Damage } from '../../store/engine/damage/index.ts';
import { RollupBacklog } from '../../store/engine/rollup-backlog.ts';
import { eventually } from '../support/eventually.ts';
import { chartOf, FailingStore } from './failing-store.ts';
import { DEVICES, filesOf, linesOf, READINGS, type Reading, writeSealedMonths, zeroSector } from './sealed-months.ts';
import { sendLines, tempFolder } from './servers.ts';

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
/** Zeroes a sector in several places, since one alone may hit only an index, which has a copy. */
const spoil = (policy: string) => [0.2, 0.45, 0.7].map((share) => zeroSector(dataDir, policy, share));

it.each([
  ['a zeroed first sector', () => zeroSector(dataDir, '1h', 0)],
  ['zeroed sectors', () => spoil('1h')],
  ['a truncated file', () => truncateSync(filesOf(dataDir, '1h')[0]!, 700)],
  [
    'missing files',
    () => store.restart(() => ['1m', '1h'].flatMap((level) => filesOf(dataDir, level)).map((path) => rmSync(path))),
  ],
])('charts every day despite %s of rollups, and rebuilds them without reporting a loss', async (_, damage) => {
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

it.each([0, 0.5, 0.9])('previews as many values as it deletes, with hours damaged at %d', async (share) => {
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
  }
  // The hours are the only record of the lost readings.
  expect((await store.select('SELECT count(temperature_count) FROM "1h".reading')).rows[0]?.[1]).toBe(READINGS / 4);
  await sendLines(store.url, 'lattice', linesOf(readings, 'test'));
  await store.rollUp();
  expect(await store.chart(DAY_MS)).toEqual(whole);
});

it('drops from the hours the values that were deleted while they were lost, once the rest is written back', async () => {
  spoil('autogen');
  await store.delete(DEVICES, { value: 5, fromMs: 0, toMs: Date.now() });
  const left = readings.filter(([, , value]) => value !== 5);
  await sendLines(store.url, 'lattice', linesOf(left, 'test'));
  await store.rollUp();
  expect((await store.chart(DAY_MS, '1h')).rows).toEqual(chartOf(left, DAY_MS));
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

it('stops trusting the hours of a loss that was accepted without a record, as 0.5.0 did', async () => {
  const { snapshot } = RollupBacklog.prototype;
  vi.spyOn(Damage.prototype, 'notice').mockReturnValue('');
  vi.spyOn(RollupBacklog.prototype, 'snapshot').mockImplementation(function (this: RollupBacklog) {
    return { ...snapshot.call(this), damaged: undefined };
  });
  spoil('autogen');
  await store.post('check');
  await store.post('damage/accept');
  const wrong = await count();
  await store.restart(() => vi.restoreAllMocks());
  expect(wrong).toBe(READINGS);
  await store.rollUp();
  expect(await count()).toBe(await survivors());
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
