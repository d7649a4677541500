import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { eventually } from '../../../cli/clients/eventually.ts';
import { freePort } from '../../support/free-port.ts';
import { PEER_PATH } from '../../support/peers.ts';
import { endWithParent } from '../processes.ts';
import { type Publisher, write } from './load.ts';

const STREAM = { name: 'readings', subjects: ['readings.>'], storage: 'file', num_replicas: 3 };
const REQUEST_TIMEOUT_MS = 250;

interface Server {
  name: string;
  port: number;
  child: ChildProcess;
}

/** Three nats-server processes on loopback, with one JetStream stream on disk that has three replicas. */
export class NatsCluster {
  readonly #folder = mkdtempSync(join(tmpdir(), 'lattice-nats-'));
  readonly #servers: Server[] = [];

  async start(): Promise<void> {
    const routes = [await freePort(), await freePort(), await freePort()].map((port) => `nats://127.0.0.1:${port}`);
    for (const [index, route] of routes.entries()) {
      const [name, port] = [`nats-${index}`, await freePort()];
      const own = ['-js', '-n', name, '-a', '127.0.0.1', '-p', String(port), '-sd', join(this.#folder, name)];
      const cluster = ['--cluster_name', 'bench', '--cluster', route, '--routes', routes.join()];
      const child = spawn('nats-server', [...own, ...cluster], { stdio: 'ignore', env: { PATH: PEER_PATH } });
      await once(child, 'spawn');
      child.once('exit', endWithParent(child.pid as number));
      this.#servers.push({ name, port, child });
    }
    await eventually(() => request(this.#portOf(0), `$JS.API.STREAM.CREATE.${STREAM.name}`, STREAM), 60_000);
    // A server discards messages until it has learned of the stream's leader.
    for (const { port } of this.#servers) await eventually(() => request(port, 'readings.d0', {}));
  }

  async publisher(index: number): Promise<Publisher> {
    const inbox = `inbox.${index}`;
    const socket = await open(this.#portOf(index), inbox, (reply) => {
      if (!reply.includes('"seq"') || reply.includes('"error"'))
        throw new Error(`JetStream refused a message: ${reply}`);
      publisher.onAck();
    });
    const publisher: Publisher = {
      publish: (device, payload) =>
        write(socket, `PUB readings.d${device} ${inbox} ${payload.length}\r\n${payload}\r\n`),
      onAck() {},
      close: () => socket.destroy(),
    };
    return publisher;
  }

  /** Freezes the stream's leader, which then closes no connection, and returns the ms until another server acknowledges a message. */
  async failOver(): Promise<number> {
    const { cluster } = await request(this.#portOf(0), `$JS.API.STREAM.INFO.${STREAM.name}`, {});
    const leader = this.#servers.findIndex(({ name }) => name === cluster?.leader);
    if (leader < 0) throw new Error('The stream has no leader.');
    const startMs = performance.now();
    this.#servers[leader]?.child.kill('SIGSTOP');
    await eventually(() => request(this.#portOf(leader + 1), 'readings.d0', { temperature: 1 }), 60_000, 10);
    return performance.now() - startMs;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#servers.map(({ child }) => child.kill('SIGKILL') && once(child, 'exit')));
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #portOf(index: number): number {
    return (this.#servers[index % this.#servers.length] as Server).port;
  }
}

async function open(port: number, inbox: string, onReply: (json: string) => void): Promise<Socket> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  await once(socket, 'connect');
  socket.write(`CONNECT {"verbose":false}\r\nSUB ${inbox} 1\r\n`);
  createInterface({ input: socket }).on('line', (line) => {
    if (line === 'PING') socket.write('PONG\r\n');
    else if (line.startsWith('{') && !socket.destroyed) onReply(line);
  });
  return socket;
}

async function request(port: number, subject: string, body: object): Promise<{ cluster?: { leader?: string } }> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const inbox = `inbox.${crypto.randomUUID()}`;
  const socket = await open(port, inbox, resolve);
  const text = JSON.stringify(body);
  socket.write(`PUB ${subject} ${inbox} ${text.length}\r\n${text}\r\n`);
  const timer = setTimeout(() => reject(new Error(`No reply to ${subject}.`)), REQUEST_TIMEOUT_MS);
  const reply = JSON.parse(
    await promise.finally(() => {
      clearTimeout(timer);
      socket.destroy();
    }),
  );
  if (reply.error !== undefined) throw new Error(reply.error.description);
  return reply;
}
