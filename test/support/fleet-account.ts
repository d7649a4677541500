import { expect } from 'vitest';
import type { MeshStatus } from '../../cli/offline/status/status.ts';
import { repeat, systemClock } from '../../core/base/time/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { CountingDevices } from './counting-devices.ts';
import { eventually } from './eventually.ts';
import { lattice, type TestMesh } from './mesh.ts';
import { sweep } from './tier.ts';

const DEVICES = 60;

/** Sends numbered readings through every broker. The returned function stops, and resolves with their number once all are acknowledged. */
export function runFleet(mesh: TestMesh, prefix: string): () => Promise<number> {
  const devices = new CountingDevices(mesh, prefix, { devices: DEVICES, isNumbered: true });
  const { brokers } = mesh.endpoints;
  let round: Promise<unknown> | undefined;
  const timer = repeat(systemClock, sweep(500, 200), async () => {
    round = Promise.all(brokers.map((_, broker) => devices.publish(DEVICES / brokers.length, broker)));
    await round;
  });
  return async () => {
    timer.cancel();
    await round;
    expect(devices.sent.filter(({ acknowledgedMs }) => acknowledgedMs === undefined)).toEqual([]);
    return devices.sent.length;
  };
}

/** Number of a fleet's readings in the store. */
export async function countOf(mesh: TestMesh, prefix: string): Promise<number> {
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^${prefix}-/`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0);
}

/**
 * Asserts that every reading sent was stored once, and that the mesh's delivery accounting balances and matches
 * the store.
 */
export async function expectClosedAccount(mesh: TestMesh, prefix: string, sent: number): Promise<void> {
  await eventually(async () => expect(await countOf(mesh, prefix)).toBe(sent));
  await eventually(
    async () => {
      const { stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
      if (stdout === '') throw new Error(stderr);
      const { account, storeLacks, closed } = JSON.parse(stdout) as MeshStatus;
      expect(account).toMatchObject({ missing: 0, lost: 0, rejected: 0, dropped: 0 });
      // Readings still in flight count as buffered.
      expect(account.sent).toBe(account.stored + account.buffered);
      expect([storeLacks, closed]).toEqual([0, true]);
    },
    60_000,
    500,
  );
}
