import { spawnSync } from 'node:child_process';
import {
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { addressOf } from '../../../../core/operations/backup-remote.ts';
import { Repository } from '../../../../server/backup/snapshots/repository.ts';
import { folderTarget } from '../../../../server/backup/snapshots/target.ts';
import { scratchFolder } from '../../../core/base/wal/support.ts';
import { writeSealedMonths, zeroSector } from '../../../store/sealed-months.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, TestCommand, TestNode } from '../../../support/in-process/index.ts';
import { ENTRY, TestMesh } from '../../../support/mesh.ts';
import { describeWithNtfy, startNtfy } from '../../../support/ntfy.ts';
import { patiently } from '../../../support/patiently.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { startR2Mock } from '../../../support/r2-mock.ts';

const NOBODY = 65_534;
const LOST = 'damaged, unreadable or gone';

/** Without the revocations, which the gateway writes as its own user. */
const filesIn = (folder: string): string[] => readdirSync(folder).filter((name) => !name.includes('.revocations'));

async function siteAndFolder() {
  const folder = await scratchFolder();
  const { node, clock } = await startSite();
  const backUp = (...options: string[]) => node.json('backup --snapshot', folder, ...options);
  const numbers = async (): Promise<number[]> =>
    (await node.json('restore --list', folder)).snapshots.map(({ snapshot }: { snapshot: number }) => snapshot);
  return { node, clock, folder, backUp, numbers };
}

it("follows the schedule's retention and the service's user under sudo", async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'needs root');
  const { node, folder, backUp } = await siteAndFolder();
  await node.cli('backups --schedule off --keep 14 --folder', folder);
  await backUp('--keep=1');
  chownSync(join(node.dataDir, 'mesh.json'), NOBODY, NOBODY);
  expect(await backUp()).toMatchObject({ keep: 14, removed: 0 });
  for (const name of ['.', ...filesIn(folder)]) expect(statSync(join(folder, name)).uid).toBe(NOBODY);
});

it("gives nothing to a folder's other owner, and no other site's files to the site's user", async ({ skip }) => {
  skip(process.getuid?.() !== 0, 'needs root');
  const [{ node, folder, backUp }, other] = [await siteAndFolder(), await TestNode.start()];
  onTestFinished(() => other.destroy());
  const ownedBy = (uid: number) => filesIn(folder).filter((name) => statSync(join(folder, name)).uid === uid);
  chownSync(folder, 1_234, 1_234);
  await other.cli('backup --snapshot', folder);
  const foreign = filesIn(folder);
  chownSync(join(node.dataDir, 'mesh.json'), NOBODY, NOBODY);
  await backUp();
  expect(ownedBy(0)).toEqual(filesIn(folder));
  await node.cli('backups --schedule off --folder', folder);
  expect(foreign).toEqual(expect.arrayContaining(ownedBy(0)));
  expect(await backUp('--keep=1', '--no-history')).toMatchObject({ removed: 1 });
  const [theirs] = (await new Repository(folderTarget(folder), undefined).load()).snapshots.slice(-1);
  for (const { hash } of theirs!.state) expect(ownedBy(0).join()).toContain(hash);
  await other.cli('backup --snapshot', folder);
  for (const each of [node, other]) expect((await each.json('backups')).problem).toBeUndefined();
});

it('finds blocks that went bad below a mounted drive', async ({ skip }) => {
  const { node, folder, backUp } = await siteAndFolder();
  const image = join(await scratchFolder(), 'image');
  const script = 'truncate -s 1G "$0"; mkfs.ext4 -q -b 4096 -O ^has_journal "$0"; mount -o loop "$0" "$1"';
  skip(spawnSync('sh', ['-ec', script, image, folder]).status !== 0, 'needs root and a loop device');
  onTestFinished(() => void spawnSync('umount', ['-l', folder]));
  const file = join(folder, 'site.backup');
  await node.cli('backup', file);
  await backUp();
  for (const name of filesIn(folder).filter((one) => /\.(data|backup)$/.test(one))) {
    // Fills the page cache.
    readFileSync(join(folder, name));
    const block = /^ *0:.*?: *(\d+)\.\./m.exec(String(spawnSync('filefrag', ['-v', join(folder, name)]).stdout))![1];
    spawnSync('dd', ['if=/dev/zero', `of=${image}`, 'bs=4096', `seek=${block}`, 'count=1', 'conv=notrunc']);
  }
  for (const path of [folder, file]) await expect(node.cli('restore --dry-run', path)).rejects.toThrow('is damaged');
  expect((await backUp()).warnings).toEqual([expect.stringContaining('no longer has: 1')]);
  await eventually(() => expect(node.cli('status')).rejects.toThrow(LOST));
  expect(await node.cli('restore --dry-run', folder)).toContain('intact');
  await node.cli('backups --ack');
  await backUp('--reread-all');
  await eventually(() => node.cli('status'));
});

describeWithNtfy('a vanished snapshot', () => {
  it("reaches the site's contact, until it is back", async () => {
    const ntfy = await startNtfy();
    const { node, clock, folder, backUp } = await siteAndFolder();
    await node.cli(`alert contact add owner --format ntfy --webhook ${ntfy.url()}`);
    await node.cli('site set --notify owner');
    await backUp();
    const manifests = filesIn(folder).flatMap((name) => (name.endsWith('.data') ? [] : join(folder, name)));
    await backUp();
    const copy = await scratchFolder();
    cpSync(folder, copy, { recursive: true });
    for (const path of manifests) rmSync(path);
    await backUp();
    await backUp();
    for (let step = 0; step < 100 && (await ntfy.messages()).length === 0; step++)
      await clock.advance(9_000, { stepMs: 9_000 });
    expect(await ntfy.messages()).toMatchObject([{ message: expect.stringMatching(`${LOST}.*in the console.$`) }]);
    cpSync(copy, folder, { recursive: true });
    await backUp();
    await eventually(() => node.cli('status'));
  });
});

it('holds the last snapshot before a restore of an older one, or before a rollback of the disk [full]', async () => {
  const { node, folder, backUp, numbers } = await siteAndFolder();
  const image = join(await scratchFolder(), 'image');
  const replace = async (fill: () => unknown, aside = `${image}-old`): Promise<void> => {
    await node.interrupt();
    rmSync(aside, { recursive: true, force: true });
    renameSync(node.dataDir, aside);
    await fill();
    await node.up();
  };
  await backUp();
  await backUp();
  await replace(() => node.cli('restore --snapshot 1', folder));
  await backUp('--keep=1', '--no-history');
  await backUp();
  expect(await numbers()).toEqual([4, 2]);
  await replace(() => node.cli('restore', folder), image);
  await backUp();
  expect(await numbers()).toEqual([5, 2]);
  await replace(() => renameSync(image, node.dataDir));
  await backUp('--release=2');
  expect(await numbers()).toEqual([6, 5]);
  expect(await node.json('backups')).toEqual({});
});

it('holds the last snapshot before a loss that was accepted between two runs', async () => {
  const { node, backUp, numbers } = await siteAndFolder();
  const store = join(node.dataDir, 'store');
  await node.interrupt();
  await writeSealedMonths(store, { database: node.endpoints.store.db, site: 'home' });
  await node.up();
  await backUp('--keep=1', '--no-history');
  zeroSector(store, 'autogen', 0.3);
  await expect(node.cli('store check')).rejects.toThrow();
  await node.cli('gap ack damage');
  await backUp();
  await backUp();
  expect(await numbers()).toEqual([3, 1]);
});

describeWithPeers('an outdated sheet [full]', ['rclone'], () => {
  describeWithNtfy('after a new key', () => {
    it("reaches the site's contact, and fails no backup command", async () => {
      const [ntfy, { login }, { argv }] = [await startNtfy(), await startR2Mock(), process];
      // The node starts its backups from this script.
      process.argv = argv.with(1, ENTRY);
      onTestFinished(() => void Object.assign(process, { argv }));
      const { node, clock } = await startSite();
      await node.cli(`alert contact add owner --format ntfy --webhook ${ntfy.url()}`);
      await node.cli('site set --notify owner');
      const args = ['backups', '--schedule', 'off', '--remote', addressOf(login), '--data', node.dataDir];
      expect(await new TestCommand(args, login.password).ended).toMatchObject({ code: 0 });
      await node.cli('backups --sheet');
      await node.cli('backups --schedule weekly --new-key');
      await patiently(async () => expect((await node.json('backups')).backups.last).toBeDefined());
      for (let step = 0; step < 100 && (await ntfy.messages()).length === 0; step++)
        await clock.advance(9_000, { stepMs: 9_000 });
      expect(await ntfy.messages()).toMatchObject([{ message: expect.stringContaining('sheet is out of date') }]);
    });
  });
});

describeWithPeers('a bucket that refuses version ids [full]', ['rclone'], () => {
  it('takes snapshots, and an old sheet points to the newer folder', async () => {
    const { login, objects, state } = await startR2Mock();
    const node = Object.assign(await TestMesh.prepare(), { command: 'serve' });
    onTestFinished(() => node.destroy());
    await node.up();
    const run = (line: string, ...input: string[]) =>
      new TestCommand([...line.split(' '), '--json', '--data', node.dataDir], input.join('\n')).ended;
    let lastMs = 0;
    const backedUp = () =>
      patiently(async () => {
        const { backups, problem } = JSON.parse((await run('backups')).stdout);
        expect(backups.last?.atMs ?? 0, problem).toBeGreaterThan(lastMs);
        lastMs = backups.last.atMs;
      });
    const [address, { password }] = [addressOf(login), login];
    const schedule = `${(new Date().getHours() + 12) % 24}:00`;
    expect(await run(`backups --schedule ${schedule} --remote ${address}`, password)).toMatchObject({ code: 0 });
    await backedUp();
    const old = (await node.json('backups --sheet')).recoveryKey;
    await node.cli('backups --new-key');
    await backedUp();
    await expect(node.cli('status')).rejects.toThrow('sheet is out of date');
    const { recoveryKey } = await node.json('backups --sheet');
    await patiently(() => node.cli('status'));

    const newer = [...objects.keys()].at(-1)!.split('/')[1]!;
    const stale = await run(`restore ${address} --dry-run`, password, old);
    expect(stale.stderr).toContain(newer);
    expect(JSON.parse(stale.stdout).newerFolders).toEqual([newer]);
    expect(await run(`restore ${address} --dry-run`, password, recoveryKey)).toMatchObject({ code: 0, stderr: '' });
    const copy = await scratchFolder();
    for (const [key, { bytes }] of objects) {
      mkdirSync(dirname(join(copy, key)), { recursive: true });
      writeFileSync(join(copy, key), bytes);
    }
    expect((await run(`restore ${copy}/farm --list --recovery-key`, old)).stderr).toContain(newer);

    const backUp = () => run(`backup --snapshot ${address} --keep 1 --no-history`, password, recoveryKey);
    for (const drops of [/\.data$/, /\.(snapshot|mirror)$/]) {
      state.drops = drops;
      expect((await backUp()).stderr).toMatch(/lost files|did not keep/);
    }
    state.drops = /^$/;
    expect(JSON.parse((await backUp()).stdout)).toMatchObject({ removed: 1, held: [], warnings: [] });
    expect(state.refused).toBe(0);
  });
});
