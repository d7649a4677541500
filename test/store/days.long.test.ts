import { cpSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { seededRandom } from '../../core/base/random/index.ts';
import { systemClock as clock, VirtualClock } from '../../core/base/time/index.ts';
import {
  agreedDays,
  createReader,
  HttpClient,
  readDays,
  storeTargetSchema,
} from '../../core/clients/store-client/index.ts';
import { EmbeddedStoreClient, repair, repairPairs } from '../../gateway/outputs/index.ts';
import { DaySummaries } from '../../store/engine/days/index.ts';
import type { Engine } from '../../store/engine/index.ts';
import { Points } from '../../store/engine/points.ts';
import { firstOf } from '../support/tier.ts';
import { contentsOf, LIMITS, openHere } from './engine/engine-support.ts';
import { startGroup } from './group/stores.ts';
import { ask, PASSWORD, sendLines, startEmbedded, tempFolder, USERNAME } from './servers.ts';

const DAY_S = 86_400;
const FIRST_S = 19_000 * DAY_S;
const lineOf = (device: number, atS: number, fields = 'v=1,seq=1i,tq="sync"'): string =>
  `reading,device=d${device},site=s${device % 2} ${fields} ${FIRST_S + atS}000000000`;

afterEach(() => vi.restoreAllMocks());

/** The rows that the stores read during some work. */
async function rowsRead(work: () => Promise<unknown>): Promise<number> {
  let rows = 0;
  const { runs } = Points.prototype;
  const spy = vi.spyOn(Points.prototype, 'runs').mockImplementation(function* (this: Points, ...range) {
    for (const run of runs.apply(this, range)) {
      rows += run.to - run.from;
      yield run;
    }
  });
  await work().finally(() => spy.mockRestore());
  return rows;
}

async function open(copyOf?: string) {
  const { path, remove } = tempFolder();
  if (copyOf)
    cpSync(copyOf, path, {
      recursive: true,
      preserveTimestamps: true,
      filter: (name) => !/lock/i.test(name.slice(copyOf.length)),
    });
  const engine = await openHere(path, { clock: new VirtualClock(), limits: { ...LIMITS, cacheBytesMax: 0 } });
  onTestFinished(() => engine.close().then(remove));
  await engine.createDatabase('db');
  return { engine, path };
}

const write = (engine: Engine, lines: string[]) =>
  engine.write({ database: 'db', body: Buffer.from(lines.join('\n')), stampUnitNs: 1n });

async function summariesOf({ days }: Engine) {
  const request = { database: 'db', measurement: 'reading', isHashed: true, nowMs: 2e12, placement: '' };
  const { summaries } = await days.read({ ...request, ownersOf: () => [] });
  return summaries.sort((a, b) => a.day - b.day || a.site.localeCompare(b.site));
}

const pointsIn = async (engine: Engine) => (await summariesOf(engine)).reduce((sum, { points }) => sum + points, 0);

it.each(firstOf([1, 2, 3]))('summaries equal those of a new store with the same points, seed %i', async (seed) => {
  const random = seededRandom(seed);
  const { engine } = await open();
  const { engine: fresh } = await open();
  const time = (): number => random.below(12) * 9 * DAY_S - random.below(2);
  const fields = (): string => [`v=${random.below(9)}`, `tq="t${random.below(3)}"`, 'seq=1,tq="t"'][random.below(3)]!;
  for (let step = 0; step < 60; step++) {
    const [choice, series] = [random.below(8), [{ key: lineOf(random.below(5), 0).split(' ')[0]! }]];
    const [fromNs, toNs] = [time(), time()].map((atS) => BigInt(FIRST_S + atS) * 10n ** 9n);
    if (choice === 0) await engine.compact();
    else if (choice === 1) await engine.dropSeries('db', 'reading', series);
    else if (choice < 4) await engine.deleteRange('db', 'reading', series, fromNs!, toNs!);
    else
      await write(
        engine,
        Array.from({ length: 6 }, () => lineOf(random.below(5), time(), fields())),
      );
    const lines = [...contentsOf(engine)].flatMap(([key, points]) =>
      [...points].map(
        ([ns, values]) =>
          `${key} ${Object.entries(values).map(([name, value]) => `${name}=${JSON.stringify(value)}`)} ${ns}`,
      ),
    );
    await fresh.dropMeasurement('db', 'reading');
    await write(fresh, lines.reverse());
    expect(await summariesOf(engine)).toEqual(await summariesOf(fresh));
    expect(await pointsIn(engine)).toBe(lines.filter((line) => line.includes('tq=')).length);
  }
});

it('reads only changed days, also after a kill, and finds a damaged or missing file', async () => {
  const first = await open();
  for (let day = 0; day < 30; day++)
    await write(
      first.engine,
      Array.from({ length: 8_000 }, (_, at) => lineOf(at % 2, day * DAY_S + at)),
    );
  await first.engine.compact();
  expect(await rowsRead(() => pointsIn(first.engine))).toBe(240_000);
  expect(await rowsRead(() => pointsIn(first.engine))).toBe(0);
  await write(first.engine, [lineOf(7, 3 * DAY_S)]);

  const { engine, path } = await open(first.path);
  expect(await rowsRead(() => pointsIn(engine))).toBe(8_001);
  expect(await pointsIn(engine)).toBe(240_001);

  const file = join(path, 'chunks', readdirSync(join(path, 'chunks'))[0]!);
  writeFileSync(file, readFileSync(file).fill(7, 60, 90));
  utimesSync(file, 1, 1);
  const left = await pointsIn(engine);
  expect(left).toBeLessThan(240_001);
  expect(engine.damage.losses()).toHaveLength(1);
  await pointsIn(engine);
  await engine.close();
  rmSync(file);
  expect(await pointsIn((await open(path)).engine)).toBeLessThan(left);

  writeFileSync(join(first.path, 'indexes', 'days-1'), 'damaged');
  expect(await pointsIn((await open(first.path)).engine)).toBe(240_001);
});

it('counts readings while retention waits for the first rollups', async () => {
  const { urls, stop } = await startGroup(1);
  const [url = ''] = urls;
  const reader = createReader(storeTargetSchema.parse({ url, username: USERNAME, password: PASSWORD }), { clock });
  onTestFinished(() => Promise.resolve(reader.close()).then(stop));
  await sendLines(url, 'lattice', lineOf(0, 0));
  for (const level of ['1m', '1h'])
    await ask(url, { q: `CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1` });
  await ask(url, { q: 'ALTER RETENTION POLICY autogen ON lattice DURATION 90d' });
  expect(await reader.countReadings()).toEqual({ points: 1, numbered: 1 });
});

it("a lone store adds up each site's days on request", async () => {
  const { url, stop } = await startEmbedded();
  const http = new HttpClient(storeTargetSchema.parse({ url, username: USERNAME, password: PASSWORD }), { clock });
  onTestFinished(() => Promise.resolve(http.close()).then(stop));
  await sendLines(url, 'lattice', Array.from({ length: 51 }, (_, at) => lineOf(at % 2, at * DAY_S)).join('\n'));
  const { summaries } = agreedDays([await readDays(http, { db: 'lattice', sum: 'true' })]);
  expect(summaries).toMatchObject([
    { site: 's0', rows: 26, points: 26, numbered: 26 },
    { site: 's1', rows: 25, points: 25, numbered: 25 },
  ]);
});

it('a group counts and repairs without reading the days on which its replicas agree', async () => {
  const { urls, servers, stop } = await startGroup(3);
  const [url = ''] = urls;
  const group = { members: urls.map((each, at) => ({ name: `s${at + 1}`, url: each })) };
  const config = storeTargetSchema.parse({ url, group, username: USERNAME, password: PASSWORD });
  const [{ pairs, sides }, reader] = [repairPairs(config, [], { clock }), createReader(config, { clock })];
  onTestFinished(() => Promise.all([reader, ...sides].map((each) => each.close())).then(stop));
  const repairAll = async (): Promise<number> => {
    let copied = 0;
    for (const { from, to, ...filter } of pairs)
      copied += (await repair(from, to, { ...filter, clock, signal: new AbortController().signal, span: [0, 9e12] }))
        .copied;
    return copied;
  };
  const lines = Array.from({ length: 5_000 }, (_, at) => lineOf(at % 10, Math.floor(at / 10) * DAY_S));
  await sendLines(url, 'lattice', lines.join('\n'));
  await repairAll();
  expect(await reader.countReadings()).toEqual({ points: 5_000, numbered: 5_000 });
  expect(await reader.countReadings((site) => site === 's1')).toMatchObject({ points: 2_500 });
  expect(await rowsRead(() => Promise.all([reader.countReadings(), repairAll()]))).toBe(0);

  await sendLines(url, 'lattice', lineOf(0, 200 * DAY_S, 'v=2'), {}, { own: 'true' });
  expect(await rowsRead(repairAll)).toBeLessThan(500);
  const valueAt = (at: string) => ask(at, { db: 'lattice', own: 'true', q: 'SELECT max(v) FROM reading' });
  expect((await Promise.all(urls.map(valueAt))).filter(({ text }) => text.includes(',2]')).length).not.toBe(1);

  const lose = (at: string, day: number) =>
    ask(at, { db: 'lattice', own: 'true', q: `DELETE FROM reading WHERE time = ${FIRST_S + day * DAY_S}s` });
  await lose(url, 100);
  const [scanned] = (await reader.query?.('SELECT count(tq) FROM reading')) ?? [];
  expect((await reader.countReadings()).points).toBe(scanned?.values[0]?.[1]);
  expect(await repairAll()).toBeGreaterThan(0);
  for (const each of urls) await lose(each, 300);
  // Compact first. A deletion starts a flush, and summarizing the new file later would add to the rows counted below.
  const request = { method: 'POST', headers: { authorization: basicAuthHeader(USERNAME, PASSWORD) } };
  for (const each of urls) expect((await fetch(`${each}/store/compact`, request)).ok).toBe(true);
  await servers[2]?.stop();
  expect(await reader.countReadings()).toMatchObject({ points: 4_990 });
  expect(await rowsRead(() => reader.countReadings())).toBeLessThan(50);
  expect(await reader.countReadings()).toMatchObject({ points: 4_990 });
});

it('a count does not take the summaries of some members for those of the group', async () => {
  const { urls, stop } = await startGroup(3);
  const [url = ''] = urls;
  const members = urls.map((each, at) => ({ name: `s${at + 1}`, url: each }));
  onTestFinished(stop);
  const count = async (group?: object): Promise<number> => {
    const config = storeTargetSchema.parse({ url, group, username: USERNAME, password: PASSWORD });
    const reader = createReader(config, { clock });
    return (await reader.countReadings().finally(() => reader.close())).points;
  };
  await sendLines(url, 'lattice', Array.from({ length: 30 }, (_, at) => lineOf(at, 0)).join('\n'));
  expect(await count()).toBe(30);
  // Make one member's request for day summaries fail, as if it were still reading its history. The others return no summaries, as if they
  // had just joined. The count must not rely on those empty results.
  vi.spyOn(DaySummaries.prototype, 'read')
    .mockRejectedValueOnce(new Error('slow'))
    .mockResolvedValue({ fromMs: null, toMs: 2e12, summaries: [] });
  expect(await count({ members })).toBe(30);
});

const startKeeping = async (duration: string) => {
  const { url, stop } = await startEmbedded();
  const config = storeTargetSchema.parse({ url, username: USERNAME, password: PASSWORD });
  const side = new EmbeddedStoreClient(config, { clock });
  onTestFinished(() => side.close().then(stop));
  await side.query(`ALTER RETENTION POLICY autogen ON lattice DURATION ${duration}`);
  for (const level of ['1m', '1h'])
    await side.query(`CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1`);
  return { url, side };
};

it('repair copies the computed minutes of readings that the target does not keep', async () => {
  const [from, to, { signal }] = [await startKeeping('INF'), await startKeeping('7d'), new AbortController()];
  await sendLines(from.url, 'lattice', [0, 2, 4].map((day) => lineOf(0, day * DAY_S)).join('\n'));
  await from.side.rollUp(
    () => ({ database: 'lattice', nowMs: Date.now(), isTimeDoubtful: false, isExpiringOnly: false }),
    signal,
  );
  await repair(from.side, to.side, { clock, signal, span: [0, 9e12] });
  const [minutes] = await to.side.query('SELECT v_sum FROM "1m".reading');
  expect(minutes?.values).toHaveLength(3);
});

it('repair compares only once the minutes that one store computes and the other has stored', async () => {
  const [first, joined, { signal }] = [await startKeeping('INF'), await startKeeping('INF'), new AbortController()];
  for (const day of [0, 2, 4]) {
    await sendLines(first.url, 'lattice', lineOf(0, day * DAY_S));
    await first.side.rollUp(
      () => ({ database: 'lattice', nowMs: Date.now(), isTimeDoubtful: false, isExpiringOnly: false }),
      signal,
    );
  }
  // Simulate a timeout of the request for per-day hashes. Repair then also copies the minute rollups that `first` computes on demand, so
  // `joined` ends up storing them.
  vi.spyOn(joined.side, 'days').mockResolvedValue(undefined);
  await repair(first.side, joined.side, { clock, signal, span: [0, 9e12] });
  vi.mocked(joined.side.days).mockRestore();
  const equalMinutes = new Map();
  const again = () => repair(joined.side, first.side, { clock, signal, span: [0, 9e12], equalMinutes });
  expect((await again()).compared).toBeGreaterThan(0);
  expect(await again()).toMatchObject({ compared: 0 });

  const timeNs = BigInt(
    lineOf(0, 2 * DAY_S + 7_200)
      .split(' ')
      .at(-1) as string,
  );
  const minute = { measurement: 'reading', tags: { device: 'imported' }, fields: { v_sum: 1 }, timeNs };
  await joined.side.writeTo([minute], { signal, policy: '1m' });
  expect(await again()).toMatchObject({ copied: 1 });
});
