import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../../../core/base/random/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../../core/base/time/units.ts';
import { outputOf, storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import type { DeviceEntry } from '../../../../gateway/devices/registry/index.ts';
import { sensorPoints, sensorsOf } from '../../../../gateway/features/sensor-list/index.ts';
import { EmbeddedStoreClient } from '../../../../gateway/outputs/embedded-client/store.ts';
import { TestClock } from '../../../support/in-process/index.ts';
import { firstOf } from '../../../support/tier.ts';
import { startGroup } from '../../group/stores.ts';
import { ask, PASSWORD, sendLines, startEmbedded, USERNAME } from '../../servers.ts';

/** The test's current time: five days after summer time ends in Berlin. Readings are kept for three days, and minute rollups for eight. */
const NOW_MS = Date.UTC(2026, 9, 30, 12, 20);
const DEVICES = { cold: { temperature: 1, door: true }, hall: { temperature: 1, temp_f: 1 }, twin: { temperature: 1 } };
const LABEL = `Tom's "$room", a/b`;

beforeAll(() => void TestClock.install(NOW_MS));
afterAll(() => TestClock.current?.uninstall());

describe.each(firstOf([1, 3]))('on %i stores', (count) => {
  const random = seededRandom(Number(process.env['SEED'] ?? count));
  const below = (limit: number): number => Math.floor(random.next() * limit);
  const pick = <T>(...all: T[]): T => all[below(all.length)] as T;
  const doors: [atMs: number, value: number][] = [];
  let [url, urls, clients] = ['', [''], [] as EmbeddedStoreClient[]];

  const run = async (q: string, db = 'lattice') => JSON.parse((await ask(url, { q, db, epoch: 'ms' })).text).results[0];
  const rows = async (q: string) => (await run(q)).series?.flatMap(({ values }: { values: unknown[] }) => values);
  const write = async (lines: string[], db = 'lattice') =>
    expect(await sendLines(url, db, lines.join('\n'), {}, { precision: 'ms' })).toMatchObject({ status: 204 });
  const listOf = (label: string, atMs: number) => {
    const sensors = Object.entries(DEVICES).flatMap(([device, metrics]) =>
      sensorsOf(device, { metrics } as unknown as DeviceEntry, device === 'hall' ? undefined : { label }),
    );
    return sensorPoints('home', sensors, atMs / 1_000, outputOf({}));
  };

  /**
   * Writes random readings for this time range. Also writes the points that the view should derive from them to the reference database
   * `model`, which expires nothing.
   */
  async function record(fromMs: number, toMs: number): Promise<void> {
    const [lines, model] = [[] as string[], [] as string[]];
    for (const [device, metrics] of Object.entries({ ...DEVICES, unlisted: DEVICES.twin })) {
      for (
        let atMs = fromMs + below(9_000);
        atMs < toMs;
        atMs += 1 + below(below(99) ? pick(1, 30) * MINUTE_MS : 9 * HOUR_MS)
      ) {
        const metric = pick(...Object.keys(metrics));
        const value = metric === 'door' ? below(2) : below(1e6) / 1_024;
        const tags = `device=${device},site=home${device === 'twin' && atMs < NOW_MS - 2 * DAY_MS ? pick('', ',via=x') : ''}`;
        lines.push(`reading,${tags} ${metric}=${metric === 'temp_f' ? value * 1.8 + 32 : value},seq=1i ${atMs}`);
        if (metric === 'door') doors.push([atMs, value]);
        else model.push(`lattice_model,device=${device},metric=${metric},quantity=temperature value=${value} ${atMs}`);
      }
    }
    await write(lines);
    await write(model, 'model');
  }

  async function rollUp(): Promise<void> {
    const request = () => ({ database: 'lattice', nowMs: NOW_MS, isTimeDoubtful: false, isExpiringOnly: false });
    for (const client of clients) await client.rollUp(request, new AbortController().signal);
  }

  beforeAll(async () => {
    const servers = count === 1 ? [await startEmbedded()] : (await startGroup(count)).servers;
    const login = { username: USERNAME, password: PASSWORD };
    clients = servers.map(
      ({ url }) => new EmbeddedStoreClient(storeTargetSchema.parse({ url, ...login }), { clock: systemClock }),
    );
    urls = servers.map((server) => server.url);
    url = urls[0]!;
    await run('CREATE DATABASE model');
    for (const level of ['1m', '1h'])
      await run(`CREATE RETENTION POLICY "${level}" ON lattice DURATION INF REPLICATION 1`);
    await record(NOW_MS - 14 * DAY_MS, NOW_MS - 2 * HOUR_MS);
    await rollUp();
    await run(
      'ALTER RETENTION POLICY autogen ON lattice DURATION 3d; ALTER RETENTION POLICY "1m" ON lattice DURATION 8d',
    );
    await rollUp();
    await record(NOW_MS - 2 * HOUR_MS, NOW_MS);
    await clients[0]!.write(listOf(LABEL, NOW_MS - MINUTE_MS));
    return async () => {
      for (const client of clients) await client.close();
      await Promise.all(servers.map((server) => server.stop()));
    };
  });

  async function compare(rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) {
      const [days, stepMs] = pick([2.9, 1], [7.9, MINUTE_MS], [15, HOUR_MS], [15, 1]) as [number, number];
      const [from, to] = [0, 1]
        .map(() => Math.floor((NOW_MS + HOUR_MS - below(days * DAY_MS)) / stepMs) * stepMs)
        .sort();
      const isHourly = stepMs === HOUR_MS;
      const interval = pick(
        '',
        '1h',
        '2h',
        '12h',
        '1d',
        '90d',
        ...(isHourly ? [] : ['20m', stepMs === 1 ? '450s' : '3h']),
      );
      const zone = pick('UTC', 'Europe/Berlin', isHourly ? 'Asia/Tokyo' : 'Asia/Kathmandu');
      const call = pick('mean', 'min', 'max', 'sum', 'count', 'spread', 'last');
      const tags = pick('device, metric', call === 'last' && days > 3 ? 'metric, device' : 'quantity');
      const second = days > 3 && !interval ? ', count(value)' : '';
      const q = `SELECT ${call}(value)${second} FROM lattice_value WHERE quantity = 'temperature' AND time >= ${from}ms ${pick(`AND time < ${to}ms`, '')}
        GROUP BY ${tags}${interval && `, time(${interval}) fill(${pick('null', 'none', 'previous')})`} tz('${zone}')`;
      const [seen, model] = [await run(q), await run(q.replace('_value', '_model'), 'model')];
      expect(seen.error ?? model.error, q).toBeUndefined();
      if (/expired/.test(JSON.stringify(seen.messages))) expect([days, stepMs], q).toEqual([15, 1]);
      else {
        const cellsOf = ({ series = [] }): unknown[] =>
          series.flatMap(({ tags, values }) => [JSON.stringify(tags), values]).flat(2);
        const wanted = cellsOf(model);
        const isClose = (cell: unknown, at: number) =>
          typeof cell === 'number' && Math.abs(cell - Number(wanted[at] ?? Number.NaN)) < 1e-5;
        expect(
          cellsOf(seen).map((cell, at) => (isClose(cell, at) ? wanted[at] : cell)),
          q,
        ).toEqual(wanted);
      }
    }
  }

  it('aggregates as if nothing had expired, or warns', () => compare(Number(process.env['ROUNDS'] ?? 150 / count)));

  /** The start of the shortened range that a result's warning names. */
  const sinceOf = ({ messages = [] }): number => Date.parse(/before (\S+Z)/.exec(JSON.stringify(messages))?.[1] ?? '');

  it.each([
    'integral(value, 1h) FROM $',
    'percentile(value, 95) FROM $',
    'median(value), max(value) FROM $',
    'stddev(value) FROM $',
    'first(value) FROM $',
    'top(value, 2) FROM $',
    'max(value), metric FROM $',
    'count(distinct(value)) FROM $',
    'count(value) FROM $ AND value > 500',
    'count(value) FROM (SELECT value FROM $) WHERE value > 500',
  ])('answers %s for the readings that remain', async (text) => {
    for (const window of ['', pick(', time(1h)', ', time(6h) fill(0)', ", time(1d) tz('Europe/Berlin')")]) {
      const by = pick('device', 'quantity') + window;
      const q = (from: string, ms: number) =>
        `SELECT ${text.replace('$', `${from} WHERE metric = 'temperature'`)} AND time >= ${ms}ms AND time < ${NOW_MS}ms GROUP BY ${by}`;
      const seen = await run(q('lattice_value', NOW_MS - (4 + below(12)) * DAY_MS));
      expect(seen.error).toBeUndefined();
      expect(sinceOf(seen)).toBeLessThan(NOW_MS - 3 * DAY_MS + (window ? DAY_MS : HOUR_MS));
      if (window) expect(sinceOf(seen) % HOUR_MS).toBe(0);
      const { series } = await run(q('lattice_model', sinceOf(seen)), 'model');
      const close = (_: string, cell: unknown) => (typeof cell === 'number' ? expect.closeTo(cell, 5) : cell);
      expect(seen.series, by).toEqual(JSON.parse(JSON.stringify(series).replaceAll('_model', '_value'), close));
    }
  });

  it('shortens any range that has expired, except to store the result', async () => {
    const from = "FROM lattice_value WHERE device = 'hall' AND time > now() - 9d";
    for (const order of ['ASC', 'DESC']) {
      const seen = await run(`SELECT difference(median(value)) ${from} GROUP BY time(1d) ORDER BY time ${order}`);
      expect([sinceOf(seen), seen.series[0].values.length]).toEqual([Date.UTC(2026, 9, 28), 2]);
    }
    expect(await rows(`SELECT median(value) ${from} GROUP BY time(365d)`)).toEqual([
      [expect.any(Number), expect.any(Number)],
    ]);
    for (const by of ['', 'GROUP BY time(1h)'])
      expect(await run(`SELECT median(value) ${from} AND time < now() - 5d ${by}`)).toEqual({
        statement_id: 0,
        messages: [{ level: 'warning', text: expect.stringContaining('expired') }],
      });
    expect((await run(`SELECT median(value) INTO copy ${from}`)).error).toContain('expired');
  });

  it('shortens a streamed result whose first series has lost nothing', async () => {
    await write([`reading,device=a,site=home level=1 ${NOW_MS - 1}`]);
    const seen = await run(
      'SELECT mode(value) FROM lattice_value WHERE device =~ /^(a|hall)$/ AND time > now() - 14d GROUP BY device, time(30s)',
    );
    expect(seen.series.map(({ values }: { values: number[][] }) => values[0]?.[0])).toEqual([
      sinceOf(seen),
      sinceOf(seen),
    ]);
  });

  it("puts the warning into a Grafana panel's legend, but not into an alert rule's series", async () => {
    const q = "SELECT median(value) FROM lattice_value WHERE device = 'hall' GROUP BY device";
    const seen = async (headers = {}) =>
      JSON.parse(
        (await ask(url, { q, db: 'lattice', epoch: 'ms' }, 'POST', { 'user-agent': 'Grafana/12.0.0', ...headers }))
          .text,
      ).results[0].series;
    const plain = await run(q);
    const [{ text }] = plain.messages;
    expect(await seen()).toEqual([
      ...plain.series,
      { name: text, tags: { device: text }, columns: ['time', 'median'], values: [[sinceOf(plain), null]] },
    ]);
    expect(await seen({ FromAlert: 'true' })).toEqual(plain.series);
  });

  it("gives a state's share of time", async () => {
    const share = (fromMs: number, toMs: number): number =>
      doors.reduce(
        (sum, [ms, value], at) =>
          sum + value * Math.max(0, Math.min(doors[at + 1]?.[0] ?? toMs, toMs) - Math.max(ms, fromMs)),
        0,
      ) /
      (toMs - fromMs);
    for (let round = 0; round < 20; round++) {
      const [fromMs, toMs] = [NOW_MS - DAY_MS - below(pick(1, 12) * DAY_MS), NOW_MS - below(DAY_MS)];
      const by = pick(
        '',
        'GROUP BY time(17m)',
        'GROUP BY time(1h) fill(none)',
        "GROUP BY time(1d) tz('Europe/Berlin')",
      );
      const q = `SELECT mean(value)${pick('', ', max(value)')} FROM lattice_state WHERE time >= ${fromMs}ms AND time < ${toMs}ms ${by}`;
      const seen = await run(q);
      const values: [number, number][] = seen.series[0].values;
      expect(
        values.map(([, mean]) => mean),
        q,
      ).toEqual(values.map(([ms], at) => expect.closeTo(share(Math.max(ms, fromMs), values[at + 1]?.[0] ?? toMs), 9)));
      expect(values[0]?.[0], q).toBeLessThanOrEqual(sinceOf(seen) || fromMs);
    }
  });

  it('reads the readings that remain', async () => {
    expect(JSON.stringify((await run('SELECT value FROM lattice_value LIMIT 1')).messages)).toContain('expired');
    for (const fields of ['median(value)', 'value, device', 'last(value), device', 'first(value)']) {
      const q = `SELECT ${fields} FROM lattice_value WHERE metric = 'temperature' AND time > ${NOW_MS}ms - 60h`;
      expect(await rows(q), q).toEqual((await run(q.replace('_value', '_model'), 'model')).series[0].values);
    }
  });

  it('warns about the selected sensors only', async () => {
    const warnings = async (call: string, rest: string) =>
      (await run(`SELECT ${call}(value) FROM lattice_value WHERE ${rest}`)).messages?.map(Object.values).join();
    expect(await warnings('mean', "device = 'hall'")).toBeUndefined();
    expect(await warnings('mean', "device = 'unlisted'")).toContain('not in the sensor list');
    expect(await warnings('mean', "device = 'cold'")).toBeUndefined();
    expect(await warnings('mean', "device = 'cold' GROUP BY unit")).toBeUndefined();
    expect(await warnings('count', "device = 'cold'")).toBeUndefined();
    expect(await warnings('last', "device = 'hall'")).toBeUndefined();
    for (const rest of ['GROUP BY time(1d)', "AND time < '2026-10-20'"])
      expect(await warnings('last', `device = 'hall' ${rest}`)).toContain('which of several');
  });

  it('holds a state from before the range until now', async () => {
    const at = (ms: number) => doors.findLast(([atMs]) => atMs < ms)?.[1] ?? null;
    for (const [hours, stepMs] of [
      [350, HOUR_MS],
      [300, HOUR_MS],
      [99, 5 * MINUTE_MS],
      [1, 10_000],
    ] as const) {
      const range = `time >= ${NOW_MS - 20 * MINUTE_MS - hours * HOUR_MS}ms AND time < ${NOW_MS}ms`;
      const seen: [number][] = await rows(
        `SELECT last(value), max(value) FROM lattice_state WHERE ${range} GROUP BY time(${stepMs}ms)`,
      );
      const isOpened = (ms: number) => doors.some(([atMs, value]) => value && atMs >= ms && atMs < ms + stepMs);
      expect(seen).toEqual(seen.map(([ms]) => [ms, at(ms + stepMs), isOpened(ms) ? 1 : (at(ms) ?? at(ms + stepMs))]));
    }
    expect(await rows('SELECT last(value) FROM lattice_state WHERE time > now()')).toEqual([doors.at(-1)]);
    expect((await run('SELECT median(value) FROM lattice_state')).error).toContain('held state');
  });

  it('names each sensor after the newest complete list', async () => {
    const names = async () =>
      (
        await rows(
          `SHOW TAG VALUES FROM "autogen"."lattice_value" WITH KEY = "sensor" WHERE "quantity"::tag = 'temperature'`,
        )
      ).map(([, name]: string[]) => name);
    const others = ['hall: Temp f', 'hall: Temperature', 'unlisted'];
    const list = listOf('Barn', NOW_MS);
    await clients[0]!.write(list.slice(0, -1));
    expect(await names()).toEqual([`${LABEL} (cold)`, `${LABEL} (twin)`, ...others]);
    await clients[0]!.write(list.slice(-1));
    expect(await names()).toEqual(['Barn (cold)', 'Barn (twin)', ...others]);
  });

  it('shows a view to the query builder, but not to wildcards, repairs or writes', async () => {
    expect(await rows('SHOW MEASUREMENTS')).toContainEqual(['lattice_state']);
    expect(await rows('SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)VAL/ LIMIT 100')).toEqual([['lattice_value']]);
    expect(await rows('SHOW FIELD KEYS FROM "autogen"."lattice_value"')).toEqual([['value', 'float']]);
    expect((await clients[0]!.query('SHOW MEASUREMENTS'))[0]?.values).toEqual([['lattice_sensors'], ['reading']]);
    expect(await rows('SHOW TAG KEYS')).toContainEqual(['quantity']);
    expect(JSON.stringify(await clients[0]!.query('SHOW TAG KEYS'))).not.toContain('quantity');
    for (const q of ['SELECT count(*) FROM /./', 'SHOW SERIES', 'SHOW FIELD KEYS', 'SHOW TAG KEYS FROM /./'])
      expect(JSON.stringify((await run(q)).series), q).not.toContain('lattice_value');
    expect((await run('DELETE FROM lattice_value')).error).toContain('is a view');
    expect(await sendLines(url, 'lattice', 'lattice_value value=1')).toMatchObject({
      status: 400,
      text: expect.stringContaining('is a view'),
    });
  });

  it('reads booleans and huge integers, and takes no conversion for granted in a list of 0.4.0', async () => {
    await run('CREATE DATABASE old');
    const rows = Object.entries({ big: '-', on: '-', temp_f: 'temperature' }).map(
      ([metric, quantity]) => `list_device="a",list_metric="${metric}",list_quantity="${quantity}"`,
    );
    const list = [...rows, 'list_version=0'].map((fields, at) => `lattice_sensors,site=home ${fields} ${at}`);
    await sendLines(url, 'old', [...list, `reading,device=a,site=home big=${2n ** 60n}i,on=t,temp_f=70 1`].join('\n'));
    expect((await run('SELECT mean(value) FROM lattice_value GROUP BY metric, quantity', 'old')).series).toMatchObject(
      [2 ** 60, 1, 70].map((value) => ({ tags: { quantity: '-' }, values: [[0, value]] })),
    );
  });

  it('warns that it omits the readings in an earlier unit', async () => {
    await run('CREATE DATABASE hub');
    const list = ['list_device="a",list_metric="t",list_start=5 0', 'list_version=0 1'];
    await sendLines(url, 'hub', list.map((row) => `lattice_sensors,site=shop ${row}`).join('\n'));
    await write(['reading,device=a,site=shop t=70 1000', 'reading,device=a,site=shop t=20 9000'], 'hub');
    const q = 'SELECT max(value) FROM lattice_value';
    expect((await run(q, 'hub')).messages).toMatchObject([{ text: expect.stringContaining('change of unit') }]);
    expect((await run(`${q} WHERE time >= 5s`, 'hub')).messages).toBeUndefined();
  });

  it('is not misled by a longer retention and an older import', async () => {
    const headers = { authorization: `Basic ${btoa(`${USERNAME}:${PASSWORD}`)}` };
    for (const each of urls) expect((await fetch(`${each}/store/compact`, { method: 'POST', headers })).ok).toBe(true);
    await run('ALTER RETENTION POLICY autogen ON lattice DURATION INF');
    expect(await rows('SELECT count(seq) FROM reading WHERE time < now() - 4d')).toBeUndefined();
    await record(NOW_MS - 15 * DAY_MS, NOW_MS - 14.2 * DAY_MS);
    await compare(15);
    await rollUp();
    await compare(15);
  });
});
