import { cp } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createFederation } from '../../../../broker/federation/index.ts';
import {
  type AccountChange,
  AccountDirectory,
  type AccountRecord,
  issuedPassword,
  NO_GRANTS,
} from '../../../../core/auth/index.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import {
  type AccountEditor,
  addDevice,
  followAccounts,
  readAccounts,
  removeDevice,
  writeAccounts,
} from '../../../../core/site/accounts/index.ts';
import { adminAccount } from '../../../../gateway/admin/accounts.ts';
import { editDevices } from '../../../../gateway/admin/index.ts';
import { eventually } from '../../../support/eventually.ts';
import { freePorts } from '../../../support/free-port.ts';
import { connect, SITE_KEY, startBroker, startChain, type TestBroker } from '../../support/harness.ts';
import { newFolder } from '../../support/store.ts';

const SITE = { site: 'home', siteKey: SITE_KEY };
const REMOVED = { role: 'reader', isRemoved: true, updatedMs: 10 } as const;
const REFUSED = { code: 'PUBLISH_REFUSED' };

const admin = async ({ port }: TestBroker, siteKey = SITE_KEY) => (await connect(port, adminAccount(siteKey))).mqtt;
const write = async (broker: TestBroker, change: Partial<AccountRecord> = {}) =>
  writeAccounts([await admin(broker)], SITE, [['ada', { ...REMOVED, ...change }]]);
async function read(broker: TestBroker, { siteKey } = SITE) {
  const [directory, client] = [new AccountDirectory([]), await admin(broker, siteKey)];
  await readAccounts(client, { ...SITE, siteKey, directory });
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
  await eventually(async () =>
    expect(await Promise.all(brokers.map((each) => read(each)))).toEqual([REMOVED, REMOVED]),
  );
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

const edit = <T>({ port }: TestBroker, work: (editor: AccountEditor) => Promise<T>, siteKey = SITE_KEY): Promise<T> =>
  editDevices({ ...SITE, siteKey, accounts: [], brokers: [{ host: '127.0.0.1', port }] }, systemClock, work);
const add = (editor: AccountEditor) => addDevice(editor, 'ada', { acl: NO_GRANTS, audit: (_, action) => action() });
const GRANTED = { role: 'device', isRemoved: false, acl: { ...NO_GRANTS, publish: ['tele/#'] } } as const;

it("keeps a device removed when a broker that missed the removal changes the device's ACL", async () => {
  const folder = await newFolder();
  const logsIn = ({ port }: TestBroker, issue: number): Promise<boolean> =>
    connect(port, { username: 'ada', password: issuedPassword(SITE_KEY, 'ada', issue) }).then(
      () => true,
      () => false,
    );
  const before = await startChain(2, {}, folder);
  const { issue } = await edit(before[0] as TestBroker, add);
  await eventually(async () => expect(await read(before[1] as TestBroker)).toBeDefined());
  for (const broker of before) await broker.stop();
  const changes = { b1: (it) => removeDevice(it, 'ada'), b2: (it) => it.write('ada', GRANTED) } satisfies Record<
    string,
    (editor: AccountEditor) => Promise<unknown>
  >;
  for (const [id, change] of Object.entries(changes)) {
    const alone = await startBroker({ id }, {}, join(folder, id));
    await edit<unknown>(alone, change);
    await alone.stop();
  }

  const linked = await startChain(2, {}, folder);
  for (const broker of linked) {
    await eventually(async () => expect(await read(broker)).toMatchObject({ isRemoved: true }));
    expect(await logsIn(broker, issue)).toBe(false);
  }
  const again = await edit(linked[1] as TestBroker, add);
  for (const broker of linked) {
    await eventually(async () => expect(await logsIn(broker, again.issue)).toBe(true));
    expect(await logsIn(broker, issue)).toBe(false);
  }
});

const NEXT = { site: 'home', siteKey: 'the next site key for tests' };
const ROTATED = { siteKey: NEXT.siteKey, previousSiteKeys: [{ siteKey: SITE_KEY, replacedMs: Date.now() }] };

it.each(['before', 'after'])(
  'keeps a removal made %s a key rotation over the edit of a broker that missed both',
  async (when) => {
    const folder = await newFolder();
    const user = { role: 'operator', passwordHash: 'scrypt$old', isRemoved: false } as const;
    const before = await startChain(2, {}, folder);
    await edit(before[0] as TestBroker, (editor) => editor.write('ada', user));
    await eventually(async () => expect(await read(before[1] as TestBroker)).toBeDefined());
    for (const broker of before) await broker.stop();
    // Each broker keeps its peer, so that its stream later sends the record as it was encrypted.
    const alone = async (at: number, keys: { siteKey: string }, change: AccountChange): Promise<void> => {
      const [id, peer] = [`b${at + 1}`, { id: `b${2 - at}`, host: '127.0.0.1', port: (await freePorts(1))[0] }];
      const broker = await startBroker({ ...keys, id, links: { peers: [peer] } }, {}, join(folder, id));
      await edit(broker, (editor) => editor.write('ada', change), keys.siteKey);
      await broker.stop();
    };
    await alone(0, when === 'before' ? { siteKey: SITE_KEY } : ROTATED, { role: 'operator', isRemoved: true });
    await alone(1, { siteKey: SITE_KEY }, { ...user, acl: GRANTED.acl });

    const linked = await startChain(2, ROTATED, folder, {
      federate: (options) => createFederation({ ...options, limits: { retainedCompareMs: 300 } }),
    });
    await eventually(async () => {
      const [one, other] = await Promise.all(linked.map((each) => read(each, NEXT)));
      expect([one?.isRemoved, one]).toEqual([true, other]);
    });
  },
);

it('does not re-encrypt a refused record in place of the one that it kept', async () => {
  const broker = await startBroker();
  await write(broker);
  await expect(write(broker, { isRemoved: false, updatedMs: 9 })).rejects.toMatchObject(REFUSED);
  // Without the checkpoint of a clean stop, the next start replays both records.
  const crashed = await newFolder();
  await cp(broker.dataDir, crashed, {
    recursive: true,
    filter: (path) => !/lock|accounts\.json|\.tmp$/.test(basename(path)),
  });
  expect(await read(await startBroker(ROTATED, {}, crashed), NEXT)).toEqual(REMOVED);
});

it('gives followers the merged record, which their caches and the journal keep', async () => {
  const [broker, dataDir] = [await startBroker(), await newFolder()];
  const user = { role: 'operator', isRemoved: false } as const;
  await edit(broker, (editor) => editor.write('ada', { ...user, passwordHash: 'scrypt$old' }));
  const follow = (directory: AccountDirectory) =>
    followAccounts({
      ...SITE,
      directory,
      dataDir,
      clock: systemClock,
      brokers: [{ host: '127.0.0.1', port: broker.port }],
    });
  const live = new AccountDirectory([]);
  const follower = follow(live);
  onTestFinished(follower.stop);
  follower.start();
  await eventually(() => expect(live.users.has('ada')).toBe(true));

  // The password change succeeds, although the demotion is written while it runs.
  await edit(broker, async (slow) => {
    await edit(broker, (other) => other.write('ada', { ...user, role: 'reader' }));
    await slow.write('ada', { ...user, passwordHash: 'scrypt$new' });
  });
  const merged = { role: 'reader', passwordHash: 'scrypt$new' };
  await eventually(() => {
    const cached = new AccountDirectory([]);
    follow(cached);
    expect(cached.users.get('ada')).toMatchObject(merged);
  });
  await broker.stop();
  expect(await read(await startBroker({}, {}, broker.dataDir))).toMatchObject(merged);
});
