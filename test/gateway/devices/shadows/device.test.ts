import mqtt from 'mqtt';
import { expect, test } from 'vitest';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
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
