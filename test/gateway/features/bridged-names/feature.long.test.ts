import { expect, it } from 'vitest';
import { basicAuthHeader } from '../../../../core/auth/index.ts';
import { accountWriter } from '../../../broker/support/accounts.ts';
import { connect, credentials, OPERATOR, startBroker } from '../../../broker/support/harness.ts';
import { eventually } from '../../../support/eventually.ts';
import { firstOf } from '../../../support/tier.ts';
import { OPERATOR as ADMIN, gatewayAt } from '../../lone-gateway.ts';

const ROOM = 'mesh/v1/home/cold-room';
const bridge = (port: number, direction: string, protocolVersion: number) => ({
  bridges: [
    {
      id: 'shop',
      url: `mqtt://127.0.0.1:${port}`,
      ...OPERATOR,
      protocolVersion,
      ...(protocolVersion === 4 && { clientId: 'any' }),
      routes: ['mesh/v1/home/+/state', 'mesh/v1/home/+/availability', 'tele/#', 'zigbee2mqtt/#', 'rtl_433/#'].map(
        (filter) => ({ direction, filter }),
      ),
    },
  ],
});
const FIRMWARE: [topic: string, device: string, payload: (value: number) => object][] = [
  ['tele/plug/SENSOR', 'plug', (Temperature) => ({ AM2301: { Temperature } })],
  ['zigbee2mqtt/door', 'door', (temperature) => ({ temperature })],
  ['rtl_433/pi/events', 'Nexus-TH.7', (temperature_C) => ({ model: 'Nexus-TH', id: 7, temperature_C })],
];

it.each(
  firstOf([
    ['in', 5, 'shop'],
    ['out', 5, OPERATOR.username],
    ['out', 4, OPERATOR.username],
  ]),
)('keeps the devices of a bridge (%s, MQTT level %i) apart from local ones', async (direction, version, prefix) => {
  const first = await startBroker();
  const second = await startBroker(bridge(first.port, direction, version));
  const [farm, shop] = direction === 'in' ? [second, first] : [first, second];
  await (await accountWriter(farm.port))('cold-room', { role: 'device', isRemoved: false });
  const { url } = await gatewayAt(farm.port, undefined, { trustedAccounts: [OPERATOR.username, '$bridge/shop'] });
  const headers = { authorization: basicAuthHeader(ADMIN.username, ADMIN.password) };
  const get = async (path: string) => (await fetch(url + path, { headers })).json();
  const reads = (device: string, temperature: number, more = {}) =>
    eventually(async () =>
      expect(await get(`/devices/home/${device}`)).toMatchObject({ metrics: { temperature }, ...more }),
    );
  const publisher = async (port: number, login: object) => {
    const { mqtt: client } = await connect(port, login);
    return (topic: string, body: object | string) =>
      client.publishAsync(topic, typeof body === 'string' ? body : JSON.stringify(body), { qos: 1, retain: true });
  };
  const room = await publisher(farm.port, credentials('device', 'cold-room'));
  const [local, remote] = [await publisher(farm.port, OPERATOR), await publisher(shop.port, OPERATOR)];

  // Just after a bridge connects, a topic's first retained message counts as an old one.
  for (const temperature of [18, 19]) await remote('mesh/v1/home/till/state', { temperature });
  await reads('till', 19);
  await room(`${ROOM}/availability`, 'online');
  await room(`${ROOM}/state`, { temperature: 3 });
  await remote(`${ROOM}/availability`, 'offline');
  for (const temperature of [8, 9]) await remote(`${ROOM}/state`, { temperature });
  await reads(`${prefix}.cold-room`, 9);
  await reads('cold-room', 3, { availability: 'online' });
  for (const [topic, device, payload] of FIRMWARE) {
    await local(topic, payload(1));
    await reads(device, 1);
    for (const value of [2, 3, 4]) await remote(topic, payload(value));
    await reads(`${prefix}.${device}`, 4);
    await reads(device, 1);
  }
  await local('mesh/v1/home/till/state', { temperature: 30 });
  await reads('local.till', 30);
  await reads('till', 19);
  await eventually(async () =>
    expect(JSON.stringify(await get('/status'))).toContain(`device rename ${prefix}.cold-room`),
  );

  const topics: string[] = [];
  const { mqtt: client } = await connect(farm.port, OPERATOR);
  await client.on('message', (topic) => topics.push(topic)).subscribeAsync(`mesh/v1/home/${prefix}.cold-room/state`);
  await eventually(async () => {
    await remote(`${ROOM}/state`, { temperature: 10 });
    expect(topics).not.toEqual([]);
  });
  await reads(`${prefix}.cold-room`, 10);
});
