import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'csv-parse/sync';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { systemClock as clock } from '../../core/base/time/index.ts';
import { MetricsQlReader, storeTargetSchema } from '../../core/clients/store-client/index.ts';
import { InfluxQlReader } from '../../core/clients/store-client/influxql-reader.ts';
import * as history from '../../core/history/index.ts';
import { collect } from '../core/history/collect.ts';
import { dayWithBurst, steady } from '../core/history/means/memory-series.ts';
import * as servers from '../store/servers.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { Laptop } from '../support/laptop.ts';
import { ENTRY, run } from '../support/mesh.ts';
import { condaCommand, describeWithPeers, hasCondaPeer } from '../support/peers.ts';

const MINUTE_MS = 60_000;
/** Four days in Berlin; the third has 25 hours. */
const START_MS = Date.parse('2025-10-24T00:00+02:00');
const MINUTES = 97 * 60;
const FORMULA = '=1+1, "x"';

const line = (device: string, fields: string, timeMs: number, ns = 0): string =>
  `reading,device=${device},site=home ${fields} ${BigInt(timeMs) * 1_000_000n + BigInt(ns)}`;
/** 0.6 kWh an hour. The meter reports 0 from the first day's evening to the third day's morning. */
const energyAt = (minute: number): number => (minute > 1_200 && minute < 3_300 ? 0 : (8_121_200 + minute) / 100);
const temperatureAt = (minute: number): number => (minute % 60) - 30;
const fieldsAt = (minute: number): string => `energy=${energyAt(minute)},temperature=${temperatureAt(minute)}`;
const readings = (from = 0): string[] =>
  Array.from({ length: MINUTES + 1 - from }, (_, at) =>
    line('meter', fieldsAt(from + at), START_MS + (from + at) * MINUTE_MS),
  );

function rollups(widthMinutes: number, from: number): string[] {
  return Array.from({ length: (MINUTES - from) / widthMinutes }, (_, at) => {
    const first = from + at * widthMinutes;
    const fields = Object.entries({ energy: energyAt, temperature: temperatureAt }).map(([name, valueAt]) => {
      const values = Array.from({ length: widthMinutes }, (_, minute) => valueAt(first + minute));
      const [min, max, sum] = [Math.min(...values), Math.max(...values), values.reduce((a, b) => a + b)];
      return `${name}_min=${min},${name}_max=${max},${name}_sum=${sum},${name}_last=${values.at(-1)},${name}_count=${widthMinutes}i`;
    });
    return line('meter', fields.join(), START_MS + first * MINUTE_MS);
  });
}

async function exported(source: history.Source, request: history.ExportRequest) {
  const site = { source, timeZone: 'Europe/Berlin', nowMs: clock.wallMs(), describe: () => ({}) };
  const events = await collect(history.exportEvents(request, site));
  const rows = events.flatMap((event) => (event.type === 'rows' ? event.rows : []));
  return { rows, warnings: events.flatMap((event) => (event.type === 'end' ? event.warnings : [])) };
}

async function expectAggregates(source: history.Source): Promise<void> {
  const range = { from: '2025-10-24', to: '2025-10-28', every: '1d' };
  const energy = await exported(source, { ...range, metric: ['energy'] });
  expect(energy.rows.map((row) => Number(Number(row[7]).toFixed(1)))).toEqual([14.4, 14.4, 15, 14.4]);
  const within = await exported(source, { ...range, from: '2025-10-25', to: '2025-10-26', onlyCounters: true });
  expect(within.rows.map((row) => [Number(Number(row[7]).toFixed(1)), row[8], row[9]])).toEqual([
    [14.4, 'kWh', 'outage estimated'],
  ]);
  const temperature = await exported(source, { ...range, metric: ['temp*'] });
  expect(temperature.rows.map((row) => row.slice(3, 7))).toEqual([24, 24, 25, 24].map((h) => [-30, -0.5, 29, h * 60]));
}

function influxQlTests(start: () => Promise<servers.TestServer>): void {
  it('aggregates hour rollups, minute rollups and readings as one history', async ({ onTestFinished }) => {
    const server = await start();
    const target = storeTargetSchema.parse({ url: server.url, username: servers.USERNAME, password: servers.PASSWORD });
    const reader = new InfluxQlReader(target, { clock });
    onTestFinished(() => server.stop());
    onTestFinished(() => reader.close());
    const policies = ['1m', '1h'].map((rp) => `CREATE RETENTION POLICY "${rp}" ON lattice DURATION INF REPLICATION 1`);
    await servers.ask(server.url, { q: ['CREATE DATABASE lattice', ...policies].join(';') });
    const write = async (lines: string[], rp = '') =>
      expect(await servers.sendLines(server.url, 'lattice', lines.join('\n'), {}, { rp })).toMatchObject({
        status: 204,
      });
    const source = history.influxQlSource((text) => reader.query(text), 'home', true);
    await write(rollups(60, 0), '1h');
    await expectAggregates(source);
    await write(rollups(1, 2_017), '1m');
    await write(readings(4_033));
    await expectAggregates(source);
    const raw = await exported(source, {});
    expect([raw.rows.length, ...raw.warnings]).toEqual([2 * (MINUTES + 1 - 4_033), expect.stringContaining('expired')]);
    expect((await exported(source, { from: '2025-10-27' })).warnings).toEqual([]);

    await write(
      Array.from({ length: 6_000 }, (_, ns) => line('burst', `n=${ns}`, START_MS + Math.floor(ns / 5_500), ns)),
    );
    const wide = Array.from({ length: 500 }, (_, n) => `${'long name '.repeat(5).replaceAll(' ', '\\ ')}${n}=${n}`);
    await write([line('wide', wide.join(), START_MS)]);
    expect((await exported(source, { device: ['wide'] })).rows).toHaveLength(500);
    const burst = await exported(source, { device: ['burst'] });
    expect(burst.rows.map((row) => row[3])).toEqual(Array.from({ length: 6_000 }, (_, n) => n));

    const devices = [...(await source.devices()), 'unknown'];
    const each = await Promise.all(devices.map(async (device) => [device, await source.fields(device)] as const));
    expect(new Map(each).get('burst')).toEqual(new Map([['n', true]]));
    expect(await source.fieldsOfEach?.(devices)).toEqual(new Map(each));
  });
}

describe('an export from the embedded store', () => influxQlTests(servers.startEmbedded));
describeWithPeers('an export from InfluxDB', ['influxd'], () => influxQlTests(servers.startInfluxd));

describeWithPeers('an export from VictoriaMetrics', ['victoria-metrics'], () => {
  it('has each reading once, and the same aggregates', async ({ onTestFinished }) => {
    const server = await servers.startVictoriaMetrics('-retentionPeriod=100y');
    const reader = new MetricsQlReader(storeTargetSchema.parse({ driver: 'victoriametrics', url: server.url }), {
      clock,
    });
    onTestFinished(() => server.stop());
    onTestFinished(() => reader.close());
    await servers.sendLines(server.url, 'lattice', [...readings(), ...readings(MINUTES - 5)].join('\n'));
    const source = history.metricsQlSource(reader, 'home');
    await eventually(async () => {
      await fetch(`${server.url}/internal/force_flush`);
      expect((await exported(source, {})).rows).toHaveLength(2 * (MINUTES + 1));
    });
    await expectAggregates(source);
  });
});

describe('lattice data, logged in as a reader', () => {
  const laptop = new Laptop({ inProcess: true });
  let node: TestNode;

  beforeAll(async () => {
    node = await TestNode.prepare();
    node.configure({ gateway: { timeZone: 'Europe/Berlin' } });
    await node.up();
    const { store, username, password, gateways, reader } = node.endpoints;
    const door = [0, 1].map((ns) =>
      line(
        'door',
        `open=${ns},note_text=${JSON.stringify(FORMULA)},level=-1.5,level~raw=-1,tq="sync"`,
        START_MS + 250,
        ns,
      ),
    );
    const authorization = basicAuthHeader(username, password);
    const response = await servers.sendLines(store.url, store.db, [...readings(), ...door].join('\n'), {
      authorization,
    });
    expect(response.status).toBe(204);
    const login = `login ${gateways[0]?.http} --username ${reader?.username} --password-stdin`;
    expect(await laptop.run(login, { input: reader?.password ?? '' })).toMatchObject({ code: 0 });
  });
  afterAll(() => Promise.all([node?.destroy(), laptop.destroy()]));

  it('shows kWh per day', async () => {
    expect(await laptop.output('data consumption --from 2025-10')).toBe(`meter energy (kWh), Europe/Berlin
FROM        CONSUMPTION
2025-10-24         14.4  outage estimated
2025-10-25         14.4  outage estimated
2025-10-26           15  outage estimated
2025-10-27         14.4
Total              58.2
`);
  });

  it('writes a CSV file for a spreadsheet, which `store import` reads back', async () => {
    await laptop.output('data export --device door --output door.csv');
    const text = readFileSync(join(laptop.folder, 'door.csv'), 'utf8');
    const rows = parse<Record<string, string>>(text, { bom: true, columns: true });
    const values = ['level -1.5', 'level~raw -1', `note '${FORMULA}`];
    expect(rows.map((row) => `${row['metric']} ${row['value']}`)).toEqual([...values, 'open 0', ...values, 'open 1']);
    expect(rows[0]).toMatchObject({ time: '2025-10-24 00:00:00', time_utc: '2025-10-23T22:00:00.250Z' });
    const points = await laptop.output(`store import door.csv --dry-run --data ${node.dataDir}`);
    expect(points).toMatch(new RegExp(`^reading,device=door,site=home .*level=-1.5.* ${START_MS + 250}\\d{6}$`, 'm'));
    expect(points).not.toMatch(/[ ,]time\w*=/);
  });

  it('writes consumption in a locale, and refuses one that it cannot follow', async () => {
    expect(await laptop.output('data consumption --from 2025-10 --locale de')).toMatch(
      /^2025-10-27 00:00:00;meter;energy;.*;14,4;/m,
    );
    for (const options of ['--locale german', '--locale de --format ndjson'])
      expect(await laptop.run(`data export ${options}`)).toMatchObject({
        code: 2,
        stderr: expect.stringContaining('--locale'),
      });
  });

  it('keeps the old file when it fails, and names what matches nothing', async () => {
    writeFileSync(join(laptop.folder, 'kept.csv'), 'old');
    const { code, stderr } = await laptop.run('data export --metric humidity --output kept.csv');
    expect([code, stderr]).toEqual([2, expect.stringMatching(/No stored metric matches "humidity". Stored: energy/)]);
    expect(readFileSync(join(laptop.folder, 'kept.csv'), 'utf8')).toBe('old');
    expect(readdirSync(laptop.folder).filter((name) => name.startsWith('kept'))).toEqual(['kept.csv']);
  });

  it('is quiet when its pipe closes', async () => {
    const child = spawn(process.execPath, [ENTRY, 'data', 'export', '--json', '--data', node.dataDir]);
    const stderr = child.stderr.toArray();
    await once(child.stdout, 'readable');
    child.stdout.destroy();
    expect([(await once(child, 'exit'))[0], (await stderr).join('')]).toEqual([0, '']);
  });

  const canRun = hasCondaPeer('duckdb');
  it.runIf(canRun)('writes Parquet that DuckDB reads (needs duckdb, or micromamba to install it)', async () => {
    await laptop.output('data export --output all.parquet');
    const sql = `SELECT count(*) AS n, sum(value) FILTER (metric = 'temperature') AS sum, max(text) AS text, max(unit) AS unit,
      epoch_ms(min(time)) AS ms, max(local_time)::VARCHAR AS local, typeof(min(time)) AS type FROM 'all.parquet'`;
    const { stdout, stderr } = await run(condaCommand('duckdb'), ['-json', '-c', sql], '', { cwd: laptop.folder });
    expect(stderr).toBe('');
    expect(JSON.parse(stdout)).toEqual([
      {
        n: 2 * (MINUTES + 1) + 8,
        sum: -30 * 98,
        text: FORMULA,
        unit: '°C',
        ms: START_MS,
        local: '2025-10-28 00:00:00',
        type: 'TIMESTAMP WITH TIME ZONE',
      },
    ]);
  });

  it('weights a mean by time, and shows how much of the day it covers', async () => {
    const { store, username, password } = node.endpoints;
    const power = [...dayWithBurst(START_MS), ...steady(START_MS + 1_440 * MINUTE_MS, 360 * MINUTE_MS, MINUTE_MS, 5)];
    const lines = power.map(([timeMs, value]) => line('plug', `power=${value}`, timeMs));
    await servers.sendLines(store.url, store.db, lines.join('\n'), {
      authorization: basicAuthHeader(username, password),
    });
    expect(
      await laptop.output('data export --device plug --every 1d --format table'),
    ).toBe(`plug power (W), Europe/Berlin
FROM                MIN         MEAN          MAX     READINGS      COVERED
2025-10-24           10           11          298          587         100%
2025-10-25            5            5            5          360          25%  partial
`);
  });
});
