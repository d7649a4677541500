import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { stringify } from 'yaml';
import { storeImport } from '../../../../cli/commands/store/import.ts';
import { storeRepair } from '../../../../cli/commands/store/repair.ts';
import { storeBackup, storeCheck, storeCompact, storeExport } from '../../../../cli/commands/store/store.ts';
import { saveEndpoints } from '../../../../core/local-mesh/index.ts';
import { systemClock } from '../../../../core/time/index.ts';
import { type StoreService, startStore } from '../../../../store/index.ts';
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
