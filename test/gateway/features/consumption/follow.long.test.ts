import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readdirSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { pino } from 'pino';
import { describe, expect, it, onTestFinished } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock as clock } from '../../../../core/base/time/index.ts';
import { ALL_TIME, influxQlSource, type Price } from '../../../../core/history/index.ts';
import { openStored, readOnce } from '../../../../gateway/features/consumption/index.ts';
import { balanceOf } from '../../../../gateway/features/energy/balance.ts';
import { windowsOf } from '../../../../gateway/features/energy/windows.ts';
import { startStore } from '../../../../store/service.ts';
import { KINDS, meterOf } from '../../../core/history/consumption/meters.ts';
import { DAY_MS, HOUR_MS, type Reading, START_MS } from '../../../core/history/consumption/site.ts';
import { startGroup } from '../../../store/group/stores.ts';
import { filesOf } from '../../../store/sealed-months.ts';
import { ask, PASSWORD, storeConfig, tempFolder, USERNAME } from '../../../store/servers.ts';
import { crashCopy } from '../../../support/crash-copy.ts';
import { freePort } from '../../../support/free-port.ts';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { DAYS, LOGIN, type Site, siteOn } from './site.ts';

async function restartable() {
  const [folder, port] = [tempFolder(), await freePort()];
  const [data, copy] = [`${folder.path}/data`, `${folder.path}/copy`];
  const config = await storeConfig(data, { listen: { port } });
  const start = () => startStore(config, { clock, log: pino({ level: 'silent' }) });
  let service = await start();
  return {
    url: service.detail.url,
    stop: () => service.stop().then(folder.remove),
    /** Restarts the store. To simulate a kill, it restores the files as they were before the clean shutdown. */
    async restart(isKilled: boolean, meanwhile?: (data: string) => void) {
      if (isKilled) crashCopy(data, copy);
      await service.stop();
      if (isKilled) rmSync(data, { recursive: true });
      if (isKilled) renameSync(copy, data);
      meanwhile?.(data);
      service = await start();
    },
  };
}

/**
 * Returns a function that runs a task and counts the readings that it scans, including those behind daily aggregates. The count is infinite
 * if the task searches more than a day of history for devices.
 */
function countRows(site: Site) {
  let count = 0;
  site.hooks.wrap = ({ source, ...target }) => ({
    ...target,
    source: {
      ...source,
      async *rows(scan) {
        for await (const page of source.rows(scan)) {
          count += page.length;
          yield page;
        }
      },
      async *days(scan) {
        for await (const page of source.days(scan)) {
          for (const row of page) count += Number(row[4]);
          yield page;
        }
      },
      devicesWith(field, range) {
        if (!range || range.toMs - range.fromMs > DAY_MS) count = Number.POSITIVE_INFINITY;
        return source.devicesWith(field, range);
      },
    },
  });
  return async (work: () => Promise<unknown>): Promise<number> => {
    count = 0;
    await work();
    return count;
  };
}

/** Hourly readings of a meter that counts 12 kWh a day, for the last `days` days of the test period, which is DAYS long. */
const steady = (days: number): Reading[] =>
  Array.from({ length: days * 24 }, (_, hour) => [
    START_MS + (DAYS - days) * DAY_MS + hour * HOUR_MS,
    8_000 + hour / 2,
  ]);

describe(`consumption in a store that records its changes (seed ${SEED})`, () => {
  it('reads only the new reading and the one before it, also after a restart or a kill', async () => {
    const server = await restartable();
    const site = await siteOn(server, LOGIN, 'Europe/Berlin');
    const [readings, rowsIn] = [steady(365), countRows(site)];
    const year = () => site.rowsOf({ every: '1mo', device: ['meter'], metric: ['energy'] }, true);
    await site.write('meter', 'energy', readings.splice(0, readings.length - 3));
    await site.run().then(() => site.run());
    expect([await rowsIn(site.run), await rowsIn(year)]).toEqual([0, 0]);
    for (const isKilled of [undefined, true, false]) {
      await site.write('meter', 'energy', readings.splice(0, 1));
      if (isKilled !== undefined) await server.restart(isKilled);
      expect([await rowsIn(year), await rowsIn(site.run), await rowsIn(year)]).toEqual([2, 2, 0]);
    }
    await site.write('meter', 'energy', [[START_MS - 200 * DAY_MS, 0]]);
    await site.checkReader('1d', 'late');
    expect(await rowsIn(site.run)).toBeLessThan(365 * 12);
    await site.store.query('DROP MEASUREMENT lattice_consumption_input');
    await site.checkReader('1mo', 'dropped');
  });

  it('gives the balance of the readings, with shared requests for the meters', async () => {
    const timeZone = 'UTC';
    const site = await siteOn(await restartable(), LOGIN, timeZone);
    const meters = Array.from({ length: 3 }, (_, at) => ({
      device: `m${at}`,
      metric: 'energy',
      role: 'consumer' as const,
    }));
    const write = (readings: Reading[]) =>
      Promise.all(
        meters.map(({ device }, at) =>
          site.write(
            device,
            'energy',
            readings.map(([ms, kWh]) => [ms, kWh * (at + 1)]),
          ),
        ),
      );
    const readings = steady(4);
    await write(readings.slice(0, -2));
    await site.run().then(() => site.run());
    let requests = 0;
    const count = () => requests++;
    subscribe('http.client.request.start', count);
    onTestFinished(() => void unsubscribe('http.client.request.start', count));
    const flat: Price = {
      quantity: 'electricity',
      from: '2020-01-01',
      amount: 0.3,
      currency: 'EUR',
      per: 'kWh',
      rates: [],
    };
    const source = influxQlSource((text) => site.store.query(text), 'test', true);
    const requestsOf = async (period: 'day' | 'year', hour: number) => {
      const nowMs = site.startMs + (DAYS - 1) * DAY_MS + hour * HOUR_MS;
      const windows = windowsOf(period, nowMs, timeZone, nowMs);
      const plain = { source, timeZone, nowMs, describe: () => ({}), prices: [flat] };
      const { stored, storedDays, close } = openStored({ site: 'test', store: site.config, clock });
      const fast = { ...plain, stored: readOnce(stored, ALL_TIME), storedDays: storedDays(timeZone) };
      const want = await Promise.all(windows.map((window) => balanceOf(plain, meters, window)));
      requests = 0;
      expect(await Promise.all(windows.map((window) => balanceOf(fast, meters, window))).finally(close)).toEqual(want);
      return requests;
    };
    expect(await requestsOf('day', 21.25)).toBe(4);
    await write(readings.slice(-2));
    for (const period of ['day', 'year'] as const) await requestsOf(period, 23.25);
    await site.store.query(`DELETE FROM reading WHERE time > ${site.startMs + (DAYS - 0.5) * DAY_MS}ms`);
    await requestsOf('day', 21.25);
  });

  it.each([9_000, 8_036])('reads nothing of a counter that stopped at %d while its device reports', async (last) => {
    const site = await siteOn(await restartable(), LOGIN, 'UTC');
    const [rowsIn, endMs] = [countRows(site), START_MS + DAYS * DAY_MS];
    await site.write('meter', 'energy', [...steady(3), [endMs, last]]);
    await site.run().then(() => site.run());
    await site.write('meter', 'voltage', [[endMs + 25 * HOUR_MS, 230]]);
    expect([await rowsIn(() => site.rowsOf({ every: '1d' }, true)), await rowsIn(site.run)]).toEqual([0, 0]);
    await site.write('meter', 'energy', [[endMs + 26 * HOUR_MS, last + 13]]);
    await site.run();
    await site.check('resumed');
    await site.store.query(`DELETE FROM reading WHERE time > ${site.startMs + DAYS * DAY_MS + 25.5 * HOUR_MS}ms`);
    await site.run();
    await site.check('deleted');
  });

  it('computes the days that only seemed expired while a clock was ahead', async () => {
    const site = await siteOn(await restartable(), LOGIN, 'UTC');
    await site.write('meter', 'energy', steady(3));
    const keptFromMs = site.startMs + 400 * DAY_MS;
    site.hooks.wrap = ({ watcher, ...target }) => ({
      ...target,
      watcher: watcher && { ...watcher, ask: async (request) => ({ ...(await watcher.ask(request)), keptFromMs }) },
    });
    await site.run();
    site.hooks.wrap = (target) => target;
    await site.checkReader('1d', 'pending');
    await site.run();
    await site.checkReader('1d', 'computed');
    await site.check('computed');
  });

  it('keeps no steps while a site has eras, and starts again after that', async () => {
    const site = await siteOn(await restartable(), LOGIN, 'UTC');
    await site.write('meter', 'energy', steady(3));
    await site.run();
    const facts = { kind: 'amount', unit: 'kWh' } as const;
    await site.run(site.newJob(() => [{ ...ALL_TIME, facts, timeZone: 'UTC', calibrations: [] }]));
    expect(await site.store.query('SELECT steps FROM "1h".lattice_consumption_input')).toEqual([]);
    await site.run();
    await site.check('without eras');
  });

  it('prices the readings where a price ends within a quarter hour', async () => {
    const site = await siteOn(await restartable(), LOGIN, 'UTC');
    const readings = Array.from({ length: 16 }, (_, at): Reading => [START_MS + at * 60_000, 8_000 + Math.min(at, 5)]);
    await site.write('meter', 'energy', readings);
    await site.run();
    const edgeMs = site.startMs + 5 * 60_000;
    const price = { quantity: 'electricity', from: '2000-01-01', currency: 'EUR', per: 'kWh' } as const;
    const prices: Price[] = [
      { ...price, rates: [], amount: 3, during: [[0, edgeMs]] },
      { ...price, rates: [], amount: 9, during: [[edgeMs, ALL_TIME.toMs]] },
    ];
    expect((await site.rowsOf({ every: '1d', cost: true }, true, prices))[0]).toContain(15);
  });

  it('reads stored steps in a group', async () => {
    const { urls, stop } = await startGroup(3);
    const group = { members: urls.map((url, at) => ({ name: `s${at + 1}`, url })), copies: 2 };
    const site = await siteOn({ url: urls[0]!, stop }, { ...LOGIN, group }, 'UTC');
    for (const device of 'abcd') await site.write(device, 'energy', steady(3).slice(0, -1));
    await site.run();
    for (const device of 'abcd') await site.write(device, 'energy', steady(3).slice(-1));
    await site.checkReader('1h', 'group');
    expect(await countRows(site)(() => site.rowsOf({ every: '1d' }, true))).toBe(8);
  });

  it('computes the newest days of all meters first, reports its progress, and resumes after a kill', async () => {
    const server = await restartable();
    const site = await siteOn(server, LOGIN, 'UTC');
    for (const device of 'ab') await site.write(device, 'energy', steady(DAYS));
    const stopped = new Error('killed');
    const run = site.newJob().run(new AbortController().signal, false, (done, total, what) => {
      if (what === 'older days' && done === 0 && total > DAYS) throw stopped;
    });
    await expect(run).rejects.toBe(stopped);
    await server.restart(true);
    const stored = await site.stored();
    const on = (day: number) =>
      [...'ab'].map((device) => stored.get(`${device} kWh ${site.startMs + day * DAY_MS} amount`));
    expect([on(1), on(DAYS - 2)]).toEqual([
      [undefined, undefined],
      [12, 12],
    ]);
    const from = new Date(site.startMs + (DAYS - 5) * DAY_MS).toISOString();
    expect(await countRows(site)(() => site.rowsOf({ every: '1d', from }, true))).toBe(0);
    await site.checkReader('1d', 'half done');
    await site.run();
    await site.check('resumed');
  });

  it('equals a computation from scratch after late readings, glitches, edits, changed kinds and kills [full]', async () => {
    const [server, random] = [await restartable(), seededRandom(`${SEED} follow`)];
    const site = await siteOn(server, LOGIN, 'UTC');
    const meters = KINDS.map((kind) => ({ kind, readings: meterOf(kind, random.below(1e6), DAYS).readings }));
    for (let round = 0; round < sweep(6, 40); round++) {
      for (const { kind, readings } of meters) {
        const [action, ms] = [random.below(10), random.below(35 * 24) * HOUR_MS];
        const range = `time >= ${site.startMs + ms}ms AND time < ${site.startMs + ms + DAY_MS}ms`;
        await site.write(kind, 'energy', readings.splice(0, round === 0 ? 0.7 * readings.length : random.below(40)));
        if (action === 0) await site.write(kind, 'energy', [[START_MS + ms, 0]]);
        if (action === 1) await site.store.query(`DELETE FROM reading WHERE device = '${kind}' AND ${range}`);
        site.facts.set(kind, { kind: action === 2 && kind === 'total' ? 'net' : kind });
      }
      let writesLeft = random.below(8);
      site.hooks.wrap = (target) => ({
        ...target,
        async replace(...page) {
          const written = await target.replace(...page);
          return writesLeft-- > 0 ? written : Promise.reject(new Error('power cut'));
        },
      });
      await site.run().then(
        () => site.check(`round ${round}`),
        (error) => (/power cut/.test(error.message) ? server.restart(true) : Promise.reject(error)),
      );
      await site.checkReader('1d', `round ${round}`);
    }
  });

  it('rebuilds lost consumption, which warns until then and is never reported as a loss', async () => {
    const server = await restartable();
    const site = await siteOn(server, LOGIN, 'UTC');
    const check = async () =>
      (await fetch(`${server.url}/store/check?u=${USERNAME}&p=${PASSWORD}`, { method: 'POST' })).json();
    const usage = async () =>
      (await ask(server.url, { db: 'lattice', q: 'SELECT sum(amount) FROM lattice_usage' })).text;
    await site.write('meter', 'energy', steady(20));
    await site.run();
    await check();
    const before = await usage();
    await server.restart(false, (data) => {
      for (const path of filesOf(data, '1h')) rmSync(path);
    });
    expect(await check()).toMatchObject({ damaged: 0 });
    expect(await usage()).toContain('damaged');
    await site.checkReader('1d', 'damaged');
    await site.run();
    await site.check('rebuilt');
    await check();
    expect(await usage()).toBe(before);
  });

  it('follows imported rollups, a rename and lost files, and forgets a dropped meter', async () => {
    const server = await restartable();
    const site = await siteOn(server, LOGIN, 'UTC');
    const settle = async (context: string) => {
      await site.checkReader('1d', context);
      await site.run();
      await site.check(context);
    };
    const post = (path: string, body = '') =>
      fetch(`${server.url}${path}&u=${USERNAME}&p=${PASSWORD}`, { method: 'POST', body });
    await site.write('old', 'energy', steady(20));
    await site.run();
    const fields = ['min', 'max', 'sum', 'last'].map((part) => `energy_${part}=7700`);
    const line = `reading,device=old,site=test ${fields},energy_count=1i ${site.startMs}`;
    expect((await post('/write?db=lattice&rp=1h&precision=ms', line)).status).toBe(204);
    await settle('imported');
    const move = {
      database: 'lattice',
      site: 'test',
      from: 'old',
      to: 'renamed',
      fromMs: 0,
      toMs: site.startMs + 40 * DAY_MS,
    };
    expect(await (await post('/store/move?', JSON.stringify(move))).json()).toMatchObject({ isMoved: true });
    await settle('renamed');
    await server.restart(false, (data) => {
      for (const name of readdirSync(`${data}/chunks`)) truncateSync(`${data}/chunks/${name}`);
    });
    for (const device of ['old', 'new'])
      await site.write(
        device,
        'energy',
        steady(2).map(([ms, value]) => [ms + 2 * DAY_MS, value + 240]),
      );
    await site.checkReader('1d', 'damaged');
    expect((await post('/store/damage/accept?')).status).toBe(200);
    await settle('accepted');
    await site.store.query("DROP SERIES FROM reading WHERE device = 'old'");
    await settle('dropped');
    expect(await site.run()).toMatch(/^1 of 1 /);
    expect((await post('/store/watch?')).status).toBe(403);
  });
});
