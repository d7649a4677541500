import { expect, it, onTestFinished } from 'vitest';
import {
  Authenticator,
  accountKeyOf,
  accountTopic,
  consoleCredentials,
  decodeAccount,
  derivedPassword,
  encodeAccount,
  loginPassword,
  ownLogin,
  storeCredentials,
} from '../../../core/auth/index.ts';
import { systemClock as clock } from '../../../core/base/time/index.ts';
import { followAccounts } from '../../../core/site/accounts/index.ts';
import { meshConfigs, planMesh } from '../../../core/site/local-mesh/index.ts';
import { accountWriter } from '../../broker/support/accounts.ts';
import { connect, SITE_KEY, startBroker } from '../../broker/support/harness.ts';

const keys = { siteKey: SITE_KEY };
const store = storeCredentials(keys, 'store-1', ['gateway-1']);

it('generates no store or console configuration with the site key or a password of another process', () => {
  const layout = planMesh({ brokers: 2, gateways: 2, stores: 2, devices: 0, demo: false, portBase: 24_000 });
  const operator = { username: 'operator', password: 'operator-password', passwordHash: 'scrypt$a$b' };
  const configs = meshConfigs(layout, { ...keys, operator, consoleToken: 'token' }, 'data');
  const passwords = configs.map(({ name }) => derivedPassword(SITE_KEY, 'gateway', name));
  const limited = configs.filter(({ kind }) => kind === 'store' || kind === 'console');
  expect(limited).toHaveLength(3);
  for (const secret of [SITE_KEY, operator.password, ...passwords])
    expect(JSON.stringify(limited)).not.toContain(secret);
});

it('accepts only the machine logins that it has verifiers for', async () => {
  const authenticator = new Authenticator({ accounts: [], credentials: store, clock });
  const login = (role: 'store' | 'gateway' | 'console' | 'device', username: string) =>
    authenticator.login({ address: '::1', username, password: loginPassword(SITE_KEY, role, username) });
  expect(await login('store', 'gateway-1')).toMatchObject({ identity: { role: 'store' } });
  expect(await login('gateway', 'gateway-1')).toMatchObject({ identity: { role: 'gateway' } });
  expect(await login('console', 'console')).toMatchObject({ identity: { role: 'console' } });
  expect(await login('gateway', 'gateway-2')).toEqual({ outcome: 'wrong' });
  expect(await login('device', 'gateway-1')).toEqual({ outcome: 'wrong' });
});

it('refuses a record that decrypts but has the signature of another key', () => {
  const topic = accountTopic('home', 'eve');
  const payload = encodeAccount('another key', topic, { role: 'device', isRemoved: false, updatedMs: 1 });
  const mixed = `${accountKeyOf('another key').split('.')[0]}.${accountKeyOf(SITE_KEY).split('.')[1]}`;
  expect(() => decodeAccount(mixed, topic, payload)).toThrow('invalid signature');
});

it.each([store, consoleCredentials(keys)])('follows account changes as $username', async (credentials) => {
  const { port } = await startBroker();
  const { directory } = new Authenticator({ accounts: [], credentials, clock });
  const brokers = [`mqtt://127.0.0.1:${port}`];
  const follower = followAccounts({ site: 'home', credentials, directory, brokers, dataDir: undefined, clock });
  onTestFinished(follower.stop);
  follower.start();
  await (await accountWriter(port))('grafana', { role: 'reader', passwordHash: 'scrypt$a$b' });
  await expect.poll(() => [...directory.users.keys()]).toEqual(['grafana']);
});

it("gives a store's login no readings and no publishing at a broker", async () => {
  const broker = await startBroker();
  const { mqtt } = await connect(broker.port, ownLogin({ credentials: store }, 'store', 'store-1'));
  await expect(mqtt.subscribeAsync('mesh/v1/home/+/state')).rejects.toThrow('Subscribe error');
  const closed = new Promise<void>((resolve) => mqtt.once('close', resolve));
  mqtt.publish(accountTopic('home', 'eve'), 'x', { qos: 1, retain: true }, () => {});
  await closed;
});
