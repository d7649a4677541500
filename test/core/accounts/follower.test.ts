import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { followAccounts } from '../../../core/accounts/index.ts';
import { AccountDirectory, accountTopic } from '../../../core/auth/index.ts';
import { systemClock } from '../../../core/time/index.ts';
import { removeDevice } from '../../broker/support/accounts.ts';
import { connect, SITE_KEY, startBroker } from '../../broker/support/harness.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/free-port.ts';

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

it('hides account records from operators', async () => {
  const { mqtt: client } = await connect((await startBroker()).port);
  await expect(client.subscribeAsync(accountTopic('home', '+'))).rejects.toThrow('Subscribe error');
});
