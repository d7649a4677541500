import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { connectToBroker } from '../../cli/clients/mqtt.ts';
import { fullStatus, statusText } from '../../cli/offline/status/status.ts';
import { basicAuthHeader } from '../../core/auth/index.ts';
import { eventually } from '../support/eventually.ts';
import type { TestMesh } from '../support/mesh.ts';

export const READINGS = 3_000;
const DEVICES = 5;

export function storeFolder({ dataDir }: TestMesh): string {
  return join(dataDir, readdirSync(dataDir).find((name) => /^store(-\d+)?$/.test(name)) as string);
}

/** The readings in the site's stores, or in this node's alone, counted row by row. */
export async function select(node: TestMesh, where = '', own = false): Promise<{ rows: number; warnings: string[] }> {
  const { store, username, password } = node.endpoints;
  const parameters = new URLSearchParams({ db: store.db, q: `SELECT level FROM reading ${where}`, own: String(own) });
  const headers = { authorization: basicAuthHeader(username, password) };
  const { results } = await (await fetch(`${store.url}/query?${parameters}`, { headers })).json();
  const [{ series = [], messages = [], error }] = results;
  expect(error).toBeUndefined();
  return { rows: series[0]?.values.length ?? 0, warnings: messages.map(({ text }: { text: string }) => text) };
}

export async function publishReadings(node: TestMesh): Promise<void> {
  const client = await connectToBroker(node.endpoints, node.broker(0));
  const startMs = Date.now() - READINGS * 100;
  await Promise.all(
    Array.from({ length: READINGS }, (_, at) => {
      const reading = { level: (at * 7_919) % 1_000, ts: startMs + at * 100, boot: 'a', seq: Math.floor(at / DEVICES) };
      return client.publishAsync(`mesh/v1/home/tank-${at % DEVICES}/state`, JSON.stringify(reading), { qos: 1 });
    }),
  );
  await client.endAsync();
  await eventually(async () => expect((await select(node)).rows).toBe(READINGS), 60_000, 250);
}

export function expectBalanced(node: TestMesh): Promise<void> {
  return eventually(
    async () => {
      const status = await fullStatus(node.dataDir);
      expect(status.closed, statusText(status)).toBe(true);
    },
    60_000,
    500,
  );
}
