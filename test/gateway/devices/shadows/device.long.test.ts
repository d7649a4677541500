import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import mqtt from 'mqtt';
import { expect, test, vi } from 'vitest';
import { fleetSet } from '../../../../cli/commands/fleet/fleet.ts';
import { shadowSet } from '../../../../cli/commands/shadow/shadow.ts';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { saveEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { connect } from '../../../../library/index.ts';
import { cleanup, credentials, SITE, startBroker } from '../../../broker/support/harness.ts';
import { eventually } from '../../../support/eventually.ts';
import { gatewayAt, OPERATOR } from '../../lone-gateway.ts';

test('a device on a real broker gets its delta from a real gateway, and its report appears in the API', async () => {
  const { port } = await startBroker();
  const url = `${(await gatewayAt(port)).url}/devices/${SITE}/lamp/shadow`;
  const headers = {
    authorization: basicAuthHeader(OPERATOR.username, OPERATOR.password),
    'content-type': 'application/json',
  };
  const read = async () => (await fetch(url, { headers })).json();
  const account = credentials('device', 'lamp');
  const device = await mqtt.connectAsync(`mqtt://127.0.0.1:${port}`, { ...account, reconnectPeriod: 0 });
  cleanup(() => device.endAsync(true));
  const own = `mesh/v1/${SITE}/lamp`;
  const heard = new Map<string, unknown>();
  device.on('message', (topic, payload) => heard.set(topic.slice(own.length + 1), JSON.parse(payload.toString())));
  await device.subscribeAsync(`${own}/shadow/#`, { qos: 1 });

  const body = JSON.stringify({ state: { desired: { on: true, level: 3 } } });
  await eventually(async () => expect((await fetch(url, { method: 'POST', headers, body })).status).toBe(200));
  await eventually(() =>
    expect(heard.get('shadow/update/delta')).toMatchObject({ version: 1, state: { on: true, level: 3 } }),
  );
  await device.publishAsync(`${own}/shadow/update`, '{"state":{"reported":{"on":true,"level":2}}}', { qos: 1 });
  await eventually(() => expect(heard.get('shadow/update/delta')).toMatchObject({ state: { level: 3 } }));
  await eventually(() =>
    expect(heard.get('shadow/update/accepted')).toMatchObject({ state: { reported: { on: true, level: 2 } } }),
  );
  expect(await read()).toMatchObject({ state: { reported: { on: true, level: 2 }, delta: { level: 3 } } });

  // A device may not set its own desired state.
  const closed = new Promise<void>((resolve) => device.once('close', () => resolve()));
  device.publish(`${own}/shadow/set`, '{"state":{"desired":{"level":2}}}', { qos: 0 });
  await closed;
  expect(await read()).toMatchObject({ version: 1, state: { desired: { level: 3 } } });
});

test('the command line names the setting that a library device refuses, and a deletion restores the default', async () => {
  const { port } = await startBroker();
  const gateways = [{ id: 'gateway-1', http: (await gatewayAt(port)).url, pid: 0 }];
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-settings-'));
  cleanup(() => rmSync(dataDir, { recursive: true }));
  const unused = { brokers: [], store: { url: '', db: '', pid: 0 }, console: '' };
  await saveEndpoints(dataDir, { ...unused, ...OPERATOR, ready: true, dataDir, site: SITE, gateways });
  const { username, password } = credentials('device', 'gh');
  const login = { url: `mqtt://127.0.0.1:${port}`, username, password, site: SITE, device: 'gh' };
  const device = await connect({ ...login, dataDir, time: 'system', settings: { min: 10, max: 20 } });
  cleanup(() => device.close());
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const warned = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  cleanup(() => vi.restoreAllMocks());
  const options = { data: dataDir, json: false };

  await eventually(async () => {
    warned.mockClear();
    expect(await fleetSet(options, ['gh/min', '3', 'gh/max', 'oops'])).toBe(1);
    expect(warned.mock.calls).toEqual([[expect.stringMatching(/gh refused max: .*expected number/)]]);
  });
  expect(device.settings).toEqual({ min: 3, max: 20 });
  await eventually(async () => expect(await shadowSet(options, 'gh', ['max', 'wrong'])).toBe(1));
  warned.mockClear();
  expect(await shadowSet(options, 'gh', ['max', '30'])).toBe(0);
  expect(warned.mock.calls.join()).not.toContain('refused');
  await shadowSet(options, 'gh', ['min', 'null']);
  await eventually(() => expect(device.settings).toEqual({ min: 10, max: 30 }));

  expect(await shadowSet(options, 'plug', ['min', '4'])).toBe(0);
  expect(warned.mock.calls.join()).toContain('plug has not reported any settings');
  await device.close();
  await eventually(async () => {
    await shadowSet(options, 'gh', ['max', 'null']);
    expect(warned.mock.calls.join()).toContain('gh is offline');
  });
});
