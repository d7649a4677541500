import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { stringify } from 'yaml';
import { type ImportOptions, storeImport } from '../../../../cli/commands/store/import.ts';
import { storeBackup, storeCheck, storeCompact, storeExport } from '../../../../cli/commands/store/store.ts';
import { storeRepair } from '../../../../cli/offline/store/repair.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import type { Series } from '../../../../core/clients/store-client/index.ts';
import { saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { importedDevices } from '../../../../gateway/features/devices/imported-query.ts';
import { type StoreService, startStore } from '../../../../store/index.ts';
import { sample } from '../../../core/inputs/data-files/read.ts';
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

/** Starts a store on a folder and registers it as the mesh's. */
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

test('the store is compacted, checked and copied online, and the copy is a valid store', async () => {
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

test('syncs missing points with another store in both directions', async () => {
  await sendLines(urlOf(), 'lattice', LINES);
  const before = await contents();
  const first = urlOf();
  const other = await startStore(await storeConfig(join(data, 'second')), {
    clock: systemClock,
    log: pino({ level: 'silent' }),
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

test('an export can be imported, also from a stopped store', async () => {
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
  ['cp1252.lp', { encoding: 'windows-1252' }, '* FROM air', [[TEN, 'Küche', 19.5]], /^$/],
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
  expect(printed).toEqual([point, point.replace('m s=', 'reading,device=m,site=home s_text=')]);
  expect(await rowsOf('SELECT * FROM m')).toBeUndefined();
});

const INFLUX_EXPORT = `# INFLUXDB EXPORT: 1677-09-21T00:12:43Z - 2262-04-11T23:47:16Z
# DDL
CREATE DATABASE old WITH NAME autogen
# DML
# CONTEXT-DATABASE:old
# CONTEXT-RETENTION-POLICY:autogen
# writing tsm data
`;

/** Imports lines of one instant, and returns the readings as `device field=value`. */
async function mapped(lines: string[], options: Partial<ImportOptions> = {}, head = ''): Promise<string[]> {
  const file = join(data, 'influx.lp');
  writeFileSync(file, head + lines.map((line) => `${line} 1772359200000000000\n`).join(''));
  expect(await storeImport({ data, json: true, ...options }, file)).toBe(0);
  const { text } = await ask(urlOf(), { q: 'SELECT * FROM reading GROUP BY *', db: 'lattice' });
  const series: Series[] = JSON.parse(text).results[0].series ?? [];
  return series.flatMap(({ tags, columns, values: [row = []] }) => {
    expect([row[0], tags?.['site']]).toEqual([TEN, 'home']);
    return row.flatMap((value, at) =>
      at === 0 || value === null ? [] : `${tags?.['device']} ${columns[at]}=${value}`,
    );
  });
}

// biome-ignore format: one case per line
test.each<[string[], Partial<ImportOptions>, string[]]>([
  [['temperature,sensor=x value=1', 'co2,sensor=y value=2i', 'door,sensor=x value=t'], {}, ['x door=1', 'x temperature=1', 'y co2=2']],
  [['°F,domain=sensor,entity_id=porch_temperature value=68,friendly_name_str="Porch 2",friendly_name=2'], {}, ['porch temperature=20']],
  [['mqtt_consumer,host=a,topic=zigbee2mqtt/hall co2=1', 'mqtt_consumer,host=b,topic=zigbee2mqtt/hall co2=2'], {}, ['hall host_a.co2=1', 'hall host_b.co2=2']],
  [['m,host=a,topic=hall co2=1', 'm,host=b,topic=hall rain=2', 'm,host=b,topic=hall co2=1'], { drop: ['host'] }, ['hall co2=1', 'hall rain=2']],
  [['in,device=a humidity=1', 'out,device=a humidity=2', 'in,device=a Humidity=3'], {}, ['a in.Humidity.humidity=3', 'a in.humidity.humidity=1', 'a out.humidity.humidity=2']],
  [['m,a=x.y v=1', 'm,a=x,b=y v=2'], {}, ['x.y a_x.b_y.v=2', 'x.y a_x.y.v=1']],
  [['air,room=hall,sensor=dht t=68,up=5'], { deviceColumn: 'room', rename: ['t=temperature', 'hall=z.hall'], unit: ['t=F'], drop: ['up'] }, ['z.hall temperature=20']],
  [['battery,sensor=x,unit=V value=3.1', 'm,sensor=x tq=1,__proto__x=2,mode="a b"'], {}, ['x __proto__x=2', 'x battery_V=3.1', 'x mode_text=a b', 'x tq_value=1']],
  [['air,sensor=x Temperature_Fahrenheit=68'], {}, ['x temperature=20']],
  [['reading,site=home,device=x temperature=1'], {}, ['x temperature=1']],
])('maps %j with %j', async (lines, options, readings) => {
  expect(await mapped(lines, options)).toEqual(readings);
});

test('an InfluxDB export goes to its own database, and as devices to that of the site', async () => {
  expect(await mapped(['temperature,sensor=x value=1'], {}, INFLUX_EXPORT)).toEqual(['x temperature=1']);
  const mapping = [{ from: 'temperature,sensor=x value', device: 'x', to: 'temperature' }];
  expect(json()).toMatchObject({ lines: 1, devices: ['x'], mapping, warnings: [] });
  expect(await rowsOf('SELECT * FROM old..temperature')).toEqual([[TEN, 'x', 1]]);
});

test('--db stores only the original and names the option that maps it; --layout devices only the readings', async () => {
  expect(await mapped(['air,room=a v=1'], { db: 'lattice' })).toEqual([]);
  expect(json()['warnings']).toEqual([expect.stringContaining('--layout both')]);
  expect(await mapped(['soil,room=a v=2'], { layout: 'devices' })).toEqual(['a v=2']);
  expect(await rowsOf('SHOW MEASUREMENTS')).toEqual([['air'], ['reading']]);
});

test('an option that names nothing is refused before anything is written', async () => {
  for (const options of [{ deviceColumn: 'rom' }, { drop: ['rom'] }, { rename: ['rom=x'] }])
    await expect(mapped(['air,room=a v=1'], options)).rejects.toThrow('"rom"');
  await expect(mapped(['air,room=a co2=1'], { unit: ['co2=F'] })).rejects.toThrow('cannot be converted');
  expect(await rowsOf('SHOW MEASUREMENTS')).toBeUndefined();
});

test('imported devices are found among evicted ones of the same family', async () => {
  await ask(urlOf(), { q: 'CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1' });
  const file = join(data, 'export.txt');
  const times = (length: number, line: (at: number) => string) => Array.from({ length }, (_, at) => line(at));
  const rollup = (id: number, hour = 1) => `reading,device=car.${id},site=road v_last=7 ${hour * 3_600e9}`;
  const lines = [
    ...times(100, (id) => `reading,device=car.${id},site=road v=1${id === 37 ? '' : ',tq="none"'} 1000000`),
    '# CONTEXT-RETENTION-POLICY: 1h',
    ...times(200, (id) => rollup(id)),
    ...times(6, (hour) => rollup(142, hour + 1)),
  ];
  writeFileSync(file, lines.join('\n'));
  expect(await storeImport({ data, json: true, precision: 'ns' }, file)).toBe(0);
  const query = async (q: string): Promise<Series[]> =>
    JSON.parse((await ask(urlOf(), { q, db: 'lattice', epoch: 'ms' })).text).results[0].series ?? [];
  const found = await importedDevices(query, 'road', () => true);
  expect(found.map(({ device }) => device).sort()).toEqual(['car.142', 'car.37']);
});

test('imported devices are those that no gateway wrote, also when only their rollups are left', async () => {
  await ask(urlOf(), { q: 'CREATE RETENTION POLICY "1h" ON lattice DURATION INF REPLICATION 1' });
  const file = join(data, 'export.txt');
  const lines = [
    'reading,device=live,site=home v=1,tq="sync" 1000000',
    'reading,device=new,site=home v=1,w=3 1000000',
    'reading,device=new,site=home v=2 2000000',
    'reading,device=far,site=other v=2 2000000',
    '# CONTEXT-RETENTION-POLICY: 1h',
    'reading,device=old,site=home v_last=7,v_count=1i 3600000000000',
  ];
  writeFileSync(file, lines.join('\n'));
  expect(await storeImport({ data, json: true, precision: 'ns' }, file)).toBe(0);
  const query = async (q: string): Promise<Series[]> =>
    JSON.parse((await ask(urlOf(), { q, db: 'lattice', epoch: 'ms' })).text).results[0].series ?? [];
  expect(await importedDevices(query, 'home', () => true)).toEqual([
    { device: 'old', importedUntilMs: 3_600_000, values: { v: 7 } },
    { device: 'new', importedUntilMs: 2, values: { v: 2, w: 3 } },
  ]);
});
