import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { stringify } from 'yaml';
import { type ImportOptions, storeImport } from '../../../../cli/commands/store/import.ts';
import { storeRepair } from '../../../../cli/commands/store/repair.ts';
import { storeBackup, storeCheck, storeCompact, storeExport } from '../../../../cli/commands/store/store.ts';
import { saveEndpoints } from '../../../../core/local-mesh/index.ts';
import { systemClock } from '../../../../core/time/index.ts';
import { type StoreService, startStore } from '../../../../store/index.ts';
import { sample } from '../../../core/data-files/read.ts';
import { ask, PASSWORD, sendLines, storeConfig, tempFolder, USERNAME } from '../../../store/servers.ts';

let folder: ReturnType<typeof tempFolder>;
let data: string;
let printed: string[];
let service: StoreService | undefined;

beforeEach(async () => {
  folder = tempFolder();
  data = folder.path;
  printed = [];
  vi.spyOn(process.stdout, 'write').mockImplementation((chunk) => {
    printed.push(String(chunk));
    return true;
  });
  const config = await storeConfig(join(data, 'store'));
  mkdirSync(join(data, 'config'));
  writeFileSync(join(data, 'config/store.yaml'), stringify(config));
  await start(join(data, 'store'));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await service?.stop();
  folder.remove();
});

/** Starts a store on a folder, as that of the mesh. */
async function start(dataDir: string): Promise<string> {
  await service?.stop();
  service = await startStore(await storeConfig(dataDir), { clock: systemClock, log: pino({ level: 'silent' }) });
  const { url, db } = service.detail;
  await saveEndpoints(data, {
    ready: true,
    brokers: [],
    gateways: [],
    store: { url, db, pid: 0 },
    console: '',
    username: USERNAME,
    password: PASSWORD,
    site: 'home',
    dataDir: data,
  });
  return url;
}

const urlOf = (): string => (service as StoreService).detail.url;
const json = (): Record<string, unknown> => JSON.parse(printed.splice(0).join(''));
const contents = async (): Promise<string> =>
  (await ask(urlOf(), { q: 'SELECT * FROM /.*/', db: 'lattice', epoch: 'ns' })).text;

const LINES = 'm,t=a\\ b v=1.5,n=9007199254740993i,s="two\nlines, \\"quoted\\"",f=t 1\nm v=2 2\nn,x=ü v=-0.1 3';

test('the store is packed, checked and copied while it runs, and the copy is a store', async () => {
  expect((await sendLines(urlOf(), 'lattice', LINES)).status).toBe(204);
  const before = await contents();
  expect(await storeCompact({ data, json: true })).toBe(0);
  expect(json()).toMatchObject({ points: 3, files: 1, damaged: 0 });
  expect(await storeCheck({ data, json: false })).toBe(0);
  expect(printed.splice(0)).toEqual(['3 points in one file: nothing is damaged.\n']);
  const backup = join(data, 'backup');
  expect(await storeBackup({ data, json: true }, backup)).toBe(0);
  expect(json()).toMatchObject({ directory: backup, files: 1 });
  await expect(storeBackup({ data, json: true }, backup)).rejects.toMatchObject({ code: 'STORE_REFUSED' });
  await sendLines(urlOf(), 'lattice', 'late v=1 1');
  await start(backup);
  expect(await contents()).toBe(before);
  expect((await sendLines(urlOf(), 'lattice', 'm v=3 3')).status).toBe(204);
});

test('gets what another store has and it lacks, and the other way round', async () => {
  await sendLines(urlOf(), 'lattice', LINES);
  const before = await contents();
  const first = urlOf();
  const other = await startStore(await storeConfig(join(data, 'second')), {
    ...{ clock: systemClock, log: pino({ level: 'silent' }) },
  });
  try {
    const url = other.detail.url.replace('//', `//${USERNAME}:${encodeURIComponent(PASSWORD)}@`);
    expect(await storeRepair({ data, json: true, give: true }, url)).toBe(0);
    expect(json()).toMatchObject({ copied: 3, refused: 0 });
    expect((await ask(other.detail.url, { q: 'SELECT * FROM /.*/', db: 'lattice', epoch: 'ns' })).text).toBe(before);
    await ask(first, { q: 'DROP MEASUREMENT m', db: 'lattice' });
    expect(await storeRepair({ data, json: false, give: false }, url)).toBe(0);
    expect(printed.splice(0)).toEqual([expect.stringMatching(/^\d of \d windows differed, 2 points copied\.\n$/)]);
    expect(await contents()).toBe(before);
  } finally {
    await other.stop();
  }
});

test('an export is an import, also of a store that does not run', async () => {
  await sendLines(urlOf(), 'lattice', LINES);
  await ask(urlOf(), { q: 'CREATE RETENTION POLICY "two weeks" ON lattice DURATION 336h REPLICATION 1' });
  const before = await contents();
  await service?.stop();
  const file = join(data, 'readings.txt');
  expect(await storeExport({ data }, file)).toBe(0);
  expect(readFileSync(file, 'utf8')).toContain('# CONTEXT-DATABASE: lattice\n');
  await start(join(data, 'other'));
  expect(await storeImport({ data, json: true }, file)).toBe(0);
  expect(await contents()).toBe(before);
  expect((await ask(urlOf(), { q: 'SHOW RETENTION POLICIES ON lattice' })).text).toContain('["two weeks","336h0m0s"');
  expect(json()).toMatchObject({ refusals: [] });
  writeFileSync(file, 'm v="a text" 9\nm v=9 9\n');
  expect(await storeImport({ data, json: true }, file)).toBe(1);
  expect(json()).toMatchObject({ lines: 2, refusals: [expect.stringContaining('field type conflict')] });
});

const TEN = '2026-03-01T10:00:00Z';
const TWO_POINTS = [
  [TEN, 19.5],
  ['2026-03-01T10:01:00Z', 19.7],
];
const rowsOf = async (q: string): Promise<unknown> =>
  JSON.parse((await ask(urlOf(), { q, db: 'lattice' })).text).results[0].series?.[0].values;

// biome-ignore format: one case per line
test.each<[string, Partial<ImportOptions>, string, unknown[], RegExp]>([
  ['seconds.lp', {}, 'temperature FROM air', TWO_POINTS, /read in s; --precision/],
  ['seconds.lp', { precision: 's' }, 'temperature FROM air', TWO_POINTS, /^$/],
  ['seconds.lp', { precision: 'ns' }, 'temperature FROM air LIMIT 1', [['1970-01-01T00:00:01.7723592Z', 19.5]], /^$/],
  ['bom.lp', {}, '* FROM air', TWO_POINTS, /^$/],
  ['bom-export.lp', {}, '* FROM old..air', [[TEN, 19.5]], /^$/],
  ['cp1252.lp', {}, '* FROM air', [[TEN, 'Küche', 19.5]], /Windows-1252/],
  ['no-stamps.lp', {}, 'temperature FROM air', [[expect.any(String), 19.9]], /lines 1, 2, 3: .*share the instant/],
  ['overwrite-1.lp overwrite-2.lp', {}, '* FROM air', [[TEN, 2]], /^$/],
  ['device-column.csv', {}, '* FROM reading LIMIT 1', [[TEN, '7', 'home', 19.5]], /^$/],
  ['ha-two.csv', {}, '* FROM reading LIMIT 1', [[TEN, 'ha-two', 44, 19.5, 'home']], /^$/],
  ['semicolons.csv', { deviceColumn: 'room', timeZone: 'Europe/Berlin' }, "humidity FROM reading WHERE device = 'Kitchen'", [['2026-03-01T09:00:00Z', 43]], /^$/],
])('imports %s with %j', async (files, options, selection, rows, warning) => {
  for (const name of files.split(' ')) {
    expect(await storeImport({ data, json: true, ...options }, sample(name))).toBe(0);
    expect(String(json()['warnings'])).toMatch(warning);
  }
  expect(await rowsOf(`SELECT ${selection}`)).toEqual(rows);
});

test('a CSV import keeps rows with one timestamp, can be repeated, and fails on a skipped row', async () => {
  const file = join(data, 'log.txt');
  writeFileSync(file, `time,v\n${TEN},1\n${TEN},2\nTotal,3\n`);
  for (let run = 0; run < 2; run++) {
    expect(await storeImport({ data, json: true }, file)).toBe(1);
    expect(json()).toMatchObject({ format: 'csv', lines: 2, skipped: 1, devices: ['log'] });
  }
  expect(await rowsOf('SELECT v FROM reading')).toEqual([
    [TEN, 1],
    ['2026-03-01T10:00:00.000000001Z', 2],
  ]);
});

test('a dry run prints an export with its timestamps and line breaks unchanged, and stores nothing', async () => {
  const file = join(data, 'export.txt');
  const point = 'm s="a \r\n b\rc" 1772359200\n';
  writeFileSync(file, `# DML\n${point}`);
  expect(await storeImport({ data, json: false, dryRun: true }, file)).toBe(0);
  expect(printed).toEqual([point]);
  expect(await rowsOf('SELECT * FROM m')).toBeUndefined();
});
