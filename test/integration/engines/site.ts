import { expect, vi } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { openSite } from '../../../cli/clients/site.ts';
import { fullStatus } from '../../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../../core/auth/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { eventually } from '../../support/eventually.ts';
import type { TestSite } from '../../support/in-process/index.ts';
import { lattice, type TestMesh } from '../../support/mesh.ts';

export const DEVICES = 12;

/** Starts the node with these variables, which it reads only while it starts. */
export async function upWithEnv(node: TestMesh, env: Record<string, string>, ...args: string[]): Promise<void> {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  await node.up(...args).finally(() => vi.unstubAllEnvs());
}

/** The output of a command that must end with this exit code. */
export async function command(node: TestMesh, line: string, exit = 0): Promise<string> {
  const [words = '', ...rest] = line.split(' -- ');
  const tail = rest.flatMap((part) => ['--', ...part.split(' ')]);
  const { code, stdout, stderr } = await lattice(...words.split(' '), '--data', node.dataDir, ...tail);
  expect(code, `${line}: ${stdout}${stderr}`).toBe(exit);
  return exit === 0 ? stdout : stdout + stderr;
}

/**
 * Advances the test clock one second at a time. etcd and ZooKeeper run in real time, so each second is followed by a read from that server,
 * which keeps the clock from running ahead of its responses.
 */
export async function passWithEngine({ node, clock }: TestSite, seconds: number): Promise<void> {
  const { coordinator } = openSite({ data: node.dataDir, json: false });
  for (const endMs = clock.monotonicMs() + seconds * 1_000; clock.monotonicMs() < endMs;) {
    await clock.advance(1_000, { stepMs: 1_000 });
    await coordinator.get('any', { timeoutMs: 60_000 });
  }
  await coordinator.close();
}

/** Publishes rounds of readings, a second apart in timestamp, and knows what the site must hold. */
export class Readings {
  readonly startMs: number;
  rounds = 0;
  /** Readings in the store that no gateway wrote. */
  imported = 0;

  constructor(agoMs = 600_000) {
    this.startMs = Math.floor((Date.now() - agoMs) / 60_000) * 60_000;
  }

  async publish(node: TestMesh, rounds: number): Promise<void> {
    const client = await connectToBroker(node.endpoints, node.broker(0));
    for (const end = this.rounds + rounds; this.rounds < end; this.rounds++) {
      const reading = { level: this.rounds, ts: this.startMs + this.rounds * 1_000, tq: 'sync' };
      await Promise.all(
        Array.from({ length: DEVICES }, (_, device) => {
          const payload = JSON.stringify({ ...reading, ...(device % 2 === 0 && { boot: 'a', seq: this.rounds + 1 }) });
          return client.publishAsync(`mesh/v1/home/tank-${device}/state`, payload, { qos: 1 });
        }),
      );
    }
    await client.endAsync();
  }

  /** Waits until `status` is balanced, and the store's own count is that of the published readings. */
  async balanced(node: TestMesh): Promise<void> {
    const all = this.rounds * DEVICES;
    const expected = { closed: true, storePoints: all + this.imported, storeCount: all / 2, storeLacks: 0 };
    await eventually(
      async () => {
        const { gateways: _gateways, brokers: _brokers, ...status } = await fullStatus(node.dataDir);
        expect(status).toMatchObject({ ...expected, delivery: { counts: { stored: all, queued: 0 } } });
      },
      90_000,
      400,
    );
  }

  /** Checks every reading of every device in the console's history. */
  async charted(node: TestMesh): Promise<void> {
    const expected = Array.from({ length: this.rounds }, (_, round) => [this.startMs + round * 1_000, round]);
    for (let device = 0; device < DEVICES; device++) {
      const range = `fromMs=${this.startMs}&toMs=${this.startMs + 200_000}&points=200`;
      const path = `/api/history?device=tank-${device}&metric=level&${range}`;
      await expect.poll(async () => (await consoleApi(node, path)).points, { interval: 500 }).toEqual(expected);
    }
  }
}

export async function consoleApi(node: TestMesh, path: string) {
  const { console, username, password } = loadEndpoints(node.dataDir);
  return (
    await fetch(new URL(path, console), { headers: { authorization: basicAuthHeader(username, password) } })
  ).json();
}
