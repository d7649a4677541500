import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import type { RemoteLogin } from '../../core/operations/backup-remote.ts';
import { freePort, freePorts } from './free-port.ts';
import { condaCommand } from './peers.ts';

/* Real servers for remote backups, on loopback. Each stops when its test ends. */

const HOST = '127.0.0.1';
const ACCOUNT = { user: 'ada', password: 'a "secret",pass=$word' };
const until = (check: () => unknown) => vi.waitFor(check, { timeout: 90_000, interval: 100 });

async function temporaryFolder(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'lattice-remote-'));
  onTestFinished(() => rm(folder, { recursive: true, force: true }));
  return folder;
}

async function serve(program: string, args: string[], home: string, port: number) {
  const child = spawn(program, args, { cwd: home, env: { PATH: process.env['PATH'], HOME: home }, stdio: 'ignore' });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL');
    await exited;
  };
  onTestFinished(stop);
  await until(async () => {
    const socket = connect(port, HOST);
    await once(socket, 'connect').finally(() => socket.destroy());
  });
  return { child, stop, port };
}

/** `rclone serve`, which keeps the files below `folder`. Each start has new host keys. */
export async function startRcloneServer(type: 'sftp' | 'webdav', given: { folder?: string; port?: number } = {}) {
  const home = await temporaryFolder();
  const { folder = join(home, 'files'), port = await freePort() } = given;
  await mkdir(folder, { recursive: true });
  const flags = [
    `--addr=${HOST}:${port}`,
    `--user=${ACCOUNT.user}`,
    `--pass=${ACCOUNT.password}`,
    '--dir-cache-time=0',
  ];
  const login: RemoteLogin =
    type === 'sftp'
      ? { type, host: HOST, port, path: 'backups', ...ACCOUNT }
      : { type, url: `http://${HOST}:${port}/`, ...ACCOUNT };
  return { ...(await serve('rclone', ['serve', type, folder, ...flags], home, port)), login, folder };
}

/** SeaweedFS with the bucket `backups`. Needs `hasCondaPeer('weed')`. */
export async function startS3Server() {
  const home = await temporaryFolder();
  const ports = await freePorts(8);
  const [s3, filer] = ports as [number, number];
  const credentials = [{ accessKey: ACCOUNT.user, secretKey: ACCOUNT.password }];
  const identities = [{ name: ACCOUNT.user, credentials, actions: ['Read', 'Write', 'List'] }];
  await writeFile(join(home, 's3.json'), JSON.stringify({ identities }));
  const args = [
    ...['s3', 'filer', 'master', 'volume'].flatMap((part, at) => [
      `-${part}.port=${ports[at]}`,
      `-${part}.port.grpc=${ports[at + 4]}`,
    ]),
    ...['s3', 'filer'].map((part) => `-${part}.localSocket=${join(home, `${part}.sock`)}`),
    ...`-ip=${HOST} -ip.bind=${HOST} -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64`.split(
      ' ',
    ),
    ...'-volume.max=32 -volume.minFreeSpace=0 -s3 -s3.config=s3.json -s3.port.iceberg=0'.split(' '),
  ];
  const server = await serve(condaCommand('weed'), ['server', `-dir=${home}`, ...args], home, s3);
  await until(async () => {
    const response = await fetch(`http://${HOST}:${filer}/buckets/backups/ready`, { method: 'PUT', body: 'ready' });
    if (!response.ok) throw new Error(await response.text());
  });
  const login: RemoteLogin = {
    type: 's3',
    endpoint: `http://${HOST}:${s3}`,
    bucket: 'backups',
    path: 'farm',
    ...ACCOUNT,
  };
  return { ...server, login };
}
