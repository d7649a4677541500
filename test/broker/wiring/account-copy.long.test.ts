import { execSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import type { LatticeError } from '../../../core/base/errors/index.ts';
import { damageProblems } from '../../../core/base/files/index.ts';
import { readRetained } from '../../../core/site/accounts/index.ts';
import { newKeyFile } from '../../support/encryption.ts';
import { firstOf } from '../../support/tier.ts';
import { accountWriter, removeDevice } from '../support/accounts.ts';
import { connect, credentials, startBroker, startChain, type TestBroker } from '../support/harness.ts';
import { newFolder } from '../support/store.ts';

/* A small journal that rolls over, so that some accounts exist only in the checkpoint and one only in the journal. */

const JOURNAL = { journal: { bytesMax: 1024 * 1024, segmentBytes: 64 * 1024 } };
const SESSION = { clientId: 'logger', clean: false };

const flip = (at: (bytes: Buffer) => number) => (path: string) => {
  const bytes = readFileSync(path);
  bytes.writeUInt8(bytes.readUInt8(at(bytes)) ^ 1, at(bytes));
  writeFileSync(path, bytes);
};
const flipMiddle = flip(({ length }) => length >> 1);
const DAMAGE: Record<string, (path: string) => void> = {
  flipped: flipMiddle,
  'flipped in a length': flip(() => 8),
  // Cut 40 bytes off the data, not off the zero padding that ends a segment.
  truncated: (path) => truncateSync(path, readFileSync(path).findLastIndex((byte) => byte !== 0) - 40),
  emptied: (path) => writeFileSync(path, ''),
  missing: (path) => rmSync(path),
};

/** Builds a data folder as a SIGKILL would leave it. */
async function crashedFolder(settings: Record<string, unknown>): Promise<string> {
  const first = await startBroker(settings);
  const { mqtt } = await connect(first.port);
  const logger = await connect(first.port, SESSION);
  await logger.mqtt.subscribeAsync('log', { qos: 1 });
  await logger.mqtt.endAsync();
  await removeDevice(first.port, 'early');
  await mqtt.publishAsync('mesh/v1/home/locked/access', '{"issuedSince":2}', { qos: 1, retain: true });
  await mqtt.publishAsync('setpoint', '4', { qos: 1, retain: true });
  await mqtt.publishAsync('log', 'one', { qos: 1 });
  for (let n = 0; n < 8; n++) await mqtt.publishAsync('filler', Buffer.alloc(40_000), { qos: 1, retain: true });
  await mqtt.publishAsync('filler', '', { qos: 1, retain: true });
  await first.stop();
  const [crashed, checkpoint] = [await newFolder(), readFileSync(join(first.dataDir, 'checkpoint'))];
  const second = await startBroker(settings, {}, first.dataDir);
  await removeDevice(second.port, 'late');
  await second.stop();
  cpSync(first.dataDir, crashed, { recursive: true });
  for (const name of ['checkpoint', 'checkpoint.mirror']) writeFileSync(join(crashed, name), checkpoint);
  return crashed;
}

async function copyOf(folder: string): Promise<string> {
  const copy = join(await newFolder(), 'broker-1');
  cpSync(folder, copy, { recursive: true });
  return copy;
}

async function expectRevoked({ port }: TestBroker, what = ''): Promise<void> {
  const login = (device: string) =>
    connect(port, credentials('device', device)).then(
      () => 0,
      ({ code }) => code,
    );
  expect(await Promise.all(['early', 'late', 'locked', 'other'].map(login)), what).toEqual([4, 4, 4, 0]);
}

const setpointAt = async ({ port }: TestBroker) =>
  (await readRetained((await connect(port)).mqtt, ['setpoint'])).get('setpoint')?.toString();

describe.each(firstOf([false, true]))('a damaged file (encrypted: %s)', (isEncrypted) => {
  const settingsOf = () => ({ ...JOURNAL, ...(isEncrypted && { encryptionKeyFile: newKeyFile() }) });

  it.each(firstOf(['checkpoint', 'checkpoint.mirror', 'accounts.json']))(
    'costs nothing, and is repaired: %s',
    async (name) => {
      const settings = settingsOf();
      const folder = await crashedFolder(settings);
      for (const [what, damage] of Object.entries(DAMAGE)) {
        const dataDir = await copyOf(folder);
        damage(join(dataDir, name));
        const broker = await startBroker(settings, {}, dataDir);
        expect(readFileSync(join(dataDir, name)).length, what).toBe(readFileSync(join(folder, name)).length);
        expect(readFileSync(join(dataDir, 'checkpoint'))).toEqual(readFileSync(join(dataDir, 'checkpoint.mirror')));
        await expectRevoked(broker, what);
        expect(await setpointAt(broker)).toBe('4');
        const logger = await connect(broker.port, SESSION);
        await expect.poll(() => logger.payloads()).toEqual(['one']);
        expect(damageProblems(dataDir), what).toEqual([]);
        await broker.stop();
      }
    },
  );

  it('undoes no revocation if it is the segment with the latest one, and is reported', async () => {
    const settings = settingsOf();
    const folder = await crashedFolder(settings);
    const segment = readdirSync(join(folder, 'journal'))
      .filter((name) => name.endsWith('.log'))
      .sort()
      .at(-1) as string;
    for (const what of ['truncated', 'emptied', 'missing']) {
      const dataDir = await copyOf(folder);
      DAMAGE[what]?.(join(dataDir, 'journal', segment));
      const broker = await startBroker(settings, {}, dataDir);
      await expectRevoked(broker, what);
      expect(damageProblems(dataDir), what).toMatchObject([{ code: 'JOURNAL_DAMAGED' }]);
      await broker.stop();
    }
    const dataDir = await copyOf(folder);
    flip((bytes) => bytes.findLastIndex((byte) => byte !== 0) - 40)(join(dataDir, 'journal', segment));
    await expectRevoked(await startBroker(settings, {}, dataDir));
    expect(damageProblems(dataDir), 'one flipped bit is corrected').toEqual([]);
  });
});

describe('a damaged checkpoint of a release that kept no copies', () => {
  async function releasedFolder(): Promise<string> {
    const dataDir = await copyOf(await crashedFolder(JOURNAL));
    for (const name of ['checkpoint.mirror', 'accounts.json.mirror']) rmSync(join(dataDir, name));
    flip((bytes) => bytes.indexOf('accounts/early'))(join(dataDir, 'checkpoint'));
    return dataDir;
  }

  it("takes the accounts from the mesh's other parts, keeps intact retained messages, and reports the rest", async () => {
    const dataDir = await releasedFolder();
    writeFileSync(join(dataDir, '../secrets.json'), '{}');
    mkdirSync(join(dataDir, '../gateway-1'));
    renameSync(join(dataDir, 'accounts.json'), join(dataDir, '../gateway-1/accounts.json'));
    for (let start = 0; start < 2; start++) {
      const broker = await startBroker(JOURNAL, {}, dataDir);
      await expectRevoked(broker);
      expect(await setpointAt(broker)).toBe('4');
      expect(damageProblems(dataDir)).toMatchObject([{ reason: expect.stringContaining('Persistent sessions') }]);
      await broker.stop();
    }
  });

  it('stops a broker that has no other source, until its command is run', async () => {
    const dataDir = await releasedFolder();
    rmSync(join(dataDir, 'accounts.json'));
    await expect(startBroker(JOURNAL, {}, dataDir)).rejects.toMatchObject({ code: 'DATA_DAMAGED' });
    const { remedy } = (await startBroker(JOURNAL, {}, dataDir).catch((error) => error)) as LatticeError;
    execSync(remedy.split('run: ')[1] as string);
    await startBroker(JOURNAL, {}, dataDir);
  });
});

it('lets a broker of three restore a record alone, without undoing a later change at its peers', async () => {
  const folder = await newFolder();
  const before = await startChain(3, JOURNAL, folder);
  const write = await accountWriter(...before.map(({ port }) => port));
  await write('removed', { issuedSince: 2, isRemoved: true });
  await write('rotated', {});
  await before[0]?.stop();
  await (await accountWriter(before[2]?.port as number))('rotated', { issuedSince: 2 });
  for (const { stop } of before) await stop();
  for (const name of ['checkpoint', 'checkpoint.mirror', 'journal'])
    rmSync(join(folder, 'b1', name), { recursive: true });
  const login = (port: number, device: string) =>
    connect(port, credentials('device', device)).catch(({ code }) => code);

  const alone = await startBroker({ ...JOURNAL, id: 'b1' }, {}, join(folder, 'b1'));
  expect(await login(alone.port, 'removed')).toBe(4);
  await alone.stop();
  for (const { port } of await startChain(3, JOURNAL, folder)) {
    expect(await login(port, 'removed')).toBe(4);
    await expect.poll(() => login(port, 'rotated')).toBe(4);
  }
});

it('does not bring back a lock-out that was lifted', async () => {
  const first = await startBroker(JOURNAL);
  const { mqtt } = await connect(first.port);
  for (const payload of ['{"issuedSince":2}', ''])
    await mqtt.publishAsync('mesh/v1/home/locked/access', payload, { qos: 1, retain: true });
  await first.stop();
  await connect((await startBroker(JOURNAL, {}, first.dataDir)).port, credentials('device', 'locked'));
});
