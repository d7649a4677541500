import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { connectClient } from '../../../cli/clients/mqtt.ts';
import { loadSecrets, saveEndpoints } from '../../../core/site/local-mesh/index.ts';
import { CONNACK, CONNECT_TYPE, type FakeBroker, fakeBroker } from '../support/fake-broker.ts';

let data: string;
let broker: FakeBroker;
/** The last CONNECT packet that the broker received. */
let told: string;
beforeEach(async () => {
  data = await mkdtemp(join(tmpdir(), 'lattice-account-'));
  broker = await fakeBroker((type, packet, socket) => {
    if (type !== CONNECT_TYPE) return;
    told = packet.toString('latin1');
    socket.write(CONNACK);
  });
});
afterEach(async () => {
  broker.close();
  await rm(data, { recursive: true });
});

it.each([
  ['gives the account of the operator to a broker of the mesh', 0, true],
  ['gives it to no other broker', 1, false],
])('%s', async (_, portsAway, isGiven) => {
  const { username, password } = (await loadSecrets(data)).operator;
  await saveEndpoints(data, {
    ready: true,
    console: '',
    username,
    password,
    site: 'home',
    dataDir: data,
    gateways: [],
    brokers: [{ id: 'broker-1', host: '127.0.0.1', port: broker.port + portsAway, wsPort: 1, pid: 0 }],
    store: { url: 'http://127.0.0.1:1', db: 'lattice', pid: 0 },
  });
  const client = await connectClient({ data, broker: broker.url });
  await client.endAsync(true);
  expect(told.includes(password)).toBe(isGiven);
});
