/*
 * Keeps a trial copy passive. Importing this module wraps the calls by which Node.js reaches other programs, devices and files, in this
 * thread and in those that it starts, until the process ends. They deny whatever is not allowed here, so a feature need not know of trials.
 * It guards against Lattice's own features, and is no boundary against hostile code.
 *
 * MQTT logins may be inside TLS, so the broker checks them itself (client-authenticator.ts).
 */
import childProcess from 'node:child_process';
import dgram from 'node:dgram';
import fs from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import threads from 'node:worker_threads';
import { PortSocket } from '../core/clients/store-client/index.ts';
import { hostPort, isLoopback } from '../core/net/index.ts';
import { runningTrial, type Trial, trialRefusal } from '../core/site/trial/index.ts';

/** These only ping systemd's watchdog and read the state of the clock. */
const PROGRAMS = ['systemd-notify', 'chronyc', 'timedatectl', 'stat'];
/** The functions of node:fs that change files, by the positions of the paths that they change. */
const FILE_WRITERS: [number[], string][] = [
  [[0], 'open writeFile appendFile truncate mkdir mkdtemp rm rmdir unlink chmod chown lchown utimes lutimes'],
  [[1], 'copyFile cp'],
  [[0, 1], 'rename link symlink'],
];

const trial = () => runningTrial() as Trial;
const unmapped = (address = ''): string => address.replace(/^::ffff:/, '');
const isOwn = (host = '', port = 0): boolean => trial().addresses.includes(hostPort(unmapped(host), port));

function wrap<T extends object>(
  owner: T,
  name: string,
  // biome-ignore lint/suspicious/noExplicitAny: the wrapped functions have many overloads.
  guard: (proceed: () => unknown, args: any[], self: T) => unknown,
) {
  const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown;
  const apply = (_: unknown, self: T, args: unknown[]) => guard(() => original.apply(self, args), args, self);
  Reflect.set(owner, name, new Proxy(original, { apply }));
}

wrap(net.Socket.prototype, 'connect', (proceed, args, socket) => {
  const [first, second] = args.flat();
  const { host, port, path } = typeof first === 'object' ? first : { port: first, host: String(second), path: '' };
  if (!path && isOwn(host, port)) return proceed();
  // Fails later, as a refused connection does, so that the caller can add its listeners and queue its writes.
  setImmediate(() => socket.destroy(trialRefusal('connect to other programs or devices')));
  return Object.assign(socket, { connecting: true });
});

/** Beside the console, only queries and logged-in administration pass: no readings, no connected sites and no joining nodes. */
function admitsRequest({ socket: { localPort = 0 }, method, url = '', headers }: IncomingMessage): boolean {
  if (!trial().apiPorts.includes(localPort)) return localPort === trial().consolePort;
  const [path = ''] = url.split('?');
  return method === 'GET' || path === '/query' || ('authorization' in headers && !path.endsWith('/write'));
}

/** Other machines reach only the console. */
function admitsSocket({ localAddress, localPort, remoteAddress }: net.Socket): boolean {
  const isLocal = remoteAddress === localAddress || isLoopback(unmapped(remoteAddress));
  return (localPort !== undefined && localPort === trial().consolePort) || (isLocal && isOwn(localAddress, localPort));
}

wrap(net.Server.prototype, 'emit', (proceed, [event, incoming, response], server) => {
  // A PortSocket connects two threads of the copy.
  if ((incoming?.socket ?? incoming) instanceof PortSocket) return proceed();
  if (event === 'connection' && server.listening && !admitsSocket(incoming)) return incoming.destroy();
  if (event !== 'request' || admitsRequest(incoming)) return proceed();
  // After a 503, a sender keeps its readings and tries again.
  const { code, message } = trialRefusal('accept readings, sites or nodes');
  response.writeHead(503, { connection: 'close', 'content-type': 'application/json' });
  return response.end(JSON.stringify({ code, detail: message, error: message }));
});

/** Datagrams pass only between the sockets of one thread, as when the broker asks the gateway for the time. */
const udpPorts = new Map<dgram.Socket, number>();
const isOwnUdp = (host: unknown, port: number): boolean =>
  [...udpPorts.values()].includes(port) && isOwn(String(host), trial().consolePort);

wrap(dgram.Socket.prototype, 'emit', (proceed, [event, , from], socket) => {
  if (event === 'listening') udpPorts.set(socket, socket.address().port);
  if (event === 'close') udpPorts.delete(socket);
  return (event !== 'message' || isOwnUdp(from.address, from.port)) && proceed();
});
wrap(dgram.Socket.prototype, 'send', (proceed, args) => {
  const [port, host] = args.filter((each) => typeof each !== 'function').slice(-2);
  if (isOwnUdp(host, port)) proceed();
  else if (typeof args.at(-1) === 'function') setImmediate(args.at(-1), trialRefusal('send datagrams'));
});

for (const name of ['spawn', 'spawnSync', 'execSync', 'execFileSync'])
  wrap(name === 'spawn' ? childProcess.ChildProcess.prototype : childProcess, name, (proceed, [program]) => {
    if (PROGRAMS.includes(program.file ?? program)) return proceed();
    throw trialRefusal('make backups or run other programs');
  });

/** Also true for a serial port. An open file is inside, since it was checked when it was opened. */
function isOutside(file: unknown): boolean {
  const path = file instanceof URL ? fileURLToPath(file) : Buffer.isBuffer(file) ? String(file) : file;
  return typeof path === 'string' && !(resolve(path) + sep).startsWith(trial().dataDir + sep);
}

const { O_WRONLY, O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
const isForWriting = (flags: unknown): boolean =>
  typeof flags === 'string' ? /[wa+]/.test(flags) : (Number(flags) & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC)) !== 0;

for (const [positions, names] of FILE_WRITERS)
  for (const name of names.split(' ')) {
    const refusalOf = (args: unknown[]): Error | undefined => {
      const path = positions.map((at) => args[at]).find(isOutside);
      return path && (name !== 'open' || isForWriting(args[1])) ? trialRefusal(`write to ${path}`) : undefined;
    };
    wrap(fs.promises, name, (proceed, args) => (refusalOf(args) ? Promise.reject(refusalOf(args)) : proceed()));
    wrap(fs, name, (proceed, args) => (refusalOf(args) ? setImmediate(args.at(-1), refusalOf(args)) : proceed()));
    wrap(fs, `${name}Sync`, (proceed, args) => {
      if (refusalOf(args)) throw refusalOf(args);
      return proceed();
    });
  }

threads.Worker = class extends threads.Worker {
  constructor(file: string | URL, options: threads.WorkerOptions = {}) {
    const { href } = new URL('trial-sandbox.ts', import.meta.url);
    super(file, { ...options, execArgv: [...(options.execArgv ?? []), '--import', href] });
  }
};
syncBuiltinESMExports();
