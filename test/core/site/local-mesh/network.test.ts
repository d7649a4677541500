import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  meshConfigs,
  type NetworkChoice,
  planMesh,
  saveNetwork,
  settleNetwork,
} from '../../../../core/site/local-mesh/index.ts';
import { loadSecrets } from '../../../../core/site/local-mesh/secrets.ts';
import { fakeMachine } from '../../../support/fake-machine.ts';

let dataDir: string;
beforeEach(() => {
  dataDir = mkdtempSync(join(tmpdir(), 'lattice-network-'));
});
afterEach(() => rmSync(dataDir, { recursive: true }));

async function start(choice: NetworkChoice, machine = fakeMachine) {
  const network = await settleNetwork(dataDir, choice, machine);
  await saveNetwork(dataDir, network);
  return network;
}

it.each([
  [undefined, '127.0.0.1', ['127.0.0.1']],
  ['localhost', '127.0.0.1', ['127.0.0.1']],
  ['0.0.0.0', '0.0.0.0', ['192.168.1.10', '10.0.0.1']],
  ['[::]', '::', ['192.168.1.10', '10.0.0.1', 'fd00::10']],
  ['172.17.0.1', '172.17.0.1', ['172.17.0.1']],
  ['FD00:0::10', 'fd00::10', ['fd00::10']],
  ['hub.lan', '192.168.1.10', ['192.168.1.10']],
])('--listen %s binds %s', async (listen, bindAddress, deviceHosts) => {
  expect(await start({ listen })).toMatchObject({ bindAddress, deviceHosts });
});

it.each([
  [{ listen: '0.0.0.0:1883' }, /without a scheme, port/],
  [{ listen: '192.168.1.20' }, /not a routable address of this machine.*192.168.1.10 \(eth0\)/],
  [{ listen: 'nas.lan' }, /192.168.1.20, which is not an address of this machine/],
  [{ listen: 'hub' }, /127.0.1.1, which no device can reach/],
  [{ listen: 'typo' }, /does not resolve/],
  [{ advertise: 'hub.lan' }, /add --listen/],
  [{ listen: '::', advertise: '::' }, /wildcard/],
])('refuses %o', async (choice, message) => {
  await expect(start(choice)).rejects.toMatchObject({ code: 'USAGE', message: expect.stringMatching(message) });
});

it('remembers both options until the next --listen', async () => {
  await start({ listen: '0.0.0.0' });
  await start({ advertise: 'hub.example' });
  expect(await start({})).toMatchObject({ bindAddress: '0.0.0.0', deviceHosts: ['hub.example'] });
  await start({ listen: '127.0.0.1' });
  expect(await start({})).toMatchObject({ bindAddress: '127.0.0.1', deviceHosts: ['127.0.0.1'] });
});

it('refuses a remembered address that is gone', async () => {
  await start({ listen: '10.0.0.1' });
  await expect(start({}, { ...fakeMachine, interfaces: () => [] })).rejects.toThrow('saved --listen 10.0.0.1');
});

it('gives the advertised host to devices, and keeps internal traffic on loopback', async () => {
  const network = await start({ listen: '0.0.0.0', advertise: 'hub.example' });
  const layout = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: false, network });
  const configs = meshConfigs(layout, await loadSecrets(dataDir), dataDir);
  const internal = { listen: { host: '127.0.0.1' } };
  expect(Object.fromEntries(configs.map(({ kind, config }) => [kind, config]))).toMatchObject({
    broker: { listen: { advertise: ['mqtt://hub.example:1883', 'ws://hub.example:9001'] }, links: internal },
    gateway: {
      artifacts: { url: 'http://hub.example:8181' },
      broker: { url: 'mqtt://127.0.0.1:1883' },
      agreement: internal,
    },
    console: { listen: { names: expect.arrayContaining(['hub.example']) } },
  });
});
