import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { derivedPassword } from '../../core/auth/index.ts';
import { loadSecrets } from '../../core/site/local-mesh/index.ts';
import { eventually } from './eventually.ts';
import { ENTRY, type TestMesh } from './mesh.ts';

const INTERVAL_MS = 200;
/** Allowed timestamp error: fake clocks are set in whole seconds, and a broker learns mesh time over a busy loopback. */
const TOLERANCE_MS = 2_000;

export interface StoredPoint {
  device: string;
  id: number;
  atMs: number;
}

/** The site's readings according to a node's store, or with `isOwn` only those stored on that node. */
export async function storedPoints({ endpoints }: TestMesh, { isOwn = false } = {}): Promise<StoredPoint[]> {
  const { store, username, password } = endpoints;
  const parameters = { db: store.db, epoch: 'ms', own: String(isOwn), q: 'SELECT device, id FROM reading' };
  const response = await fetch(
    `${store.url}/query?${new URLSearchParams({ ...parameters, u: username, p: password })}`,
  );
  const { results } = (await response.json()) as { results: { series?: { values: [number, string, number][] }[] }[] };
  return (results[0]?.series?.[0]?.values ?? []).map(([atMs, device, id]) => ({ device, id, atMs }));
}

/** Devices that know the true time of each reading, which has a unique `id`. */
export class TimedDevices {
  /** By `id`: the device, and the true time just before and after the reading got its timestamp. */
  readonly #sent: { device: string; fromMs: number; toMs: number }[] = [];

  get count(): number {
    return this.#sent.length;
  }

  lastIdOf(device: string): number {
    return this.#sent.findLastIndex((sent) => sent.device === device);
  }

  /** Notes a point that the test writes itself; returns its `id`. */
  expectAt(device: string, atMs: number): number {
    return this.#sent.push({ device, fromMs: atMs + TOLERANCE_MS, toMs: atMs - TOLERANCE_MS }) - 1;
  }

  /** Publishes plain readings, numbered ones, and some with a true `ts`, until the function that it returns is called. */
  async publish(node: TestMesh, broker: TestMesh['endpoints']['brokers'][number], suffix = '') {
    const client = await connectToBroker(node.endpoints, broker);
    const boot = `b${this.count}`;
    const send = async (kind: string, header: object): Promise<void> => {
      const sent = { device: kind + suffix, fromMs: Date.now(), toMs: Number.POSITIVE_INFINITY };
      const payload = JSON.stringify({ ...header, id: this.#sent.push(sent) - 1 });
      await client.publishAsync(`mesh/v1/home/${sent.device}/state`, payload, { qos: 1 });
      sent.toMs = Date.now();
    };
    return repeatUntilStopped(
      async (seq) => {
        await send('plain', {});
        await send('numbered', { boot, seq });
        await send('own-clock', { boot, seq, ts: Date.now(), tq: 'sync' });
      },
      () => client.endAsync(),
    );
  }

  /** Starts a real shim, which follows the node's time, and feeds it readings until the function that it returns is called. */
  async runShim(node: TestMesh, device: string) {
    const dataDir = mkdtempSync(join(tmpdir(), 'lattice-shim-'));
    const socketPath = join(dataDir, 'readings.sock');
    const { host, port } = node.broker(0);
    const password = derivedPassword((await loadSecrets(node.dataDir)).siteKey, 'device', device);
    const config = { device, username: device, password, brokers: [`mqtt://${host}:${port}`], dataDir, socketPath };
    writeFileSync(join(dataDir, 'shim.yaml'), JSON.stringify(config));
    const child = spawn(process.execPath, [ENTRY, 'shim', '--config', join(dataDir, 'shim.yaml')], { stdio: 'ignore' });
    const closed = once(child, 'close');
    onTestFinished(async () => {
      child.kill('SIGKILL');
      await closed;
      rmSync(dataDir, { recursive: true, force: true });
    });
    const socket = await eventually(async (): Promise<Socket> => {
      const attempt = connect(socketPath);
      await once(attempt, 'connect');
      return attempt;
    });
    return repeatUntilStopped(
      async () => {
        const sent = { device, fromMs: Date.now(), toMs: Number.POSITIVE_INFINITY };
        socket.write(`${JSON.stringify({ id: this.#sent.push(sent) - 1 })}\n`);
        await once(socket, 'data');
        sent.toMs = Date.now();
      },
      async () => void socket.destroy(),
    );
  }

  /** Asserts that the points are exactly the readings sent, each at its true time. */
  assertStored(points: readonly StoredPoint[]): void {
    const wrong = points.filter(({ device, id, atMs }) => {
      const sent = this.#sent[id];
      return sent?.device !== device || atMs < sent.fromMs - TOLERANCE_MS || atMs > sent.toMs + TOLERANCE_MS;
    });
    expect(wrong.slice(0, 5), `${wrong.length} points are at a wrong time`).toEqual([]);
    expect(points.map(({ id }) => id).sort((one, other) => one - other)).toEqual([...this.#sent.keys()]);
  }
}

function repeatUntilStopped(round: (count: number) => Promise<void>, end: () => Promise<void>): () => Promise<void> {
  let isStopped = false;
  const running = (async () => {
    for (let count = 1; !isStopped; count++) await round(count).then(() => sleep(INTERVAL_MS));
  })();
  return async () => {
    isStopped = true;
    await running.finally(end);
  };
}
