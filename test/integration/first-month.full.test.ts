import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'csv-parse/sync';
import type { MqttClient } from 'mqtt';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { connect, json, kill } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { TestNode } from '../support/in-process/index.ts';
import { lattice, ROOT, type TestMesh } from '../support/mesh.ts';
import { settled } from './delivery.ts';
import { KillableNode } from './killable-node.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** A zone without daylight saving, whose days do not start on a whole UTC hour. */
const ZONE = { name: 'Asia/Kolkata', offsetMs: 5.5 * HOUR_MS };
const DOCS = ['metrics', 'data', 'consumption', 'delete', 'rename'].map((page) =>
  readFileSync(join(ROOT, `docs/${page}.md`), 'utf8'),
);
const NEW_SENSOR = 'tasmota_D4E5F6';

/* The steps share the nodes, and run in order. */
describe("a new user's first month on three nodes", () => {
  const nodes: TestMesh[] = [];
  let [leader, survivor] = [] as unknown as [TestMesh, TestMesh];
  const logins = new Map<string, Parameters<typeof connect>[1]>();
  let script: MqttClient;
  /** What the script has received, by device and timestamp: a failover may repeat a reading. */
  const streamed = new Map<string, Record<string, unknown>>();
  const todayMs = Math.floor((Date.now() + ZONE.offsetMs) / DAY_MS) * DAY_MS - ZONE.offsetMs;
  let sent = 0;

  /** Runs a command that the docs show, with further options. */
  async function documented(node: TestMesh, command: string, ...more: string[]): Promise<string> {
    expect(DOCS.join('\n')).toContain(`lattice ${command}`);
    const words = (command.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ''));
    const { code, stdout, stderr } = await lattice(...words, ...more, '--data', node.dataDir);
    expect(code, stderr).toBe(0);
    return stdout;
  }

  async function publish(node: TestMesh, device: string, readings: object[]): Promise<void> {
    const client = await eventually(() => connect(node, logins.get(device) ?? expect.unreachable()));
    const topic = 'DS18B20' in (readings[0] ?? {}) ? `tele/${device}/SENSOR` : `mesh/v1/home/${device}/state`;
    await Promise.all(readings.map((reading) => client.publishAsync(topic, JSON.stringify(reading), { qos: 1 })));
    await client.endAsync();
    sent += readings.length;
  }

  const probe = (...values: number[]): object[] =>
    values.map((Temperature) => ({ DS18B20: { Temperature }, TempUnit: 'C' }));
  const cellar = (...values: number[]): object[] => values.map((temperature) => ({ temperature, humidity: 50 }));

  async function stored(node: TestMesh, device: string, field = 'temperature'): Promise<unknown[]> {
    const [series] = await queryStore(node.endpoints, `SELECT "${field}" FROM reading WHERE device = '${device}'`);
    return series?.values.map((row) => row[1]) ?? [];
  }

  const streamedOf = (device: string, metric = 'temperature'): unknown[] =>
    [...streamed].filter(([key]) => key.startsWith(`$readings/home/${device} `)).map(([, reading]) => reading[metric]);

  const drained = (node: TestMesh) =>
    settled(async () => expect((await fullStatus(node.dataDir)).delivery?.counts).toMatchObject({ stored: sent }));

  beforeAll(async () => {
    const [first, ...others] = [await KillableNode.prepare(), await TestNode.prepare(), await TestNode.prepare()];
    nodes.push(first, ...others);
    [leader, survivor] = [first, others[0]];
    // The site takes its time zone from its first node.
    first.env = { TZ: ZONE.name };
    await first.spawn();
    first.env = {};
    for (const device of ['cellar', 'heater']) logins.set(device, await json(first, `device add ${device}`));
    for (const device of ['freezer', NEW_SENSOR])
      logins.set(device, await json(first, `device add ${device} --kind tasmota`));
    for (const node of others) await node.up('--join', (await json<{ token: string }>(first, 'token create')).token);
    await settled(async () => {
      const listed = (await json<{ nodes: { raft: string }[] }>(first, 'node list')).nodes;
      expect(listed.map(({ raft }) => raft).sort()).toEqual(['leader', 'voter', 'voter']);
    });
    script = await connect(survivor, survivor.endpoints);
    script.on('message', (topic, payload) => {
      const reading = JSON.parse(payload.toString());
      streamed.set(`${topic} ${reading.ts} ${reading.temperature}`, reading);
    });
    await script.subscribeAsync('$readings/home/+', { qos: 1 });
  });

  afterAll(async () => {
    await script?.endAsync(true);
    await Promise.all(nodes.map((node) => node.destroy()));
  });

  it("corrects a sensor that reads 0.7 °C high, and ignores a DS18B20's -127", async () => {
    await publish(leader, 'cellar', cellar(20.7));
    await publish(leader, 'freezer', probe(-18, 61, -18.5));
    // Half a kWh each hour for three days. For six hours of the second, the meter reports 0.
    const meter = Array.from({ length: 73 }, (_, hour) => ({
      ts: todayMs - 3 * DAY_MS + hour * HOUR_MS,
      energy: hour >= 30 && hour < 36 ? 0 : 81_250 + hour / 2,
    }));
    await publish(leader, 'heater', meter);
    await drained(leader);
    await settled(async () => expect(await documented(survivor, 'metric list cellar')).toContain('temperature'));
    await documented(survivor, 'metric set cellar temperature --offset -0.7');
    await documented(leader, 'metric set cellar temperature --min -50 --max 80');
    await publish(leader, 'cellar', cellar(21.7, -127));
    await drained(leader);
    await settled(async () => expect(await stored(survivor, 'cellar')).toEqual([20.7, 21]));
    await eventually(async () => expect(streamed.size).toBe(sent));
  });

  it('shows Prometheus the same corrected values on every node', async () => {
    for (const { endpoints } of nodes) {
      const headers = { authorization: basicAuthHeader(endpoints.username, endpoints.password) };
      await settled(async () => {
        const page = await (await fetch(`${endpoints.gateways[0]?.http}/metrics/readings`, { headers })).text();
        expect(page).toContain('temperature_celsius{site="home",device="freezer",metric="temperature"} -18.5\n');
        expect(page.match(/device="cellar",metric=.*/g)).toEqual(['device="cellar",metric="humidity"} 0.5']);
      });
    }
  });

  it('goes on correcting after the leader dies', async () => {
    await settled(() => survivor.cli('gateway transfer gateway-1'));
    await kill(leader);
    await publish(survivor, 'cellar', cellar(22.7, 85));
    await publish(survivor, NEW_SENSOR, probe(-19));
    await settled(async () => {
      expect(await stored(survivor, 'cellar', 'temperature~raw')).toEqual([21.7, -127, 22.7, 85]);
      expect(await stored(survivor, 'cellar')).toEqual([20.7, 21, 22]);
      expect(await stored(survivor, NEW_SENSOR)).toEqual([-19]);
    });
  });

  it('deletes a spike', async () => {
    const command = 'data delete --device freezer --metric temperature --value 61';
    expect(await documented(survivor, command, '--dry-run')).toContain('61');
    expect(await stored(survivor, 'freezer')).toEqual([-18, 61, -18.5]);
    await documented(survivor, command, '--yes');
    expect(await stored(survivor, 'freezer')).toEqual([-18, -18.5]);
    // The deletion waits for the dead node, and will run again.
    const file = join(survivor.dataDir, 'freezer.csv');
    writeFileSync(file, `time,device,temperature\n${new Date(todayMs - DAY_MS).toISOString()},freezer,61\n`);
    expect(await lattice('store', 'import', file, '--data', survivor.dataDir)).toMatchObject({ code: 0 });
    await settled(async () => expect(await stored(survivor, 'freezer')).toEqual([61, -18, -18.5]));
  });

  it('replaces a sensor and keeps its history', async () => {
    await documented(survivor, `device merge freezer ${NEW_SENSOR} --keep old`, '--yes');
    await publish(survivor, NEW_SENSOR, probe(-20));
    await settled(async () => expect(await stored(survivor, 'freezer')).toEqual([61, -18, -18.5, -19, -20]));
    expect(await stored(survivor, NEW_SENSOR)).toEqual([]);
  });

  it('shows kWh per day', async () => {
    const table = await documented(survivor, 'data consumption');
    const days = [3, 2, 1].map((ago) => new Date(todayMs + ZONE.offsetMs - ago * DAY_MS).toISOString().slice(0, 10));
    expect(table).toContain(`heater energy (kWh), Asia/`);
    for (const day of days) expect(table).toMatch(new RegExp(`^${day} +12( |$)`, 'm'));
    expect(table).toMatch(/^Total +36$/m);
  });

  it('gets the values into a spreadsheet', async () => {
    const file = join(survivor.dataDir, 'readings.csv');
    await documented(survivor, 'data export --from 7d --output', file);
    const rows = parse<Record<string, string>>(readFileSync(file), { columns: true, bom: true });
    const valuesOf = (device: string, metric: string): number[] =>
      rows.filter((row) => row['device'] === device && row['metric'] === metric).map((row) => Number(row['value']));
    expect(valuesOf('freezer', 'temperature')).toEqual([61, -18, -18.5, -19, -20]);
    expect(valuesOf('cellar', 'temperature~raw')).toEqual([21.7, -127, 22.7, 85]);
    expect(valuesOf('heater', 'energy')).toHaveLength(73);
    expect(rows.find((row) => row['device'] === 'heater')?.['time']).toMatch(/^\d{4}-\d\d-\d\d 00:00:00$/);
  });

  it('has sent every reading to a script', async () => {
    await eventually(async () => expect(streamed.size).toBe(sent));
    expect(streamedOf('cellar')).toEqual([20.7, 21, null, 22, null]);
    expect(streamedOf('freezer')).toEqual([-18, 61, -18.5, -20]);
    expect(streamedOf(NEW_SENSOR)).toEqual([-19]);
    expect(streamedOf('heater', 'energy')).toHaveLength(73);
  });

  it('has the changes on the node that returns, and stays balanced', async () => {
    await leader.up();
    await settled(async () => {
      const { code, stdout } = await lattice('status', '--data', leader.dataDir);
      expect(code, stdout).toBe(0);
      expect(await documented(leader, 'data edits')).not.toMatch(/waiting/i);
      expect(await stored(leader, 'freezer')).toEqual([61, -18, -18.5, -19, -20]);
      expect(await stored(leader, NEW_SENSOR)).toEqual([]);
    });
  });
});
