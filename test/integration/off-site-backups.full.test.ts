import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, watch, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import { addressOf } from '../../core/operations/backup-remote.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { startRcloneServer } from '../support/backup-servers.ts';
import { Laptop } from '../support/laptop.ts';
import { ENTRY, TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { describeWithPeers } from '../support/peers.ts';

function owned<T extends { destroy(): unknown }>(thing: T): T {
  onTestFinished(async () => void (await thing.destroy()));
  return thing;
}
const newNode = async () => owned(Object.assign(await TestMesh.prepare(), { command: 'serve' }));
const readingsOf = (node: TestMesh) => queryStore(node.endpoints, 'SELECT * FROM reading GROUP BY *');

async function writeReading({ endpoints }: TestMesh, ageDays: number): Promise<void> {
  const body = Buffer.from(`reading,device=greenhouse,site=home level=${ageDays} ${Date.now() - ageDays * 86_400_000}`);
  const url = `${endpoints.store.url}/write?db=${endpoints.store.db}&precision=ms`;
  expect((await gatewayRequest(url, { account: endpoints, method: 'POST', body })).status).toBe(204);
}

describeWithPeers('backups off the site', ['rclone', 'ssh-keyscan'], () => {
  it('restore from the sheet alone, after a kill and a flipped bit, and then go on', async () => {
    const { login, folder } = await startRcloneServer('sftp');
    const shell = owned(new Laptop({ inProcess: true }));
    let node = await newNode();
    const run = (line: string, input = '') => shell.run(`${line} --data ${node.dataDir}`, { input });
    const json = async (line: string, input = '') => {
      const { stdout, stderr } = await run(`${line} --json`, input);
      expect(stdout, stderr).not.toBe('');
      return JSON.parse(stdout);
    };
    const backedUp = (afterMs: number) =>
      patiently(async () => {
        const view = await json('backups');
        expect(view.backups.last?.atMs ?? 0, view.problem).toBeGreaterThan(afterMs);
        return view;
      });
    await node.up();
    await writeReading(node, 20);
    expect(await json('backups')).not.toHaveProperty('lacksCopy');
    await writeReading(node, 40);
    expect(await json('backups')).toMatchObject({ lacksCopy: true });
    for (const command of ['backups --folder', 'backup --snapshot'])
      expect((await run(`${command} /media/lattice-test-gone`)).stderr).toContain('not mounted');
    expect(existsSync('/media/lattice-test-gone')).toBe(false);

    // Schedules the backup 12 hours away, so that it is not due again during the test.
    const set = `backups --schedule ${(new Date().getHours() + 12) % 24}:00 --remote ${addressOf(login)}`;
    expect((await run(set, 'a wrong pass=$word')).stderr).toContain('the user or the password is wrong');
    expect((await run(set, login.password)).stdout).toContain('lattice backups --sheet');
    const view = await backedUp(0);
    expect(view).not.toHaveProperty('lacksCopy');
    const sheet = await json('backups --sheet');
    const keys = await gatewayRequest(`${node.endpoints.gateways[0]!.http}/v1/coordination/range?prefix=lattice/`, {
      account: node.endpoints,
    });
    const readable = `${await keys.text()}${JSON.stringify(view)}`;
    expect(readable).toContain('backups.sheet');
    for (const secret of ['pass=$word', sheet.recoveryKey]) expect(readable).not.toContain(secret);

    const input = `${sheet.password}\n${sheet.recoveryKey.toLowerCase()}\n`;
    const stored = join(folder, 'backups', readdirSync(join(folder, 'backups'))[0]!);
    await patiently(async () => expect(readdirSync(stored).join()).toMatch(/\.revocations(,|$)/));
    const first = readdirSync(stored).filter((name) => name.endsWith('.data'));
    expect(first.filter((name) => name.startsWith('plain'))).toEqual([]);
    await writeReading(node, 1);
    const killed = spawn(process.execPath, [ENTRY, 'backup', '--snapshot', sheet.address, '--data', node.dataDir]);
    killed.stdin.end(input);
    const watcher = watch(stored, (_, name) => name?.includes('.data') && killed.kill('SIGKILL'));
    await once(killed, 'exit').finally(() => watcher.close());
    for (const path of first.map((name) => join(stored, name)))
      writeFileSync(
        path,
        readFileSync(path).map((byte, at) => (at === 20 ? byte ^ 1 : byte)),
      );
    expect((await json(`backup --snapshot ${sheet.address}`, input)).replaced).toBeGreaterThan(0);
    const before = await readingsOf(node);
    await node.destroy();

    node = await newNode();
    for (const copy of [stored, join(folder, 'backups')])
      expect((await run(`restore ${copy} --dry-run --recovery-key`, sheet.recoveryKey)).stdout).toContain('intact');
    expect((await run(`restore ${sheet.address}0`, input)).stderr).toContain('host key is not the one');
    expect((await run(`restore ${sheet.address}`, input)).stdout).toContain('lattice backups --resume');
    await node.up();
    expect(await readingsOf(node)).toEqual(before);
    expect(await json('backups')).toMatchObject({ isPaused: true, problem: expect.stringContaining('paused') });
    await json('backups --resume');
    expect(await backedUp(view.backups.last.atMs)).not.toHaveProperty('problem');
    expect(await json('backups --sheet')).toEqual(sheet);
    expect((await run('key rotate')).stdout).toContain('lattice backups --new-key');
    await patiently(async () => expect((await json('backups')).problem).toContain('site key was rotated'));
    const { atMs } = (await json(set, login.password)).backups.last;
    expect((await json('backups --sheet')).recoveryKey).not.toBe(sheet.recoveryKey);
    expect((await backedUp(atMs)).backups.last.warnings).toEqual([expect.stringContaining('earlier snapshots')]);
  });
});
