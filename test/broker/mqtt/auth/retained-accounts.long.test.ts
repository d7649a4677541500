import { join } from 'node:path';
import { expect, it } from 'vitest';
import { createFederation } from '../../../../broker/federation/index.ts';
import { readAccounts, writeAccounts } from '../../../../core/accounts/index.ts';
import { AccountDirectory, type AccountRecord } from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/time/index.ts';
import { adminAccount } from '../../../../gateway/admin/accounts.ts';
import { editDevices } from '../../../../gateway/admin/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { connect, SITE_KEY, startBroker, startChain, type TestBroker } from '../../support/harness.ts';
import { newFolder } from '../../support/store.ts';

const SITE = { site: 'home', siteKey: SITE_KEY };
const REMOVED = { role: 'reader', isRemoved: true, updatedMs: 10 } as const;
const REFUSED = { code: 'PUBLISH_REFUSED' };

const admin = async ({ port }: TestBroker) => (await connect(port, adminAccount(SITE_KEY))).mqtt;
const write = async (broker: TestBroker, change: Partial<AccountRecord> = {}) =>
  writeAccounts([await admin(broker)], SITE, [['ada', { ...REMOVED, ...change }]]);
async function read(broker: TestBroker) {
  const [directory, client] = [new AccountDirectory([]), await admin(broker)];
  await readAccounts(client, { ...SITE, directory });
  await client.endAsync();
  return directory.records.get('ada');
}

it.each([9, 10])('keeps a removal of version 10 over an edit of version %i', async (updatedMs) => {
  const broker = await startBroker();
  await write(broker);
  await expect(write(broker, { isRemoved: false, updatedMs })).rejects.toMatchObject(REFUSED);
  await broker.stop();
  const restarted = await startBroker({}, {}, broker.dataDir);
  expect(await read(restarted)).toEqual(REMOVED);
  // A repeated request and a later change both succeed.
  await write(restarted);
  await write(restarted, { isRemoved: false, updatedMs: 11 });
});

it('sends a removal to a peer that missed it and has since accepted an older record', async () => {
  const folder = await newFolder();
  for (const [id, change] of Object.entries({ b1: {}, b2: { isRemoved: false, updatedMs: 9 } })) {
    const alone = await startBroker({ id }, {}, join(folder, id));
    await write(alone, change);
    await alone.stop();
  }
  const brokers = await startChain(2, {}, folder, {
    federate: (options) => createFederation({ ...options, limits: { retainedCompareMs: 300 } }),
  });
  await eventually(async () => expect(await Promise.all(brokers.map(read))).toEqual([REMOVED, REMOVED]));
});

it('refuses an edit that read the account before its removal', async () => {
  const broker = await startBroker();
  await write(broker, { isRemoved: false });
  let nowMs = 100;
  const clock = Object.create(systemClock, { wallMs: { value: () => nowMs++ } });
  const site = { ...SITE, accounts: [], brokers: [{ host: '127.0.0.1', port: broker.port }] };
  const edit = editDevices(site, clock, async (slow) => {
    await editDevices(site, clock, (other) => other.write('ada', { role: 'reader', isRemoved: true }));
    await slow.write('ada', { role: 'operator', isRemoved: false });
  });
  await expect(edit).rejects.toMatchObject(REFUSED);
  expect(await read(broker)).toMatchObject({ isRemoved: true });
});
