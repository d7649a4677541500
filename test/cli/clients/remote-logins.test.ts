import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { openSite } from '../../../cli/clients/site.ts';
import { fleetTarget } from '../../../cli/commands/sim/fleet-target.ts';
import { newFolder } from '../../broker/support/store.ts';

/** The data folder of a site with a second node and a floating address. Nothing connects to them. */
async function siteFolder(): Promise<string> {
  const dataDir = await newFolder();
  const endpoints = {
    ready: true,
    site: 'home',
    dataDir,
    brokers: [{ id: 'broker-1', host: '127.0.0.1', port: 1883, wsPort: 9001, tlsPort: 8883, pid: 0 }],
    gateways: [{ id: 'gateway-2', http: 'https://node-2.example:8181', pid: 0 }],
    store: { url: 'http://127.0.0.1:8086', db: 'lattice', pid: 0 },
    floatingAddress: '192.0.2.9',
    console: '',
    ca: '',
    username: 'operator',
    password: 'secret',
  };
  writeFileSync(join(dataDir, 'mesh.json'), JSON.stringify(endpoints));
  return dataDir;
}

it("sends the operator's password to the floating address only over TLS", async () => {
  const target = await fleetTarget({ data: await siteFolder(), broker: ['mqtt://192.0.2.9:1883'] });
  expect(target).toMatchObject({ brokers: ['mqtts://192.0.2.9:1883'], dialectLogin: { username: 'operator' } });
});

it("sends any user's password to the site's other gateways only over TLS", async () => {
  vi.stubEnv('LATTICE_USERNAME', 'ada').stubEnv('LATTICE_PASSWORD', 'secret');
  onTestFinished(() => void vi.unstubAllEnvs());
  const gateway = ['node-2.example', '192.0.2.9', '127.0.0.1', 'other.example'].map((host) => `http://${host}:8181`);
  const { target } = openSite({ data: await siteFolder(), gateway, json: false });
  expect(target.gateways.map((url) => url.startsWith('https:'))).toEqual([true, true, false, false]);
});
