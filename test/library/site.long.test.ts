import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { readHistory } from '../../library/history.ts';
import { connect, history, subscribe } from '../../library/index.ts';
import type { TestSite } from '../../library/testing.ts';
import { startSite } from '../../library/testing.ts';
import { eventually } from '../support/eventually.ts';
import { freePort, freePortBase } from '../support/free-port.ts';

const HOUR_MS = 3_600_000;
const startMs = (Math.floor(Date.now() / HOUR_MS) - 3) * HOUR_MS;

describe('a test site', () => {
  let site: TestSite;
  let reader: TestSite['login'];

  beforeAll(async () => {
    vi.stubEnv('LATTICE_CONTEXT', 'production');
    site = await startSite({ name: 'farm' });
    const [barn, shed, user] = await Promise.all([
      site.addDevice('barn').then(connect),
      site.addDevice('shed').then(connect),
      site.json('user', 'add', 'rita', '--device', 'barn', '--all-urls'),
      site.run('site', 'set', '--time-zone', 'UTC'),
    ]);
    reader = user;
    for (let minute = 0; minute <= 120; minute++)
      void barn.record({ temperature: minute < 60 ? 10 : 20, energy: minute / 10 }, startMs + minute * 60_000);
    await shed.record({ doorOpen: true, humidity: null, mode: 'éco' }, startMs);
    await Promise.all([barn.close(), shed.close()]);
    await eventually(async () => expect((await history(site.login)).rows).toHaveLength(122));
  });
  afterAll(async () => {
    vi.unstubAllEnvs();
    await site?.stop();
  });

  it('has readings, with unavailable metrics and warnings', async () => {
    expect(await history({ ...site.login, devices: ['sh*', 'attic'] })).toEqual({
      rows: [{ device: 'shed', time: new Date(startMs), values: { doorOpen: 1, humidity: null, mode: 'éco' } }],
      timeZone: 'UTC',
      warnings: [expect.stringContaining('No stored device matches "attic"')],
    });
    const range = { from: new Date(startMs + 59 * 60_000), to: startMs + 61 * 60_000 };
    const { rows } = await history({ ...site.login, ...range, metrics: ['temperature'] });
    expect(rows.map(({ values }) => values)).toEqual([{ temperature: 10 }, { temperature: 20 }]);
  });

  it('keeps readings that share a millisecond', async () => {
    const file = join(site.dataDir, 'fast.csv');
    const time = new Date(startMs).toISOString().slice(0, -1);
    writeFileSync(file, `time,temperature,humidity\n${time}5Z,20,50\n${time}7Z,21,51\n`);
    await site.run('store', 'import', file, '--device', 'fast');
    const { rows } = await history({ ...site.login, devices: ['fast'] });
    expect(rows.map(({ values }) => values)).toEqual([
      { temperature: 20, humidity: 50 },
      { temperature: 21, humidity: 51 },
    ]);
  });

  it('has aggregates, consumption and cost', async () => {
    const hours = { ...site.login, devices: ['barn'], from: startMs, to: startMs + 2 * HOUR_MS, every: '1h' };
    const period = { device: 'barn', time: new Date(startMs), notes: [] };
    const { rows } = await history(hours);
    expect(rows.map(({ metric, min, max }) => [metric, min, max])).toEqual([
      ['energy', 0, 5.9],
      ['energy', 6, 11.9],
      ['temperature', 10, 10],
      ['temperature', 20, 20],
    ]);
    const figures = { min: 10, mean: 10, max: 10, count: 60, coverage: 1 };
    expect(rows[2]).toEqual({ ...period, metric: 'temperature', unit: '°C', ...figures });

    await site.run('price', 'set', 'barn:energy', '0.5', '--currency', 'EUR', '--from', '2020-01-01');
    const used = await history({ ...hours, consumption: true, cost: true });
    const amounts = { consumption: 6, import: null, export: null, cost: 3, currency: 'EUR' };
    expect(used.rows).toEqual([
      { ...period, metric: 'energy', unit: 'kWh', ...amounts },
      expect.objectContaining(amounts),
    ]);
  });

  it('accepts what `user add --json` prints, over TLS and within its scope', async () => {
    expect(reader).toMatchObject({ url: site.login.url, wsUrl: site.login.wsUrl, apiUrl: site.login.apiUrl });
    const { rows } = await history({ ...reader, apiUrl: `http://127.0.0.1:${await freePort()}` });
    expect(new Set(rows.map(({ device }) => device))).toEqual(new Set(['barn']));
    const readings = await subscribe(reader);
    onTestFinished(() => readings.close());
    expect(await new Promise((resolve) => readings.on('online', resolve))).toMatch(/^mqtts:/);
  });

  it('prints a login with only the keys that a program of 0.6.0 can pass on, unless asked for more', async () => {
    const keys = ['password', 'role', 'url', 'username'];
    expect(Object.keys(await site.json('user', 'add', 'plain')).sort()).toEqual(keys);
  });

  it('says why history cannot be read', async () => {
    const { login } = site;
    const cases = [
      [{ password: 'wrong' }, 'AUTH_FAILED', /./],
      [{ apiUrl: login.apiUrl.replace('http', 'https') }, 'CERTIFICATE_INVALID', /did not sign/],
      [{ apiUrl: `http://127.0.0.1:${await freePort()}` }, 'UNREACHABLE', /ECONNREFUSED/],
      [{ apiUrl: undefined }, 'CONFIG_INVALID', /^apiUrl: is required/],
      [{ apiUrl: login.url }, 'CONFIG_INVALID', /^apiUrl: must be/],
      [{ from: new Date(Number.NaN) }, 'CONFIG_INVALID', /^from: must be/],
      [{ consumption: true }, 'CONFIG_INVALID', /needs every/],
      [{ device: 'barn' }, 'CONFIG_INVALID', /devices/],
      [{ from: 'soon' }, 'USAGE', /^from "soon" is not a time/],
      [{ devices: ['bran'] }, 'USAGE', /No stored device matches "bran"/],
    ] as const;
    for (const [options, code, message] of cases)
      await expect(history({ ...login, ...options })).rejects.toMatchObject({
        code,
        message: expect.stringMatching(message),
      });
    await expect(readHistory(login, 100)).rejects.toThrow('more than 100 values');
    const aborted = new AbortController();
    const reading = history({ ...login, signal: aborted.signal });
    aborted.abort(new Error('Enough.'));
    await expect(reading).rejects.toThrow('Enough.');
  });

  it('shows a valid setting as applied after a refused one', async () => {
    const onSettings = ({ intervalMs }) => {
      if (intervalMs < 100) throw new Error('Too fast.');
    };
    const device = await connect({ ...(await site.addDevice('pump')), settings: { intervalMs: 1000 }, onSettings });
    onTestFinished(async () => void (await device.close()));
    await eventually(() => site.run('shadow', 'get', 'pump'));
    const set = async (value: string) => (await site.run('shadow', 'set', 'pump', 'intervalMs', value)).stdout;
    await expect(set('5')).rejects.toMatchObject({
      exitCode: 1,
      stdout: expect.stringMatching(/intervalMs +5 +1000 +not applied; last refusal: Too fast/),
    });
    expect(await set('500')).toMatch(/intervalMs +500 +500\n/);
  });

  it('rejects a command that fails, and ends a running one when it stops', async () => {
    await expect(site.run('device', 'add', 'barn')).rejects.toMatchObject({
      message: expect.stringContaining('ACCOUNT_EXISTS'),
      exitCode: expect.any(Number),
    });
    const running = site.run('sub');
    await Promise.all([site.stop(), site.stop(), running]);
    expect(existsSync(dirname(site.dataDir))).toBe(false);
    await expect(history(site.login)).rejects.toMatchObject({ code: 'UNREACHABLE' });
    await expect(site.run('status')).rejects.toThrow('stopped');
  });
});

it('reports a chosen port that is taken', async () => {
  const portBase = await freePortBase();
  const server = createServer().listen(portBase, '127.0.0.1');
  onTestFinished(() => void server.close());
  await expect(startSite({ portBase })).rejects.toThrow('PORT_TAKEN');
});

it('moves on from a port that is taken, and ends the site of a process that is killed', async () => {
  // The first block of ports that it draws is the lowest, whose first port is in use.
  const script = `process.getBuiltinModule('net').createServer().on('error', () => {}).listen(10_000, '127.0.0.1');
    const random = process.getBuiltinModule('crypto');
    const [{ randomInt }, draws] = [random, [0]];
    random.randomInt = (max) => draws.pop() ?? randomInt(max);
    process.getBuiltinModule('module').syncBuiltinESMExports();
    const { startSite } = await import('${new URL('../../library/testing.ts', import.meta.url)}');
    console.log(JSON.stringify({ ...(await startSite()), draws }));`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const { login, dataDir, draws } = JSON.parse((await once(child.stdout, 'data'))[0]);
  onTestFinished(() => rmSync(dirname(dataDir), { recursive: true }));
  expect([draws, (await history(login)).rows]).toEqual([[], []]);
  child.kill('SIGKILL');
  await eventually(() => expect(fetch(`${login.apiUrl}/health`)).rejects.toThrow());
});
