import {
  existsSync,
  globSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { siteKeys } from '../../../../cli/offline/restore/saved-keys.ts';
import { callGateways } from '../../../../core/clients/gateway-client/index.ts';
import { BACKUPS } from '../../../../core/operations/backups.ts';
import { BOARDS } from '../../../../core/operations/boards.ts';
import { readSecrets } from '../../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { decodeLogins, prefixOf, readRecoveryKey } from '../../../../gateway/jobs/backups/index.ts';
import { Repository } from '../../../../server/backup/snapshots/repository.ts';
import { folderTarget } from '../../../../server/backup/snapshots/target.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { consoleUrlOf, logIn } from '../../../dashboards/support/session.ts';
import { mqttLogin } from '../../../server/served-node.ts';
import { ENTRY } from '../../../support/entry.ts';
import { startSite, TestClock, TestCommand, TestNode } from '../../../support/in-process/index.ts';

const POLL = { timeout: 300_000, interval: 100 };
const MINUTE_MS = 60_000;

/** Whether the folder gives the site key to someone who has no key. */
function revealsSecrets(folder: string): boolean {
  return globSync('*.{data,snapshot,backup,revocations}', { cwd: folder }).some((name) => {
    const bytes = readFileSync(join(folder, name));
    const text = bytes[0] === 0x1f && bytes[1] === 0x8b ? gunzipSync(bytes) : bytes;
    return text.includes('secrets.json') || text.includes('siteKey');
  });
}

describe('a drive with backups', () => {
  const drive = mkdtempSync(join(tmpdir(), 'lattice-drive-'));
  const file = join(drive, 'site.backup');
  let node: TestNode;
  let logins: Record<string, { username: string; password: string }>;
  let recoveryKey: string;
  let oldKey: string;

  /** Without `key`, the command gets no recovery key. */
  async function restore(source: string, key?: string, ...args: string[]) {
    const restored = await TestNode.prepare();
    onTestFinished(() => restored.destroy());
    const line = [
      'restore',
      source,
      ...[key ? '--recovery-key' : '--no-saved-key'],
      ...args,
      '--data',
      restored.dataDir,
    ];
    return { restored, ...(await new TestCommand(line, key).ended) };
  }
  const working = async (site: TestNode): Promise<string[]> => {
    const codes = await Promise.all(Object.values(logins).map((login) => mqttLogin(site, login)));
    return Object.keys(logins).filter((_, at) => codes[at] === 0);
  };
  const savedLogins = () => {
    const key = readRecoveryKey(recoveryKey);
    const name = readdirSync(drive).find((each) => each.startsWith(prefixOf(key)) && each.endsWith('.revocations'));
    return name ? decodeLogins(readFileSync(join(drive, name)), key) : undefined;
  };

  beforeAll(async () => {
    node = await TestNode.start('--site', 'farm');
    logins = {};
    for (const name of ['anna', 'bob', 'cleo']) logins[name] = await node.json(`user add ${name} --role operator`);
    for (const name of ['stolen', 'rotated', 'lost', 'pump']) logins[name] = await node.json(`device add ${name}`);
    const { id } = await callGateways(node.endpoints, BOARDS.add, { body: { name: 'Barn' } });
    for (const name of ['door', 'wall'])
      await callGateways(node.endpoints, BOARDS.link, { params: { id }, body: { name } });
    await node.cli('pub mesh/v1/farm/pump/state {"flow":7}');
  });

  afterAll(async () => {
    await node?.destroy();
    rmSync(drive, { recursive: true });
  });

  it('is restored without the sheet by the user who made the backup, who also sees the key', async () => {
    const scratch = await scratchFolder();
    vi.stubEnv('XDG_CONFIG_HOME', join(scratch, 'config'));
    onTestFinished(() => void vi.unstubAllEnvs());
    const [own, present] = [join(scratch, 'own'), (await siteKeys(node.endpoints)).recoveryKeys[0] as string];
    const run = (...args: string[]) => new TestCommand(args).ended;
    const backUp = (...args: string[]) => new TestCommand(['backup', ...args, '--data', node.dataDir]);

    const logged = await backUp(own, '--no-saved-key').ended;
    expect(logged.stdout).toContain('needs the recovery key');
    expect(logged.stdout + logged.stderr).not.toContain(present);
    expect((await run('restore', own, '--data', join(scratch, 'a'))).stderr).toContain('ENCRYPTION_KEY_MISSING');

    const atTerminal = backUp('--snapshot', `${own}s`, '--json');
    Object.assign(atTerminal.stderr, { isTTY: true });
    const { stdout, stderr } = await atTerminal.ended;
    const { needsRecoveryKey, savedKeyFile } = JSON.parse(stdout);
    expect([needsRecoveryKey, statSync(savedKeyFile).mode & 0o777]).toEqual([true, 0o600]);
    expect(stderr).toContain(present);
    for (const source of [own, `${own}s`]) {
      const restored = await run('restore', source, '--data', `${source}.data`);
      expect(restored.stdout).toContain(`Used the recovery key that is saved in ${join(scratch, 'config')}`);
      expect(readSecrets(`${source}.data`)?.siteKey).toBe(readSecrets(node.dataDir)?.siteKey);
    }

    writeFileSync(join(scratch, 'no-folder'), '');
    vi.stubEnv('XDG_CONFIG_HOME', join(scratch, 'no-folder'));
    expect(await backUp(own, '--force').ended).toMatchObject({ code: 0, stderr: expect.stringContaining('not saved') });
  });

  it('gives no secret, and loses those of earlier snapshots once the owner has the key', async () => {
    expect(await node.cli('backup', file)).toContain('lattice backups --sheet');
    await node.cli('backup --snapshot', drive);
    expect(revealsSecrets(drive)).toBe(false);
    expect(await node.cli('status')).toContain('lattice backups --sheet');

    await node.cli('backup --unencrypted --snapshot', drive);
    await node.cli('backup --snapshot', drive);
    expect(revealsSecrets(drive)).toBe(true);
    ({ recoveryKey } = await node.json('backups --sheet'));
    await node.cli('backup --snapshot', drive);
    expect(revealsSecrets(drive)).toBe(false);
    expect(await node.cli('status')).not.toContain('--sheet');
    const { snapshots } = await node.json('restore --list', drive);
    expect(snapshots).toMatchObject([4, 3, 2, 1].map((snapshot) => ({ snapshot, state: 'complete' })));
  });

  it.for([drive, file])('needs the key for all but the readings', async (source) => {
    expect((await restore(source)).stderr).toContain('ENCRYPTION_KEY_MISSING');
    expect((await restore(source, undefined, '--dry-run')).stdout).toContain('intact');
    const { restored } = await restore(source, undefined, '--without-key');
    await restored.up();
    expect(restored.endpoints.site).toBe('farm');
    expect(await queryStore(restored.endpoints, 'SELECT flow FROM reading')).toMatchObject([{ values: [{ 1: 7 }] }]);
    expect(await mqttLogin(restored, node.endpoints)).not.toBe(0);
  });

  it('learns of revocations at once, which hold for an older backup', async () => {
    await node.cli('user remove anna --yes');
    await node.cli('user passwd cleo');
    await node.cli('device remove stolen --yes');
    await node.cli('device rotate rotated');
    await node.cli('device lock-out lost');
    logins.later = await node.json('device add later');
    await node.cli('device remove later --yes');
    logins.intruder = await node.json('user add intruder --role operator');
    const { tokens } = await node.json('token list');
    await node.cli('token revoke', tokens.find(({ subject }: { subject: string }) => subject.endsWith('door')).id);
    await expect.poll(() => savedLogins()?.grants.length, POLL).toBe(1);
    const session = await logIn(node, { username: 'bob', password: logins.bob!.password });
    const statusAt = async (site: TestNode, { cookie } = session) =>
      (await fetch(`${consoleUrlOf(site)}/api/session`, { headers: { cookie } })).status;
    expect(await statusAt(node)).toBe(200);

    for (const [source, ...args] of [[drive, '--snapshot', '2'], [file]] as [string][]) {
      const { restored, stdout } = await restore(source, recoveryKey, ...args);
      expect(stdout).toMatch(
        /Users: bob, cleo, operator, reader\n.*Devices: pump, rotated\n.*Others: the link wall of the board Barn\n/,
      );
      await restored.up();
      expect(await working(restored)).toEqual(['bob', 'pump']);
      // The backup cannot know whether a later session has ended.
      expect([await statusAt(restored), await statusAt(restored, await logIn(restored))]).toEqual([401, 200]);
      expect((await restored.json('token list')).tokens).toMatchObject([{ subject: 'Barn: wall' }]);
    }
  });

  it('opens an older snapshot with the key that follows a key reset, and keeps the reset', async () => {
    oldKey = recoveryKey;
    await node.cli('key reset --grace 0 --yes');
    ({ recoveryKey } = await node.json('backups --sheet'));
    expect(await node.cli('backups --sheet')).toContain(`Earlier key   ${oldKey}`);
    await expect.poll(savedLogins, POLL).toBeDefined();
    const { restored, stdout } = await restore(drive, recoveryKey);
    expect(stdout).not.toContain('newer key');
    await restored.up();
    expect(readSecrets(restored.dataDir)?.siteKey).toBe(readSecrets(node.dataDir)?.siteKey);
    expect(await mqttLogin(restored, node.endpoints)).not.toBe(0);
    expect(await working(restored)).toEqual(['bob']);
    expect((await restore(file, oldKey)).stdout).toContain('revocations that need a newer key');
    expect(await node.cli('restore --readings --device pump', drive)).toContain('no such readings');
    await node.cli('backup --snapshot', drive);
    expect((await restore(drive, oldKey)).stderr).toContain('ENCRYPTION_KEY_WRONG');
  });

  it('lists the logins that it revives where nothing is known of revocations', async () => {
    for (const name of readdirSync(drive)) if (name.endsWith('.revocations')) rmSync(join(drive, name));
    const { stdout } = await restore(drive, recoveryKey, '--snapshot', '1', '--dry-run', '--json');
    // The newest snapshot still knows.
    expect(JSON.parse(stdout).logins.users).not.toContain('anna');
    expect((await restore(file, oldKey)).stdout).toMatch(/work again.*\n.*Users: anna, .*\n.*Devices: .*stolen/);
  });
});

it('makes daily snapshots by default, which give way to readings, and asks for a copy off the disk', async () => {
  // The node starts its child processes from the script in `process.argv[1]`.
  const { argv } = process;
  [process.argv, TestClock.hasSnapshots] = [argv.with(1, ENTRY), true];
  onTestFinished(() => {
    [process.argv, TestClock.hasSnapshots] = [argv, false];
  });
  const { node, clock } = await startSite({ at: Date.now() - 16 * MINUTE_MS });
  const folder = join(node.dataDir, 'backups', 'automatic');
  const view = () => callGateways(node.endpoints, BACKUPS.get);
  expect(await view()).toMatchObject({ backups: { schedule: 'daily', folder }, asksForCopy: true });
  expect(await node.cli('status')).toContain('no copy is off');
  await node.cli('pub mesh/v1/home/pump/state {"flow":7}');
  await clock.advance(14 * MINUTE_MS, { stepMs: MINUTE_MS });
  expect(existsSync(folder)).toBe(false);
  await clock.advance(2 * MINUTE_MS, { stepMs: MINUTE_MS });
  await expect.poll(async () => (await view()).backups?.last, POLL).toBeDefined();
  expect(await node.cli('restore --dry-run', join(node.dataDir, 'backups'))).toMatch(/intact.*1 readings, 0 KV keys/);
  const { snapshots } = await new Repository(folderTarget(folder), undefined).load();
  expect(snapshots).toMatchObject([{ retention: { keep: 7, history: false } }]);

  expect(await node.cli('backups --folder', join(await scratchFolder(), 'backups/automatic')).catch(String)).toContain(
    'reserved',
  );

  await node.cli('backups --decline-copy');
  expect(await node.cli('status')).not.toContain('Backups');
  expect((await node.json('site checklist')).done.backup).toBe(true);

  // A chosen drive that is away misses revocations, and gets them once it is back.
  const drive = join(await scratchFolder(), 'drive');
  const status = async () => (await new TestCommand(['status', '--data', node.dataDir]).ended).stdout;
  await node.cli('backups --schedule', '0 0 29 2 *', '--folder', drive);
  await expect.poll(async () => (await view()).backups?.last?.file, POLL).toBe(drive);
  await expect.poll(() => globSync('*.revocations', { cwd: drive }), POLL).toHaveLength(1);
  renameSync(drive, `${drive}.away`);
  await node.cli('user passwd reader');
  await clock.advance(55 * MINUTE_MS, { stepMs: 5 * MINUTE_MS });
  expect(await status()).not.toContain('could not be saved');
  await clock.advance(15 * MINUTE_MS, { stepMs: 5 * MINUTE_MS });
  expect(await status()).toContain(`could not be saved with the backups in ${drive}`);
  renameSync(`${drive}.away`, drive);
  await clock.advance(2 * MINUTE_MS, { stepMs: MINUTE_MS });
  await expect.poll(status, POLL).not.toContain('could not be saved');

  await node.cli('backups --schedule off');
  node.disk.fill(100 * 1024 * 1024);
  await clock.advance(MINUTE_MS, { stepMs: MINUTE_MS });
  await expect.poll(() => existsSync(folder), POLL).toBe(false);
  expect(await view()).toMatchObject({ backups: { schedule: 'off' } });
});
