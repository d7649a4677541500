import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { loadSecrets, saveEndpoints } from '../../../core/site/local-mesh/index.ts';
import { pskOf } from '../../../firmware-shim/flash/plan/wifi.ts';
import { identitiesOf } from '../../../firmware-shim/flash/settings.ts';

const prompter = { ask: async () => '', secret: async () => '', close() {} };
let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lattice-settings-'));
  await writeFile(join(folder, 'key'), 'a site key of some length\n');
});
afterEach(() => rm(folder, { recursive: true }));

it.each(['192.168.1.10', '192.168.1.10:1883', 'tcp://192.168.1.10', 'mqtt://fd00::5:1883'])(
  'no card is written with the broker %s, with which its shim would never start',
  async (broker) => {
    const options = { data: folder, name: 'kitchen', count: 1, user: 'pi', siteKeyFile: join(folder, 'key') };
    expect(await identitiesOf({ ...options, broker: ['mqtt://[fd00::5]:1883'] }, prompter, () => {})).toHaveLength(1);
    await expect(identitiesOf({ ...options, broker: [broker] }, prompter, () => {})).rejects.toMatchObject({
      code: 'USAGE',
    });
  },
);

it('keeps the spaces of a passphrase, and refuses a country, SSID or user that the Pi would', async () => {
  await writeFile(join(folder, 'wifi'), ' pass phrase \r\n');
  await writeFile(join(folder, 'id.pub'), 'ssh-ed25519 AAAA\n');
  const options = {
    data: folder,
    name: 'kitchen',
    count: 1,
    user: 'pi',
    siteKeyFile: join(folder, 'key'),
    wifiSsid: 'Home',
    wifiCountry: 'no',
    wifiPasswordFile: join(folder, 'wifi'),
    broker: ['mqtt://127.0.0.1:1883'],
    sshKey: [join(folder, 'id.pub')],
  };
  const identities = (changes: object) => identitiesOf({ ...options, ...changes }, prompter, () => {});
  expect(await identities({})).toMatchObject([{ wifi: { country: 'NO', psk: pskOf('Home', ' pass phrase ') } }]);
  expect(await identities({ wifiWpa3: true })).toMatchObject([{ wifi: { psk: ' pass phrase ', isWpa3: true } }]);
  for (const name of ['store', 'gateway-2', 'lattice-admin'])
    await expect(identities({ name })).rejects.toThrow('reserved');
  await expect(identities({ name: 'broker', count: 2 })).rejects.toThrow('broker-1 is reserved');
  for (const wifiCountry of ['UK', 'EU', 'XX', 'DEU'])
    await expect(identities({ wifiCountry })).rejects.toThrow('ISO 3166');
  for (const user of ['root', 'a b', '-x']) await expect(identities({ user })).rejects.toThrow('--user');
  await expect(identities({ wifiSsid: '' })).rejects.toThrow('1 to 32 bytes');
});

it('writes the advertised broker with TLS by default, and warns of one where the mesh does not listen', async () => {
  await loadSecrets(folder);
  await saveEndpoints(folder, {
    ready: true,
    gateways: [],
    console: '',
    username: '',
    password: '',
    site: 'home',
    dataDir: folder,
    store: { url: '', db: 'lattice', pid: 1 },
    brokers: [{ id: 'broker-1', host: '127.0.0.1', listen: '0.0.0.0', port: 1883, wsPort: 9001, pid: 1 }],
    advertise: 'fd00::5',
    ca: 'PEM',
    deviceHosts: ['fd00::5'],
  });
  const options = { data: folder, name: 'kitchen', count: 1, user: 'pi' };
  const warn = vi.fn();
  expect(await identitiesOf(options, prompter, warn)).toMatchObject([
    { brokers: ['mqtts://[fd00::5]:1883'], ca: 'PEM' },
  ]);
  expect(await identitiesOf({ ...options, tls: false }, prompter, warn)).toMatchObject([
    { brokers: ['mqtt://[fd00::5]:1883'], ca: undefined },
  ]);
  expect(warn).not.toHaveBeenCalled();
  await identitiesOf({ ...options, broker: ['mqtt://[fd00::5]:1999'] }, prompter, warn);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('does not listen at mqtt://[fd00::5]:1999'));
});
