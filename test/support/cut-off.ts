/*
 * Silently isolates a gateway from the other gateways in both directions, while it can still reach its brokers and the store. A
 * test mesh's gateways share one address per peer, so a proxy would cut all pairs at once. Instead this module is loaded into
 * every process (`node --import`), and only the named gateway drops its traffic.
 */
import { Socket as UdpSocket } from 'node:dgram';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isMainThread } from 'node:worker_threads';
import { parse } from 'yaml';
import type { TestMesh } from './mesh.ts';

const FILE = 'LATTICE_TEST_CUT_FILE';
const COMMAND = 'LATTICE_TEST_COMMAND';
const LOOK_MS = 20;

interface Cut {
  gateway: string;
  /** The gateways' peer ports. */
  ports: number[];
}

/** Environment variables for a mesh whose gateways can be cut off. The file need not exist. */
export function cuttable(file: string): Record<string, string> {
  return { [FILE]: file, NODE_OPTIONS: `--import=${fileURLToPath(import.meta.url)}` };
}

/** Returns a function that ends the cut. Connections that lost data stay silent afterwards. */
export function cutOff(mesh: Pick<TestMesh, 'dataDir' | 'endpoints'>, file: string, gateway: string): () => void {
  const ports = mesh.endpoints.gateways.map(({ id }): number => {
    const config = parse(readFileSync(join(mesh.dataDir, 'config', `${id}.yaml`), 'utf8'));
    return config.agreement.listen.port;
  });
  writeFileSync(file, JSON.stringify({ gateway, ports } satisfies Cut));
  return () => rmSync(file);
}

const file = process.env[FILE];
if (file !== undefined) follow(file);

function follow(path: string): void {
  // Pass the command line to worker threads through the environment, since they cannot see their process's arguments.
  if (isMainThread) process.env[COMMAND] = process.argv.join(' ');
  const ofProcess = process.env[COMMAND] ?? '';
  if (!/\/gateway-\d+\.yaml/.test(ofProcess)) return;
  let cut: Cut | undefined;
  setInterval(() => {
    const found = readCut(path);
    cut = found !== undefined && ofProcess.includes(`/${found.gateway}.yaml`) ? found : undefined;
  }, LOOK_MS).unref();
  silenceTcp(
    ({ localPort = 0, remotePort = 0 }) =>
      cut?.ports.some((port) => port === localPort || port === remotePort) ?? false,
  );
  silenceUdp(() => cut !== undefined);
}

function readCut(path: string): Cut | undefined {
  if (!existsSync(path)) return undefined;
  try {
    return JSON.parse(readFileSync(path, 'utf8')) as Cut;
  } catch {
    return undefined;
  }
}

type Written = (error?: Error | null) => void;

function silenceTcp(isCut: (socket: Socket) => boolean): void {
  const silent = new WeakSet<Socket>();
  const isSilent = (socket: Socket): boolean => {
    if (!silent.has(socket) && isCut(socket)) silent.add(socket);
    return silent.has(socket);
  };
  const { push, _write, _writev } = Socket.prototype;
  Socket.prototype.push = function (this: Socket, ...args) {
    return isSilent(this) ? true : push.apply(this, args);
  };
  Socket.prototype._write = function (this: Socket, chunk: unknown, encoding: BufferEncoding, callback: Written) {
    if (isSilent(this)) callback();
    else _write.call(this, chunk, encoding, callback);
  };
  Socket.prototype._writev = function (this: Socket, chunks, callback: Written) {
    if (isSilent(this)) callback();
    else _writev?.call(this, chunks, callback);
  };
}

function silenceUdp(isCut: () => boolean): void {
  const { send, emit } = UdpSocket.prototype;
  UdpSocket.prototype.send = function (this: UdpSocket, ...args: unknown[]) {
    const callback = args.at(-1);
    if (!isCut()) Reflect.apply(send, this, args);
    else if (typeof callback === 'function') process.nextTick(callback, null, 0);
  } as typeof send;
  UdpSocket.prototype.emit = function (this: UdpSocket, ...args: [never, ...never[]]) {
    return args[0] === 'message' && isCut() ? true : Reflect.apply(emit, this, args);
  } as typeof emit;
}
