import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { AccountDirectory, Authenticator, accountTopic } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { followAccounts, markAccountsPending } from '../../../../core/site/accounts/index.ts';
import { removeDevice } from '../../../broker/support/accounts.ts';
import { connect, credentials, SITE_KEY, startBroker } from '../../../broker/support/harness.ts';
import { newFolder } from '../../../broker/support/store.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';

it('fails over to a live broker, restarts from its cache, and catches up with a lifted lock-out', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-accounts-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const { port } = await startBroker();
  const brokers = [await freePort(), port].map((each) => `mqtt://127.0.0.1:${each}`);
  const open = () => {
    const directory = new AccountDirectory([]);
    const follower = followAccounts({
      site: 'home',
      siteKey: SITE_KEY,
      directory,
      brokers,
      dataDir,
      clock: systemClock,
    });
    onTestFinished(follower.stop);
    return { ...follower, revoked: () => ['removed', 'locked'].filter((device) => directory.isRevoked(device, 1)) };
  };
  const { mqtt: client } = await connect(port);
  const retain = (topic: string, payload: Buffer | string) =>
    client.publishAsync(topic, payload, { qos: 1, retain: true });
  await removeDevice(port, 'removed');
  await retain('mesh/v1/home/locked/access', '{"issuedSince":2}');
  const first = open();
  first.start();
  await eventually(() => expect(first.revoked()).toEqual(['removed', 'locked']));
  await first.stop();

  await retain('mesh/v1/home/locked/access', '');
  const second = open();
  expect(second.revoked()).toEqual(['removed', 'locked']);
  second.start();
  await eventually(() => expect(second.revoked()).toEqual(['removed']));
});

it.each([
  ['emptied', () => ''],
  ['changed in a record', (text: string) => text.replace('/removed"', '/remoted"')],
])('refuses logins until a broker answers, if a cache without a mirror was %s', async (_, damage) => {
  const [dataDir, { port }] = [await newFolder(), await startBroker()];
  const open = () => {
    const keys = { siteKey: SITE_KEY, clock: systemClock };
    const authenticator = new Authenticator({ ...keys, accounts: [] });
    const { directory } = authenticator;
    const follower = followAccounts({
      ...keys,
      site: 'home',
      directory,
      brokers: [`mqtt://127.0.0.1:${port}`],
      dataDir,
    });
    onTestFinished(follower.stop);
    const logins = [
      credentials('device', 'removed'),
      credentials('device', 'kept'),
      credentials('gateway', 'gateway-1'),
    ];
    const outcomes = () =>
      Promise.all(logins.map(async (login) => (await authenticator.login({ ...login, address: '::1' })).outcome));
    return { ...follower, directory, outcomes };
  };
  await removeDevice(port, 'removed');
  const first = open();
  first.start();
  await expect.poll(() => first.directory.records.size).toBe(1);
  await first.stop();
  const file = join(dataDir, 'accounts.json');
  rmSync(`${file}.mirror`);
  writeFileSync(file, damage(readFileSync(file, 'utf8')));

  const second = open();
  expect(await second.outcomes()).toEqual(['throttled', 'throttled', 'known']);
  second.start();
  await expect.poll(() => second.outcomes()).toEqual(['wrong', 'known', 'known']);
  await second.stop();
  expect(await open().outcomes()).toEqual(['wrong', 'known', 'known']);
});

it("starts from another part's cache if its own is missing", async () => {
  const [meshDir, { port }] = [await newFolder(), await startBroker()];
  writeFileSync(join(meshDir, 'secrets.json'), '{}');
  const open = (part: string) => {
    const directory = new AccountDirectory([]);
    const place = { brokers: [`mqtt://127.0.0.1:${port}`], dataDir: join(meshDir, part) };
    const follower = followAccounts({ site: 'home', siteKey: SITE_KEY, directory, ...place, clock: systemClock });
    onTestFinished(follower.stop);
    return { ...follower, isRevoked: () => directory.isRevoked('removed', 1) };
  };
  await removeDevice(port, 'removed');
  const gateway = open('gateway-1');
  gateway.start();
  await expect.poll(() => gateway.isRevoked()).toBe(true);
  await gateway.stop();
  expect(open('store').isRevoked()).toBe(true);
});

it('is incomplete on a node that has joined, until a broker has sent the accounts', async () => {
  const [meshDir, { port }] = [await newFolder(), await startBroker()];
  writeFileSync(join(meshDir, 'secrets.json'), '{}');
  mkdirSync(join(meshDir, 'node'));
  await markAccountsPending(join(meshDir, 'node'));
  const directory = new AccountDirectory([]);
  const place = { brokers: [`mqtt://127.0.0.1:${port}`], dataDir: join(meshDir, 'store') };
  const follower = followAccounts({ site: 'home', siteKey: SITE_KEY, directory, ...place, clock: systemClock });
  onTestFinished(follower.stop);
  expect(directory.isComplete).toBe(false);
  follower.start();
  await expect.poll(() => directory.isComplete).toBe(true);
});

it('hides account records from operators', async () => {
  const { mqtt: client } = await connect((await startBroker()).port);
  await expect(client.subscribeAsync(accountTopic('home', '+'))).rejects.toThrow('Subscribe error');
});
