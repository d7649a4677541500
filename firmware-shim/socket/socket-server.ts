import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { chmod, lstat, mkdir, mkdtemp, open, rm, symlink, unlink } from 'node:fs/promises';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { codeOf, errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { READING_LIMITS } from '../../core/protocol/index.ts';
import { LineSplitter, TOO_LONG } from './line-splitter.ts';

/**
 * The shim's Unix socket. Each input line gets `ok` (synced to disk) or `error CODE message`, in order. Only the shim's user, and
 * optionally its group, may connect.
 */
export interface SocketServerOptions {
  path: string;
  /** Resolves once the line's reading is durable; rejects with a coded error. */
  accept: (line: string) => Promise<void>;
  clientsMax?: number;
  /** Also lets the shim user's group connect. */
  isForGroup?: boolean;
}

const CLIENTS_MAX = 64;
const SOCKET_MODE = 0o600;
const GROUP_SOCKET_MODE = 0o660;
/** Leaves only the owner's read and write bits. */
const SOCKET_UMASK = 0o177;
/** The socket path limit of macOS; Linux allows 107 (unix(7)). */
const PATH_BYTES_MAX = 103;

/** Throws REFUSED_FOR_SAFETY if the path is not a socket, or DATA_LOCKED if it is in use. */
export async function listenOnSocket(options: SocketServerOptions): Promise<{ close(): Promise<void> }> {
  const { path, accept, clientsMax = CLIENTS_MAX, isForGroup = false } = options;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  const short = await shortPath(path);
  const sockets = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket);
    socket.on('close', () => sockets.delete(socket));
    // A socket error only closes that connection, since clients may disconnect at any time.
    socket.on('error', () => socket.destroy());
    void serve(socket, accept);
  });
  server.maxConnections = clientsMax;
  try {
    await removeStale(path, short.path);
    await bind(server, short.path, isForGroup ? GROUP_SOCKET_MODE : SOCKET_MODE);
  } catch (error) {
    await short.release();
    throw error;
  }
  return {
    async close() {
      const closed = once(server, 'close');
      server.close();
      for (const socket of sockets) socket.destroy();
      await closed;
      await short.release();
    },
  };
}

/** Shortens an overlong socket path through an open descriptor of its folder, or else a link. Clients can use a relative path. */
async function shortPath(path: string): Promise<{ path: string; release(): Promise<void> }> {
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return { path, release: async () => {} };
  if (!existsSync('/proc/self/fd')) {
    const links = await mkdtemp(join(tmpdir(), 'lattice-'));
    await symlink(resolve(dirname(path)), join(links, 'to'));
    return { path: join(links, 'to', basename(path)), release: () => rm(links, { recursive: true, force: true }) };
  }
  const folder = await open(dirname(path));
  return { path: `/proc/self/fd/${folder.fd}/${basename(path)}`, release: () => folder.close() };
}

async function bind(server: Server, path: string, mode: number): Promise<void> {
  const before = process.umask(SOCKET_UMASK);
  try {
    server.listen(path);
  } finally {
    process.umask(before);
  }
  await once(server, 'listening');
  await chmod(path, mode);
}

/** Reads the next chunk only after answering this one, so the disk applies backpressure. */
async function serve(socket: Socket, accept: (line: string) => Promise<void>): Promise<void> {
  const splitter = new LineSplitter(READING_LIMITS.payloadBytesMax);
  const answer = async (lines: (string | typeof TOO_LONG)[]): Promise<void> => {
    const answers = await Promise.all(
      lines.filter((line) => line === TOO_LONG || (line !== '' && !line.startsWith('#'))).map(answerTo),
    );
    if (answers.length > 0 && !socket.destroyed && !socket.write(answers.join(''))) await drained(socket);
  };
  const answerTo = async (line: string | typeof TOO_LONG): Promise<string> => {
    try {
      if (line === TOO_LONG) {
        throw new LatticeError('READING_TOO_LARGE', `The line exceeds ${READING_LIMITS.payloadBytesMax} bytes.`);
      }
      await accept(line);
      return 'ok\n';
    } catch (error) {
      return `error ${codeOf(error)} ${messageOf(error).replace(/\s+/g, ' ')}\n`;
    }
  };
  try {
    // Keeps the socket open when input ends, since a half-closed client still needs its responses.
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) await answer(splitter.push(chunk));
    await answer(splitter.end());
    socket.end();
  } catch {
    socket.destroy();
  }
}

async function drained(socket: Socket): Promise<void> {
  await Promise.race([once(socket, 'drain'), once(socket, 'close')]);
}

/** A socket file survives a SIGKILL. Remove it only if it is a socket with no listener. */
async function removeStale(path: string, short: string): Promise<void> {
  const stats = await lstat(short).catch((error: unknown) => {
    if (errnoOf(error) === 'ENOENT') return undefined;
    throw error;
  });
  if (stats === undefined) return;
  if (!stats.isSocket()) throw new LatticeError('REFUSED_FOR_SAFETY', `${path} exists and is not a socket.`);
  if (await answers(short)) throw new LatticeError('DATA_LOCKED', `Another program is listening on ${path}.`);
  await unlink(short);
}

function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect(path);
    probe.on('connect', () => {
      probe.destroy();
      resolve(true);
    });
    probe.on('error', () => resolve(false));
  });
}
