import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import type { EncryptionKey } from '../../../core/base/files/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { addressOf, type RemoteLogin } from '../../../core/operations/backup-remote.ts';
import { assertBucket, failureOf, newerFolders, rcloneConfig, scanHostKeys } from './rclone-config.ts';

/*
 * One `rclone serve restic --stdio` carries all files, as HTTP/2 on its pipes, so no port is opened. Its responses give no causes:
 * those are in its log. https://restic.readthedocs.io/en/stable/100_references.html#rest-backend
 */
const ACCEPT = 'application/vnd.x.restic.rest.v2';
const UPLOAD_BYTES_PER_MS_MIN = 5;
const LOG_DELAY_MS = 100;

interface Options {
  /** The SFTP server's pinned keys, as known_hosts lines. If undefined, any server is accepted. */
  hostKeys?: string | undefined;
  /** How long a request may be silent. */
  timeoutMs?: number;
  attempts?: number;
}

async function startRclone(
  login: RemoteLogin,
  knownHostsFile: string | undefined,
  { timeoutMs = 180_000, attempts = 3 }: Options,
) {
  const { env, root } = await rcloneConfig(login, knownHostsFile);
  const { connect } = await import('node:http2');
  // Disables recursive listing (ListR), with which rclone does not log why a listing failed.
  const flags = ['--stdio', '--disable=ListR', `--low-level-retries=${attempts}`];
  // rclone would read and delete a cached upload by its `?versionId`, which Cloudflare R2 refuses.
  if (login.type === 's3') flags.push('--cache-objects=false');
  const child = spawn('rclone', ['serve', 'restic', ...flags, root], { env });
  await once(child, 'spawn');
  const closed = once(child, 'close');
  let [log, isClosed] = ['', false];
  child.stderr.on('data', (text) => {
    log = `${log}${text}`.slice(-16_000);
  });
  // Write errors are ignored, since they would keep the HTTP/2 session from closing. Reads need no backpressure, as HTTP/2 has flow
  // control.
  const pipes = new Duplex({ read() {}, write: (bytes, _, done) => child.stdin.write(bytes, () => done()) });
  child.stdin.on('error', () => {});
  child.stdout.on('data', (bytes) => pipes.push(bytes));
  const session = connect('http://rclone', { createConnection: () => pipes }).on('error', () => {});
  child.on('close', () => session.destroy());
  const close = async (): Promise<void> => {
    isClosed = true;
    session.destroy();
    child.kill('SIGKILL');
    await closed;
  };
  /** Resolves with the response's body, or with undefined if the request fails. */
  async function request(method: string, path: string, body?: Buffer): Promise<Buffer | undefined> {
    if (session.destroyed || session.closed) return undefined;
    const length = body?.length ?? 0;
    const stream = session.request({ ':method': method, ':path': path, accept: ACCEPT, 'content-length': length });
    let isOk = false;
    let expectedBytes = 0;
    stream.on('response', (headers) => {
      [isOk, expectedBytes] = [headers[':status'] === 200, Number(headers['content-length'] ?? 0)];
    });
    stream.setTimeout(timeoutMs + Math.ceil(length / UPLOAD_BYTES_PER_MS_MIN), () => {
      log += ' timeout';
      void close();
    });
    const bytes = await buffer(stream.end(body)).catch(() => undefined);
    return isOk && bytes !== undefined && bytes.length >= expectedBytes ? bytes : undefined;
  }
  async function fail(): Promise<never> {
    await delay(systemClock, LOG_DELAY_MS);
    throw failureOf(login, log);
  }
  // Waits for a first response, which shows that rclone has read its configuration.
  await request('OPTIONS', '/');
  const isBroken = (): boolean => session.destroyed || session.closed;
  const hasStarted = !isBroken();
  return { request, fail, close, needsRestart: () => hasStarted && !isClosed && isBroken() };
}

const startPinned = (login: RemoteLogin, options: Options) =>
  withHostKeys(login, options, (file) => startRclone(login, file, options));

async function withHostKeys<T>(login: RemoteLogin, options: Options, work: (knownHostsFile?: string) => Promise<T>) {
  const scratch = options.hostKeys === undefined ? undefined : await mkdtemp(join(tmpdir(), 'lattice-hosts-'));
  const knownHostsFile = scratch && join(scratch, 'known_hosts');
  try {
    if (knownHostsFile) await writeFile(knownHostsFile, `${options.hostKeys}\n`);
    return await work(knownHostsFile).catch((error) => Promise.reject(failureOf(login, messageOf(error))));
  } finally {
    if (scratch) await rm(scratch, { recursive: true });
  }
}

/** Each key has its own folder, so that sites can share a remote. */
export const remoteFolderOf = (key: EncryptionKey): string => `lattice-${key.id.toString('hex')}`;

/** Rejects with BACKUP_FAILED or DISK_FULL, as do its methods. */
export async function openRemote(login: RemoteLogin, key: EncryptionKey, options: Options = {}) {
  const folder = `/${remoteFolderOf(key)}/`;
  let rclone = Promise.resolve(await startPinned(login, options));
  const fail = async (): Promise<never> => (await rclone).fail();
  async function request(method: string, path: string, body?: Buffer): Promise<Buffer | undefined> {
    // Restarts rclone if needed: a failed download is shorter than its Content-Length, which ends the whole HTTP/2 session.
    rclone = rclone.then((old) => (old.needsRestart() ? old.close().then(() => startPinned(login, options)) : old));
    return (await rclone).request(method, path, body);
  }
  async function list(): Promise<Map<string, number>> {
    const files: { name: string; size: number }[] = JSON.parse(
      String((await request('GET', folder)) ?? (await fail())),
    );
    return new Map(files.map(({ name, size }) => [name, size]));
  }
  // rclone 1.60 responds with 404 to any error, so only a listing shows that a file is missing.
  const unlessMissing = async (method: string, name: string): Promise<Buffer | undefined> =>
    (await request(method, folder + name)) ??
    ((await list()).has(name) ? ((await request(method, folder + name)) ?? fail()) : undefined);
  return {
    title: addressOf(login),
    list,
    // An account may be limited to its own folder.
    newerFolders: () =>
      withHostKeys(login, options, (file) => newerFolders(login, remoteFolderOf(key), file)).catch(() => []),
    read: (name: string) => unlessMissing('GET', name),
    remove: async (name: string) => void (await unlessMissing('DELETE', name)),
    async write(name: string, bytes: Buffer): Promise<void> {
      // Retries here, since rclone cannot repeat an upload that it streams.
      for (let left = options.attempts ?? 3; left > 0; left--) if (await request('POST', folder + name, bytes)) return;
      await fail();
    },
    close: async () => (await rclone.catch(() => undefined))?.close(),
  };
}

/** Tests a remote by running each operation of a backup on one small file. Returns the host keys to pin. Throws USAGE. */
export async function testRemote(login: RemoteLogin, key: EncryptionKey): Promise<string | undefined> {
  let remote: Awaited<ReturnType<typeof openRemote>> | undefined;
  try {
    await assertBucket(login);
    const hostKeys = await scanHostKeys(login);
    remote = await openRemote(login, key, { hostKeys, timeoutMs: 15_000, attempts: 1 });
    const bytes = randomBytes(16_384);
    await remote.list();
    await remote.write('test', bytes);
    const isKept = (await remote.list()).has('test') && (await remote.read('test'))?.equals(bytes);
    await remote.remove('test');
    if (isKept) return hostKeys;
    throw new LatticeError('USAGE', `Cannot use ${remote.title}: it does not keep a file; it may be full.`);
  } catch (error) {
    throw new LatticeError('USAGE', messageOf(error));
  } finally {
    await remote?.close();
  }
}
