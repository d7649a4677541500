import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { encodePoint } from '../../../core/inputs/line-protocol/encode.ts';
import { EDITS } from '../../../core/operations/edits.ts';
import { HEALTH_INTERVAL_MS, type Point, ReadingPoint, storedMetrics } from '../../../core/protocol/index.ts';
import { createStore, storeTargetSchema, type TimeSeriesStore } from '../../../gateway/outputs/index.ts';
import {
  ask,
  PASSWORD,
  sendLines,
  startInfluxd,
  startVictoriaMetrics,
  type TestServer,
  USERNAME,
} from '../../store/servers.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { patiently } from '../../support/patiently.ts';
import type { Range, Store } from './grafana-view.ts';
import { SITE } from './mesh.ts';
import { brokerPoint, gatewayPoint } from './points.ts';

export const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];
/** The site's and the browser's zone. Its days do not start on an hour of UTC. */
export const NEPAL = { name: 'Asia/Kathmandu', offsetMs: 5.75 * HOUR };
export const NOW_MS = Math.floor(Date.now() / 10_000) * 10_000 - 3_000;
export const last = (spanMs: number): Range => ({ fromMs: NOW_MS - spanMs, toMs: NOW_MS });
export const midnight = (daysAgo: number): number =>
  (Math.floor((NOW_MS + NEPAL.offsetMs) / DAY) - daysAgo) * DAY - NEPAL.offsetMs;

export const OUTAGE = { fromMs: NOW_MS - 40 * MINUTE, toMs: NOW_MS - 25 * MINUTE };
/**
 * When the history of the device `attic` ends. This is older than RETENTION_DAYS, so its raw readings expire, except in VictoriaMetrics.
 */
const HISTORY_END_MS = Math.floor(NOW_MS / DAY) * DAY - 18 * DAY;
export const HISTORY = { fromMs: HISTORY_END_MS - 10 * DAY, toMs: HISTORY_END_MS };
const HISTORY_OUTAGE = { fromMs: HISTORY_END_MS - 7 * DAY, toMs: HISTORY_END_MS - 4 * DAY };
const RETENTION_DAYS = 10;
/** The start of the hour that holds the 360 imported readings of the device `logger`. */
const IMPORT_MS = Math.floor(NOW_MS / HOUR) * HOUR - 3 * DAY - HOUR;
export const IMPORT = { fromMs: IMPORT_MS, toMs: IMPORT_MS + HOUR };
/** Two similar device names, to catch an unescaped dot in a regex that would also match the dash. */
export const [FAST, SLOW] = ['hub.1', 'hub-1'];
/** A site with made-up health reports, since the real node has only just started. */
export const HEALTH_SITE = 'lab';

function times({ fromMs, toMs }: Range, stepMs: number, outage?: Range): number[] {
  const all = Array.from({ length: Math.ceil((toMs - fromMs) / stepMs) }, (_, index) => fromMs + index * stepMs);
  return all.filter((ms) => outage === undefined || ms < outage.fromMs || ms >= outage.toMs);
}

type Message = [topic: string, payload: object];
const state = (device: string, ts: number, values: object): Message => [
  `mesh/v1/${SITE}/${device}/state`,
  { ts, ...values },
];
const units = (declared: object) => ({ $declare: { units: declared } });

function messages(freezer: string): Message[] {
  const iso = (ms: number): string => new Date(ms).toISOString();
  const probe = (Id: string, Temperature: number) => ({ Id, Temperature });
  return [
    ...times(last(2 * DAY), HOUR + 700).map((ms, at) => state(SLOW, ms, { temperature: 10 + (at % 5), humidity: 40 })),
    ...times(last(3 * HOUR), 5 * MINUTE + 1_000).flatMap((ms, at): Message[] => [
      [
        `tele/${freezer}/SENSOR`,
        {
          Time: iso(ms),
          'DS18B20-1': probe('0A', at === 30 ? 84 : -18 - (at % 3)),
          'DS18B20-2': probe('0B', -21),
          TempUnit: 'C',
        },
      ],
      // One field name with two meanings, one of which needs a conversion.
      state('oven', ms, { probe: 212 + 9 * at, ...units({ probe: '°F' }) }),
      state('tank', ms, { probe: 500 + at, ...units({ probe: 'L' }) }),
    ]),
    ...[30, 9, 8].map(
      (hours): Message => [
        'zigbee2mqtt/door',
        { last_seen: iso(NOW_MS - hours * HOUR), contact: hours !== 9, battery: 80 + hours },
      ],
    ),
    state('plug', NOW_MS - 5 * HOUR, { power: 60, co2: 400, moisture: 30, relay: true }),
    state('plug', NOW_MS - 2 * HOUR, { power: 0, relay: false }),
    state('silent', NOW_MS - 3 * DAY, { temperature: 7 }),
    // `meter` counts 12 kWh a day, and reads 0 for an hour each night. The water counter of `well` is reset to 0 once.
    ...times({ fromMs: midnight(6), toMs: midnight(0) - 6 * HOUR }, 30 * MINUTE).flatMap((ms, at) => [
      state('meter', ms, { energy: at % 48 === 4 || at % 48 === 5 ? 0 : 8_000 + at / 4 }),
      state('grid', ms, { energy: 500 + Math.abs((at % 48) - 24) + at / 8, $declare: { roles: { energy: 'net' } } }),
      // Despite its name, the heater's `energy` is not a running total.
      state('heater', ms, { energy: 5 + ((at * 7) % 11) }),
      state('well', ms, {
        water: at < 120 ? 900 + at : at - 120,
        $declare: { units: { water: 'L' }, roles: { water: 'counter' } },
      }),
    ]),
  ];
}

function importedLines(): string {
  const line = (device: string, ms: number, fields: string): string =>
    `reading,site=${SITE},device=${device} ${fields} ${ms}000000`;
  return [
    ...times(IMPORT, 10_000).map((ms, at) => line('logger', ms, `temperature=${at % 7},valve_open=${at % 100}`)),
    ...times(HISTORY, HOUR, HISTORY_OUTAGE).flatMap((ms, at) => [
      line('attic', ms + MINUTE, `temperature=${at},roof.temperature=1,contact=1,energy=${100 + at}`),
      line(
        'attic',
        ms + 31 * MINUTE,
        `temperature=${at + 0.5},roof.temperature=3,contact=${at % 2},energy=${100.5 + at}`,
      ),
    ]),
  ].join('\n');
}

function fast(site: string, tsMs: number, temperature: number): Point {
  const values = { temperature, humidity: 40, pressure: 1013, error_count: 2, mode: 'eco' };
  const metrics = storedMetrics({ metrics: values, unavailable: ['co2'] });
  return new ReadingPoint({ site, device: FAST, boot: 'b1', seq: 1, tsMs, timeQuality: 'sync', metrics });
}

/** Health reports, alert events and readings to write straight to the store, since a real gateway would take too long to produce them. */
function points(): Point[] {
  const alert = (site: string, state: string, atMs: number): Point => ({
    measurement: 'alert',
    tags: { site, rule: 'too-warm', device: FAST, state },
    fields: { active: Number(state === 'firing') },
    timeNs: BigInt(atMs) * 1_000_000n,
  });
  const health = [
    ...times({ fromMs: NOW_MS - 2 * DAY, toMs: NOW_MS - HOUR }, HOUR),
    ...times(last(HOUR), HEALTH_INTERVAL_MS, OUTAGE),
  ].flatMap((atMs) => {
    const step = (atMs - NOW_MS + 3 * DAY) / HEALTH_INTERVAL_MS;
    const retired = atMs < NOW_MS - 5 * MINUTE ? [gatewayPoint('gateway-2', atMs, step)] : [];
    return [brokerPoint('broker-1', atMs, step), gatewayPoint('gateway-1', atMs, step), ...retired];
  });
  return [
    // These extend into the future, for the panel that queries up to the store's current time.
    ...times({ fromMs: NOW_MS - HOUR + 1, toMs: NOW_MS + 20 * MINUTE }, 10_000, OUTAGE).map((ms, at) =>
      fast(SITE, ms, 20 + (at % 2)),
    ),
    // A device with the same name at another site. The panels for SITE must not include its reading.
    fast('zoo', NOW_MS - MINUTE, 99),
    ...health.map((point) => ({ ...point, tags: { ...point.tags, site: HEALTH_SITE } })),
    gatewayPoint('gateway-1', NOW_MS - 5_000, 1),
    gatewayPoint('gateway-2', NOW_MS - 5 * MINUTE, 1),
    ...[SITE, HEALTH_SITE].flatMap((site) => [
      alert(site, 'firing', NOW_MS - 10 * MINUTE),
      alert(site, 'resolved', NOW_MS - 4 * MINUTE),
    ]),
  ];
}

/** A row of `lattice data export` or `lattice data consumption`. */
export type Exported = Record<'device' | 'metric' | 'unit' | 'note', string> &
  Record<'ts' | 'value' | 'min' | 'max' | 'consumption' | 'export' | 'cost', number>;
export type Driver = 'embedded' | 'influx' | 'victoriametrics';

/** A running `lattice serve` with several firmwares, imports, a calibration, a rename and glitches. */
export class SeededSite {
  readonly driver: Driver;
  /** The account that Grafana would have. */
  reader!: Store;
  /** The readings, exported before any of them expired. */
  readings: Exported[] = [];
  /** Where the hourly rollups before NOW_MS end. On InfluxDB, an hour gets its rollup only 3 minutes after it has ended. */
  rolledUpMs = 0;
  #started: Promise<void> | undefined;
  #node!: TestNode;
  #server: TestServer | undefined;
  #store!: TimeSeriesStore;

  constructor(driver: Driver) {
    this.driver = driver;
  }

  /** Idempotent. */
  start(): Promise<void> {
    this.#started ??= this.#start();
    return this.#started;
  }

  async #start(): Promise<void> {
    const { driver } = this;
    if (driver !== 'embedded')
      this.#server = await (driver === 'influx'
        ? startInfluxd()
        : startVictoriaMetrics('-retentionPeriod=2y', '-search.disableCache'));
    const external = this.#server && { driver, url: this.#server.url, username: USERNAME, password: PASSWORD };
    this.#node = await TestNode.prepare();
    // Schedules the rollup job for 29 February, so that it runs only when #age() starts it, and rollups do not change during the tests.
    this.#node.configure({ gateway: { timeZone: NEPAL.name, store: external, jobs: { rollups: '0 0 29 2 *' } } });
    await this.#node.up();
    const { store, username, password } = this.#node.endpoints;
    const target = storeTargetSchema.parse({ url: store.url, username, password, timeoutMs: 60_000, ...external });
    this.#store = createStore(target, { clock: systemClock });
    await this.#store.ensureDatabase();
    if (driver === 'influx')
      await ask(target.url, { q: `CREATE USER grafana WITH PASSWORD '${PASSWORD}'; GRANT READ ON lattice TO grafana` });
    this.reader = { url: target.url, username: 'grafana', password: PASSWORD };
    if (driver === 'embedded') this.reader.password = JSON.parse(await this.run('user add grafana --json')).password;
    await this.#seed();
    await this.#age();
  }

  async #seed(): Promise<void> {
    // On VictoriaMetrics, Lattice cannot rename a device, and the history is imported through the database's API instead of `store import`.
    const canEdit = this.driver !== 'victoriametrics';
    const freezer = canEdit ? 'tasmota_A1' : 'freezer';
    await this.#publish(messages(freezer));
    expect((await this.#store.write(points())).rejected).toEqual([]);
    const file = join(this.#node.dataDir, 'history.lp');
    writeFileSync(file, importedLines());
    if (canEdit) await this.run(`store import ${file}`);
    else {
      await sendLines(this.reader.url, 'lattice', importedLines());
      await sendLines(this.reader.url, 'other', String(encodePoint(fast(SITE, NOW_MS - MINUTE, 99))));
    }
    // The broker acknowledges a reading before the gateway knows its device.
    await this.until(() => this.run(`device set ${freezer} --label Icebox --location Cellar`));
    await this.until(() => this.run('metric set tank probe --label Level --offset 100'));
    await this.#publish([state('tank', NOW_MS - 1_000, { probe: 600, ...units({ probe: 'L' }) })]);
    if (canEdit) await this.run(`device rename ${freezer} freezer`);
    await this.until(async () => {
      const { edits } = canEdit ? await callGateways(this.#node.endpoints, EDITS.list) : { edits: [] };
      expect(edits.filter((edit) => edit.state !== 'done')).toEqual([]);
      this.readings = await this.exported(`export --to ${new Date(NOW_MS + HOUR).toISOString()}`);
      expect(this.readings.findLast(({ device, metric }) => device === 'tank' && metric === 'probe')?.value).toBe(700);
    });
    await this.run('price set meter:energy 0.30 --currency EUR --from 2020-01-01 --rate 22:00-06:00=0.10');
    await this.run('device set plug --label 101 --location Barn');
  }

  /** Brings rollups and consumption up to date, and expires the old raw readings. */
  async #age(): Promise<void> {
    const job = (name: string) => this.until(() => this.run(`jobs run ${name}`));
    if (this.driver !== 'victoriametrics') {
      const shorten = `ALTER RETENTION POLICY "autogen" ON "lattice" DURATION ${RETENTION_DAYS}d`;
      // The embedded store's retention can be shortened before the rollup job, since it keeps raw readings until their minute rollups are
      // written.
      if (this.driver === 'embedded') await this.#store.query(shorten);
      await job('rollups');
      const hourMs = Math.floor(NOW_MS / HOUR) * HOUR;
      const rollups = await this.query(`SELECT * FROM "1h"."reading" WHERE time = ${hourMs - HOUR}ms`);
      this.rolledUpMs = rollups.length > 0 ? hourMs : hourMs - HOUR;
      expect(NOW_MS - this.rolledUpMs).toBeLessThan(HOUR + 3 * MINUTE);
      if (this.driver === 'influx') await this.#store.query(shorten);
      // InfluxDB looks for expired shards only twice an hour.
      const shards = this.driver === 'influx' ? await this.#store.query('SHOW SHARDS') : [];
      for (const [id, , policy, , , end] of shards.flatMap(({ values }) => values))
        if (policy === 'autogen' && Date.parse(String(end)) < NOW_MS - RETENTION_DAYS * DAY)
          await this.#store.query(`DROP SHARD ${id}`);
      await this.until(async () =>
        expect(await this.#store.query(`SELECT count("temperature") FROM "reading" WHERE "device" = 'attic'`)).toEqual(
          [],
        ),
      );
    }
    await job('consumption');
  }

  /** Runs a statement as the site's own account. */
  query(statement: string) {
    return this.#store.query(statement);
  }

  async dropRollups(): Promise<void> {
    for (const policy of ['1m', '1h']) await this.#store.query(`DROP RETENTION POLICY "${policy}" ON "lattice"`);
  }

  /** Retries until the store shows what was written. */
  async until(check: () => Promise<unknown>): Promise<void> {
    await patiently(
      async () => {
        if (this.driver === 'victoriametrics') await fetch(`${this.reader.url}/internal/force_flush`);
        await check();
      },
      120_000,
      1_000,
    );
  }

  run(line: string): Promise<string> {
    return this.#node.cli(line);
  }

  async exported(line: string): Promise<Exported[]> {
    return (await this.run(`data ${line} --format ndjson`))
      .trim()
      .split('\n')
      .map((row) => JSON.parse(row));
  }

  async #publish(all: Message[]): Promise<void> {
    const client = await connectToBroker(this.#node.endpoints, this.#node.broker(0));
    for (let at = 0; at < all.length; at += 50)
      await Promise.all(
        all
          .slice(at, at + 50)
          .map(([topic, payload]) => client.publishAsync(topic, JSON.stringify(payload), { qos: 1 })),
      );
    await client.endAsync();
  }

  async stop(): Promise<void> {
    await this.#started?.catch(() => {});
    await this.#store?.close();
    await this.#node?.destroy();
    await this.#server?.stop();
  }
}
