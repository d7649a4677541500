import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, it, onTestFinished } from 'vitest';
import { callSite } from '../../cli/clients/gateway-api.ts';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { loadConfig } from '../../core/base/config/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { AUTOMATIONS } from '../../core/operations/automations.ts';
import { BACKUPS } from '../../core/operations/backups.ts';
import { BOARDS } from '../../core/operations/boards.ts';
import { DELIVERY } from '../../core/operations/delivery.ts';
import { PRICES } from '../../core/operations/prices.ts';
import { configFile, writeConfig } from '../../core/site/local-mesh/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { shimConfigSchema, startShim } from '../../firmware-shim/index.ts';
import { extractData } from '../compatibility/releases.ts';
import { connectTo, DEVICES, type Recorded, storedRows } from '../compatibility/scenario.ts';
import { eventually } from '../support/eventually.ts';
import { TestMesh } from '../support/mesh.ts';
import { sweep } from '../support/tier.ts';

/**
 * Leaves a reading in the buffer of the demo's shim, the device-side agent that publishes readings. Call it while the brokers are stopped,
 * so that the shim cannot send the reading.
 */
async function bufferInShim(data: string, values: object): Promise<void> {
  const config = loadConfig(configFile(data, 'shim'), shimConfigSchema);
  const shim = await startShim(config, { log: pino({ level: 'silent' }) });
  const socket = connect(config.socketPath!);
  socket.write(`${JSON.stringify(values)}\n`);
  await once(socket, 'data');
  socket.destroy();
  await shim.stop();
}

it('takes over a 0.3.0 folder with queued readings, after a first attempt was killed', async () => {
  const mesh = await TestMesh.prepare();
  onTestFinished(() => mesh.destroy());
  const data = mesh.dataDir;
  extractData('0.3.0', data);
  const recorded: Recorded = JSON.parse(readFileSync(join(data, 'recorded.json'), 'utf8'));
  for (const folder of ['gateway-1/artifacts', 'logs']) rmSync(join(data, folder), { recursive: true, force: true });
  const shim = { device: 'in-shim', username: 'in-shim', password: recorded.passwords['in-shim'] };
  await writeConfig(data, { name: 'shim', kind: 'shim', config: { ...shim, dataDir: join(data, 'moved/shim') } });
  mesh.command = 'serve';
  const killed = mesh.up().catch(() => {});
  await eventually(() => expect(readFileSync(join(data, 'logs/gateway-2.log'), 'utf8')).not.toBe(''));
  const children = readFileSync(`/proc/${mesh.pid}/task/${mesh.pid}/children`, 'utf8').trim().split(' ');
  for (const pid of [mesh.pid, ...children]) process.kill(Number(pid), 'SIGKILL');
  await killed;
  expect(existsSync(join(data, 'node/node.json'))).toBe(false);

  await mesh.up();
  for (const device of DEVICES) expect(await storedRows(mesh, device), device).toHaveLength(10);
  await (await connectTo(mesh, { username: 'pump', password: recorded.passwords['pump']! })).client.endAsync();
  const [{ keyValues }] = recorded.outputs['kv get app/ --prefix'] as [{ keyValues: object[] }];
  expect(await mesh.json('kv get app/ --prefix')).toMatchObject({ keyValues });
  expect(readdirSync(join(data, 'gateway-1/artifacts'))).toHaveLength(1);
  expect((await callSite({ data }, DELIVERY.deadLetters)).total).toBe(1);
  expect(await callSite({ data }, DELIVERY.gaps)).toEqual({ gaps: [] });
});

it("takes over the demo after Ctrl-C, and removes only the demo's devices and rules, when asked", async () => {
  const mesh = await TestMesh.start('--devices', '1', '--gateways', sweep('2', '3'));
  onTestFinished(() => mesh.destroy());
  const site = { data: mesh.dataDir };
  const rules = async () => (await callSite(site, ALERTS.view)).rules.map(({ name }) => name).sort();
  await eventually(async () => expect((await callSite(site, PRICES.list)).prices.length).toBeGreaterThan(1));
  const { password } = await mesh.json('device add cellar');
  await callSite(site, ALERTS.add, { body: { name: 'frost', when: 'temperature < 0', device: 'cellar' } });
  const publish = async (temperature: number, broker: number): Promise<void> => {
    const { client } = await connectTo(mesh, { username: 'cellar', password }, broker);
    await client.publishAsync('mesh/v1/home/cellar/state', JSON.stringify({ temperature }), { qos: 1 });
    await client.endAsync();
  };
  await publish(1, 1);
  await callSite(site, BACKUPS.set, { at: mesh.endpoints.gateways[1]!, body: { schedule: 'off' } });
  await mesh.interrupt();
  await bufferInShim(site.data, { level: 7 });

  mesh.command = 'serve';
  await mesh.up();
  expect((await callSite(site, BACKUPS.get)).backups).toMatchObject({ gateway: 'gateway-1', schedule: 'off' });
  await eventually(async () => {
    const [series] = await queryStore(mesh.endpoints, "SELECT level FROM reading WHERE device = 'this-machine'");
    expect(series?.values.map(([, value]) => value)).toEqual([7]);
  });
  await eventually(async () => expect(await rules()).toEqual(['demo-battery', 'demo-warm', 'frost']));
  await mesh.interrupt();
  await mesh.up('--remove-demo');
  await publish(2, 0);
  expect(await rules()).toEqual(['frost']);
  expect((await callSite(site, AUTOMATIONS.view)).automations).toEqual([]);
  expect((await callSite(site, BOARDS.list)).boards).toEqual([]);
  expect((await callSite(site, PRICES.list)).prices).toEqual([]);
  await eventually(async () => {
    const [series] = await queryStore(mesh.endpoints, "SELECT temperature FROM reading WHERE device = 'cellar'");
    expect(series?.values.map(([, value]) => value)).toEqual([1, 2]);
    expect(await fullStatus(site.data)).toMatchObject({
      closed: true,
      brokers: [{ queued: 0 }],
      gateways: [{ devices: 1 }],
      delivery: { gaps: [], unknown: false, counts: { dropped: 0 } },
    });
  });
});
