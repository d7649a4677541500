import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import type { Target } from '../../../../gateway/features/consumption/targets.ts';
import { KINDS, meterOf } from '../../../core/history/consumption/meters.ts';
import { DAY_MS, HOUR_MS, type Reading, START_MS } from '../../../core/history/consumption/site.ts';
import { startGroup } from '../../../store/group/stores.ts';
import { PASSWORD, startEmbedded, startInfluxd, startVictoriaMetrics, USERNAME } from '../../../store/servers.ts';
import { eventually } from '../../../support/eventually.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { SEED } from '../../../support/seed.ts';
import { sweep } from '../../../support/tier.ts';
import { DAYS, LOGIN, type Site, siteOn } from './site.ts';

/**
 * Asserts that the stored consumption stays correct through rounds of random changes to faulty meters of every kind: new readings, late
 * readings, deletions and changed settings.
 */
async function followsChanges(site: Site, rounds: number, days = sweep(10, DAYS)): Promise<void> {
  const random = seededRandom(`${SEED} ${site.config.driver} ${rounds}`);
  const meters = [...KINDS, 'total' as const].map((kind, at) => {
    const { readings } = meterOf(kind, random.below(1e6), days);
    const metric = kind === 'daily' ? 'energy_today' : at === KINDS.length ? 'litres' : 'energy';
    if (metric === 'litres') site.facts.set(`m${at}`, { kind });
    const late = readings.splice(random.below(readings.length / 2), random.below(readings.length / 4));
    return { device: `m${at}`, kind, metric, readings, late };
  });
  for (let round = 0; round < rounds; round++) {
    const actions: unknown[] = [];
    for (const { device, kind, metric, readings, late } of meters) {
      const action =
        round === 0 ? 'live' : ['live', 'live', 'late', 'delete', 'kind', 'unit', 'gauge'][random.below(7)];
      const fromMs = site.startMs + random.below(days * 24) * HOUR_MS;
      const range = `time >= ${fromMs}ms AND time < ${fromMs + random.below(4 * days) * HOUR_MS}ms`;
      if (action === 'live')
        await site.write(
          device,
          metric,
          readings.splice(0, round === 0 ? 0.7 * readings.length : random.below(3 * days)),
        );
      else if (action === 'delete' && site.canDelete)
        await site.store.query(`DELETE FROM reading WHERE device = '${device}' AND ${range}`);
      else if (action === 'kind') site.facts.set(device, site.facts.get(device)?.kind === kind ? {} : { kind });
      else if (action === 'unit') site.facts.set(device, { kind, unit: "m³, 'cold'" });
      else if (action === 'gauge' && device !== 'm0') site.facts.set(device, { kind: 'measurement' });
      else await site.write(device, metric, late.splice(random.below(late.length)));
      actions.push(action);
    }
    if (site.config.driver === 'embedded')
      await site.checkReader(round % 2 ? '1d' : '1w', `before round ${round}: ${actions}`);
    const step = () => site.run().then(() => site.check(`round ${round}: ${actions}`));
    // VictoriaMetrics lists a new series only after a delay.
    await (site.canDelete ? step() : eventually(step));
  }
  expect(await site.run()).toMatch(/ 0 quarter hours written$/);
}

/** 12 kWh a day from a total of 8,000, reading 0 for an hour each night. */
const nightly = (days: number): Reading[] =>
  Array.from({ length: days * 24 + 1 }, (_, hour) => [
    START_MS + hour * HOUR_MS,
    hour % 24 === 3 ? 0 : 8_000 + hour / 2,
  ]);

describe(`stored consumption in the embedded store (seed ${SEED})`, () => {
  it('equals `data consumption` after each change, and after the readings expire [full]', async () => {
    const site = await siteOn(await startEmbedded(), LOGIN, 'Asia/Kathmandu');
    await followsChanges(site, sweep(4, 8), DAYS);
    await site.rollUp();
    for (const rest of ['autogen ON lattice DURATION 1d', '"1m" ON lattice DURATION 30d'])
      await site.store.query(`ALTER RETENTION POLICY ${rest}`);
    await site.rollUp();
    expect(await site.store.query('SELECT count(*) FROM reading')).toEqual([]);
    await site.run();
    await site.check('expired');
  });

  it('by checksums, counts 12 kWh a day across nightly zeros, resumes after a failure, and reads only around a change', async () => {
    const site = await siteOn(await startEmbedded(), LOGIN, 'Asia/Kolkata');
    const readings = nightly(DAYS);
    await site.write('meter', 'energy', readings.slice(0, -1));
    let pages = 0;
    site.hooks.wrap = (target) => ({
      ...target,
      watcher: undefined,
      replace: (...page) => (++pages > 2 ? Promise.reject(new Error('disk full')) : target.replace(...page)),
    });
    await expect(site.run()).rejects.toThrow('meter energy: disk full');
    const starts: number[] = [];
    site.hooks.wrap = (target) => ({
      ...target,
      watcher: undefined,
      source: {
        ...target.source,
        async *rows(scan) {
          for await (const page of target.source.rows(scan)) {
            if (page.length > 1) starts.push(page[0]![0]);
            yield page;
          }
        },
      },
    });
    await site.run();
    starts.length = 0;
    await site.run();
    expect(starts).toEqual([]);
    await site.write('meter', 'energy', readings.slice(-1));
    expect(await site.run()).toBe('1 of 1 counters checked, 4 quarter hours written');
    expect(starts[0]).toBeGreaterThan(site.startMs + (DAYS - 21) * DAY_MS);
    const amounts = [...(await site.stored())].flatMap(([key, value]) => (key.endsWith('amount') ? value : []));
    expect(amounts).toEqual(Array(DAYS).fill(12));
  });

  it.each([
    [false, true],
    [false, false],
    [true, false],
  ])(
    'repairs an interrupted update whose cause was undone (volatile: %s, watched: %s)',
    async (isVolatile, isWatched) => {
      const site = await siteOn(await startEmbedded(), LOGIN, 'UTC');
      await site.write('meter', 'energy', nightly(3));
      const wrap = (target: Target): Target => ({ ...target, isVolatile, ...(!isWatched && { watcher: undefined }) });
      site.hooks.wrap = wrap;
      // Runs the job twice. If the store may lose acknowledged writes (`isVolatile`), the job saves a day's checksum only once a later run
      // finds that day's figures stored.
      await site.run().then(() => site.run());
      site.facts.set('meter', { kind: 'amount', changedMs: 1 });
      site.hooks.wrap = (target) => ({
        ...wrap(target),
        async replace(table, ...rest) {
          const written = await target.replace(table, ...rest);
          return table.fields.includes('amount') ? Promise.reject(new Error('power cut')) : written;
        },
      });
      await expect(site.run()).rejects.toThrow('power cut');
      site.facts.set('meter', { changedMs: 2 });
      site.hooks.wrap = wrap;
      await site.run();
      await site.check('undone');
    },
  );

  it("gives an idle meter its 0 from the site's midnight on", async () => {
    const site = await siteOn(await startEmbedded(), LOGIN, 'Pacific/Honolulu');
    const readings = nightly(4).map(([ms], hour): Reading => [ms, 100 + Math.min(hour, 24)]);
    for (const count of [71, 2, 1]) {
      await site.write('idle', 'energy', readings.splice(0, count));
      await site.run();
      await site.check(`${count} more`);
    }
  });

  it('skips the readings that outlast the hour rollups', async () => {
    const site = await siteOn(await startEmbedded(), LOGIN, 'UTC');
    site.rollupKeepMs['1h'] = 10 * DAY_MS;
    await site.write('meter', 'energy', nightly(DAYS));
    await site.run();
    await site.rollUp();
    expect((await site.stored()).get(`meter kWh ${site.startMs + (DAYS - 6) * DAY_MS} amount`)).toBe(12);
    expect(await site.run()).toMatch(/ 0 quarter hours written$/);
  });

  it('takes turns beyond its time budget, but leaves no meter that is new, edited or overdue', async () => {
    const site = await siteOn(await startEmbedded(), LOGIN, 'UTC');
    for (const device of 'abc') await site.write(device, 'energy', nightly(1));
    const seen: string[] = [];
    site.hooks.wrap = (target) => ({
      ...target,
      watcher: undefined,
      read(table, tags, range) {
        site.hooks.skippedMs += 4_000;
        seen.push(tags.device);
        return target.read(table, tags, range);
      },
    });
    const job = site.newJob();
    const turn = () => site.run(job, true).then(() => seen.splice(0).join(''));
    expect([await turn(), await turn(), await turn()]).toEqual(['abc', 'a', 'b']);
    job.noteEdited(['a*']);
    site.facts.set('b', { kind: 'net' });
    expect(await turn()).toBe('ab');
    site.hooks.skippedMs += HOUR_MS;
    expect(await turn()).toBe('cab');
  });

  it("stays small across years without readings, survives an overflow, and leaves the store's series to devices", async () => {
    const site = await siteOn(await startEmbedded({ limits: { seriesMax: 4 } }), LOGIN, 'Europe/Berlin');
    await site.write('rare', 'energy', [
      [START_MS - 700 * DAY_MS, 100],
      [START_MS, 800],
    ]);
    site.facts.set('absurd', { kind: 'amount' });
    await site.write('absurd', 'energy', [
      [START_MS, 1.7e308],
      [START_MS + 1, 1.7e308],
    ]);
    await site.run();
    const [total] = await site.store.query(
      'SELECT sum(amount), count(amount), sum(unknown) FROM "1h".lattice_consumption',
    );
    expect(total?.values).toEqual([[0, expect.closeTo(700), expect.closeTo(700, -1), 1]]);
    await site.write('new', 'temperature', [[START_MS, 20]]);
  });

  it('is complete on each replica of a group, and goes on while one is offline [full]', async () => {
    const { urls, servers, stop } = await startGroup(3);
    const group = { members: urls.map((url, at) => ({ name: `s${at + 1}`, url })), copies: 2 };
    const site = await siteOn({ url: urls[0]!, stop }, { ...LOGIN, group }, 'Pacific/Chatham');
    await followsChanges(site, 2);
    await servers[2]!.stop();
    await site.check('offline');
    site.facts.set('m2', { kind: 'net', unit: 'Wh' });
    await site.run();
    await site.check('changed while offline');
    await site.checkReader('1d', 'offline');
  });
});

it.each([
  [{ driver: 'influx', bucket: 'sensors' }, 403, 'insufficient permissions'],
  [{ driver: 'influx', bucket: 'sensors' }, 500, 'Query would exceed file limit of 432 parquet files'],
  [{ driver: 'victoriametrics' }, 400, 'unsupported path requested'],
])('does not fail on a store that is set up to refuse its queries: %o, HTTP %i', async (target, status, error) => {
  const server = createServer((_, response) => response.writeHead(status).end(JSON.stringify({ error })));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const site = await siteOn({ url, stop: () => server.close().closeAllConnections() }, target, 'UTC');
  expect(await site.run()).toMatch(/^skipped: /);
  [status, error] = [503, 'down'];
  await expect(site.run()).rejects.toThrow('HTTP 503');
});

describeWithPeers(`stored consumption in InfluxDB (seed ${SEED})`, ['influxd'], () => {
  it('equals `data consumption` after each change', async () => {
    const login = { driver: 'influx', username: USERNAME, password: PASSWORD };
    await followsChanges(await siteOn(await startInfluxd(), login, 'Australia/Darwin'), 4);
  });
});

describeWithPeers(`stored consumption in VictoriaMetrics (seed ${SEED}) [full]`, ['victoria-metrics'], () => {
  it.each(['1ms', '0s'])(
    'equals `data consumption` after each change, with a deduplication of %s',
    async (interval) => {
      const server = await startVictoriaMetrics('-retentionPeriod=1y', `-dedup.minScrapeInterval=${interval}`);
      await followsChanges(
        await siteOn(server, { driver: 'victoriametrics' }, 'Asia/Kathmandu'),
        interval === '0s' ? 3 : 4,
      );
    },
  );
});
