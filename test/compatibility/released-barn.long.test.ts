import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { MINUTE_MS } from '../../core/base/time/units.ts';
import { LossMarker } from '../../core/device/uplink/loss-marker.ts';
import { openKnownNodes } from '../../core/device/uplink/nodes.ts';
import { keyPinOf } from '../../core/net/links/index.ts';
import { openSettings } from '../../firmware-shim/settings.ts';
import { scratchFolder } from '../core/base/wal/support.ts';
import { eventually } from '../support/eventually.ts';
import { TestClock, TestNode } from '../support/in-process/index.ts';
import type { TestMesh } from '../support/mesh.ts';
import { outputOf } from './aged-scenario.ts';
import {
  ADDRESS,
  type Barn,
  CONSUMPTION,
  MOVED_BROKER,
  postUsers,
  RECORDED_MS,
  SHIM,
  send,
  writeLines,
  ZIGBEE,
  zigbeeLists,
  zwaveMessages,
} from './barn-scenario.ts';
import { backupOf, extractData, releases } from './releases.ts';
import { connectTo } from './scenario.ts';
import { HISTORY, prepareNode, recordedSite, rows } from './serve-scenario.ts';

async function expectOutputs(node: TestMesh, outputs: Record<string, unknown[]>): Promise<void> {
  for (const [line, output] of Object.entries(outputs))
    await eventually(async () => expect(await outputOf(node, line), line).toMatchObject(output));
}

describe.each(releases('barn.tar.gz'))('the optional data of %s', (release) => {
  const barn = recordedSite<Barn>(release, 'barn.tar.gz');
  let clock: TestClock;
  let node: TestNode;

  beforeAll(async () => {
    clock = TestClock.install(RECORDED_MS + MINUTE_MS);
    node = await TestNode.prepare();
    extractData(release, node.dataDir, 'barn.tar.gz');
    await node.up('--listen', '127.0.0.1');
  });
  afterAll(() => node.destroy().finally(() => clock.uninstall()));

  const expectValues = (device: string, field: string, expected: unknown[]) =>
    eventually(async () => {
      const stored = await rows(node, `SELECT "${field}" FROM reading WHERE device = '${device}'`);
      expect(stored.map(([, value]) => value)).toEqual(expected);
    });
  const expectFinding = (text: string) => eventually(() => expect(node.cli('status')).rejects.toThrow(text));

  it('raises the alert for a late reading that was waiting', async () => {
    await clock.advance(MINUTE_MS, { stepMs: 1_000 });
    await eventually(async () =>
      expect((await node.json('alert list')).active).toMatchObject([{ rule: 'burst', state: 'firing' }]),
    );
  });

  it('notices that it has left the address that its devices were given', async () => {
    const { keyValues } = await eventually(() => node.json('kv get lattice/addresses'));
    expect(JSON.parse(keyValues[0].value).moves).toMatchObject([{ from: ADDRESS }]);
  });

  it('reports the vanished snapshot', () => expectFinding('are damaged, unreadable or gone'));

  it('stores the journalled uploads of an InfluxDB client and rtl_433 once, also if they are repeated', async () => {
    const devices = ['flows.hall', 'flows.Nexus-TH.1.7'];
    for (const device of devices) await expectValues(device, 'temperature', [1]);
    await writeLines(node, barn, 1, RECORDED_MS);
    await writeLines(node, barn, 2, RECORDED_MS + 1_000);
    for (const device of devices) await expectValues(device, 'temperature', [1, 2]);
  });

  it("accepts collectd's uploads", async () => {
    await postUsers(node, barn, 2, RECORDED_MS + 1_000);
    await expectValues('server', 'users', [1, 2]);
  });

  it("converts a Tasmota's change by the unit that it last stated", async () => {
    await send(node, barn, 'boiler', ['tele/boiler/SENSOR', { DS18B20: { Temperature: 32 } }]);
    await expectValues('boiler', 'temperature', [100, 0]);
  });

  it("sends an automation's commands to the renamed Zigbee devices", async () => {
    const { client, messages } = await connectTo(node, { username: 'z2m', password: barn.passwords['z2m']! });
    onTestFinished(() => client.endAsync());
    await client.subscribeAsync('zigbee2mqtt/+/set', { qos: 1 });
    await send(node, barn, 'well', ['mesh/v1/home/well/state', { level: 5 }]);
    await eventually(() =>
      expect(new Set(messages.filter(({ payload }) => payload.includes('ON')).map(({ topic }) => topic))).toEqual(
        new Set([ZIGBEE.pump, ZIGBEE.lamp].map((address) => `zigbee2mqtt/${address}/set`)),
      ),
    );
  });

  it('follows further renames by the stored ids', async () => {
    const states = [
      ['zigbee2mqtt/door-3', { temperature: 3 }],
      ['zigbee2mqtt/lights-3', { brightness: 3 }],
    ] as [string, object][];
    await send(node, barn, 'z2m', ...zigbeeLists('-3'), ...states);
    await expectValues('z2m.door', 'temperature', [0, 2, 3]);
    await expectValues('z2m.lights', 'brightness', [3]);
    await send(node, barn, 'zwave', ...zwaveMessages('Chest', 2));
    await expectValues('zwave.zwave_node5', 'temperature', [1, 2]);
  });

  it('has the roles, costs and stored consumption of its meters', async () => {
    await eventually(() => node.cli('jobs run consumption'));
    expect(await rows(node, CONSUMPTION)).toEqual(barn.consumption);
    await expectOutputs(node, barn.outputs);
  });

  it('accepts its install line', async () => {
    const response = await fetch(node.endpoints.gateways[0]!.http + barn.installPath, { method: 'POST' });
    expect(response.status, await response.text()).toBe(200);
  });

  it('has a hub that knows its meters and prices while the site is offline', async () => {
    const hub = await TestNode.prepare();
    onTestFinished(() => hub.destroy());
    extractData(release, hub.dataDir, 'barn-hub.tar.gz');
    await hub.up();
    await expectOutputs(hub, barn.hubOutputs);
  });

  it("has a shim's settings, learned broker and unsent loss report", async () => {
    const dataDir = join(node.dataDir, SHIM.dataDir);
    const settings = await openSettings(join(dataDir, 'settings.json'), expect.unreachable);
    expect(settings.current).toEqual({ discovery: false });
    const nodes = await openKnownNodes({ ...SHIM, dataDir }, { clock, log: console });
    expect(nodes.last?.url).toBe(MOVED_BROKER);
    const reports: unknown[] = [];
    const link = { isUp: true, publish: (_kind: string, payload: string) => reports.push(JSON.parse(payload)) };
    const marker = new LossMarker({ link, markerPath: join(dataDir, 'unsaved') });
    await marker.load();
    marker.publish();
    expect(reports).toEqual([{ cause: 'SHIM_MEMORY_LOST', id: 'cut-1', fromMs: RECORDED_MS - 10_000 }]);
  });
});

describe.each(releases('trial.tar.gz'))('the backup of %s', (release) => {
  it('restores both TLS keys of the server', async () => {
    const [original, node] = [await scratchFolder(), await TestNode.prepare()];
    onTestFinished(() => node.destroy());
    extractData(release, original, 'serve.tar.gz');
    await node.cli('restore', backupOf(release, 'site.backup'));
    await node.up();
    const pinsIn = (folder: string): string[] =>
      ['server.pem', 'server-rsa.pem'].map((name) =>
        keyPinOf(new X509Certificate(readFileSync(join(folder, 'node', name))).publicKey),
      );
    await eventually(() => expect(pinsIn(node.dataDir)).toEqual(pinsIn(original)));
  });

  it('stays a trial copy if the release restored it as one', async () => {
    // A trial copy confines its whole process.
    const node = await prepareNode();
    onTestFinished(() => node.destroy());
    extractData(release, node.dataDir, 'trial.tar.gz');
    await node.up();
    expect(await rows(node, `SELECT temperature FROM reading WHERE device = 'freezer'`)).toHaveLength(HISTORY.length);
    const password = recordedSite(release, 'serve.tar.gz').passwords['freezer']!;
    await expect(connectTo(node, { username: 'freezer', password })).rejects.toThrow();
  });
});
