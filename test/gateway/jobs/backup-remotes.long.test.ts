import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import type { RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { openRemote, remoteFolderOf, testRemote } from '../../../gateway/jobs/backups/rclone.ts';
import { newRecoveryKey, readRecoveryKey } from '../../../gateway/jobs/backups/recovery.ts';
import { scratchFolder } from '../../core/base/wal/support.ts';
import { startRcloneServer, startS3Server } from '../../support/backup-servers.ts';
import { describeWithPeers, hasCondaPeer } from '../../support/peers.ts';
import { firstOf } from '../../support/tier.ts';

const key = readRecoveryKey(newRecoveryKey());

async function open(login: RemoteLogin, options: Parameters<typeof openRemote>[2]) {
  const remote = await openRemote(login, key, options);
  onTestFinished(remote.close);
  return remote;
}

async function checkContract({ login, stop }: { login: RemoteLogin; stop(): Promise<void> }): Promise<void> {
  await expect(testRemote({ ...login, password: 'wrong' }, key)).rejects.toThrow('the user or the password is wrong');
  const remote = await open(login, { hostKeys: await testRemote(login, key), attempts: 1 });
  const large = randomBytes(5_000_000);
  await Promise.all([remote.write('a', large), remote.write('b.x', large), remote.write('empty', Buffer.alloc(0))]);
  await remote.write('b.x', Buffer.from('short'));
  expect(Object.fromEntries(await remote.list())).toEqual({ a: large.length, 'b.x': 5, empty: 0 });
  expect((await remote.read('a'))?.equals(large)).toBe(true);
  expect(await remote.read('empty')).toHaveLength(0);
  await remote.remove('a');
  await remote.remove('a');
  expect(await remote.read('a')).toBeUndefined();
  await remote.write('a.snapshot', Buffer.from('old'));
  const newKey = readRecoveryKey(newRecoveryKey());
  const newer = await openRemote(login, newKey);
  await newer.write('b.snapshot', Buffer.from('new')).finally(newer.close);
  expect(await remote.newerFolders()).toEqual([remoteFolderOf(newKey)]);
  await stop();
  // An outage must not look like a missing file.
  await expect(remote.read('b.x')).rejects.toThrow('refuses the connection');
  await expect(testRemote(login, key)).rejects.toThrow('refuses the connection');
}

afterEach(() => void vi.unstubAllEnvs());

describeWithPeers('a remote', ['rclone', 'ssh-keyscan'], () => {
  it.for(firstOf(['sftp', 'webdav'] as const))('keeps files over %s', async (type) =>
    checkContract(await startRcloneServer(type)),
  );

  it.runIf(hasCondaPeer('weed [full]'))('keeps files in S3, and creates no bucket', async () => {
    const server = await startS3Server();
    await expect(testRemote({ ...server.login, bucket: 'typo' }, key)).rejects.toThrow('the bucket does not exist');
    await checkContract(server);
  });

  it('refuses an SFTP server with another host key', async () => {
    const { login, port, stop } = await startRcloneServer('sftp');
    const hostKeys = await testRemote(login, key);
    await stop();
    await startRcloneServer('sftp', { port });
    await expect((await open(login, { hostKeys, attempts: 1 })).list()).rejects.toThrow('host key has changed');
  });

  it('ignores inherited options, times out, and names a missing rclone', async () => {
    const { login, child, folder } = await startRcloneServer('webdav');
    vi.stubEnv('RCLONE_LOG_FILE', join(folder, 'log'));
    await testRemote(login, key);
    expect(existsSync(join(folder, 'log'))).toBe(false);
    expect(readdirSync(folder, { recursive: true })).toHaveLength(1);
    child.kill('SIGSTOP');
    await expect((await open(login, { timeoutMs: 1_000 })).list()).rejects.toThrow('does not respond');
    vi.stubEnv('PATH', folder);
    await expect(testRemote(login, key)).rejects.toThrow('rclone is not installed');
  });

  it.for(['sftp', 'webdav'] as const)('reports a full %s server', async (type, { skip }) => {
    const folder = await scratchFolder();
    skip(
      spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=4k', 'tmpfs', folder]).status !== 0,
      'needs root, to mount a tmpfs',
    );
    onTestFinished(() => void spawnSync('umount', ['-l', folder]));
    writeFileSync(join(folder, 'filler'), 'x');
    await expect(testRemote((await startRcloneServer(type, { folder })).login, key)).rejects.toThrow(
      /(is|may be) full/,
    );
  });

  it('creates a WebDAV folder and its parents', async () => {
    const { login, folder, port } = await startRcloneServer('webdav');
    await testRemote({ ...login, type: 'webdav', url: `http://127.0.0.1:${port}/My%20farm/Gewächs haus` }, key);
    expect(readdirSync(join(folder, 'My farm'))).toEqual(['Gewächs haus']);
  });
});
