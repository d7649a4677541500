import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { stringify } from 'yaml';
import { queryStore } from '../../cli/clients/store-query.ts';
import type { MeshStatus } from '../../cli/commands/status/status.ts';
import { lattice, type TestMesh } from './mesh.ts';
import { patiently } from './patiently.ts';

/** A fleet's reading counts, as seen by its devices. */
export interface FleetOutcome {
  sent: number;
  acknowledged: number;
  dropped: number;
}

/** Runs 60 devices at five readings a second each. */
export async function runFleet(mesh: TestMesh, prefix: string, durationS: number): Promise<FleetOutcome> {
  const scenario = join(mesh.dataDir, `${prefix}.yaml`);
  const fleet = { kind: 'simulated', prefix, count: 60, intervalMs: 200 };
  writeFileSync(scenario, stringify({ brokers: ['mqtt://127.0.0.1:1'], fleets: [fleet] }));
  const { stdout, stderr } = await lattice(
    ...['sim', scenario, '--data', mesh.dataDir, '--duration-s', String(durationS), '--json'],
  );
  if (stdout === '') throw new Error(stderr);
  return JSON.parse(stdout) as FleetOutcome;
}

/** Number of a fleet's readings in the store. */
export async function countOf(mesh: TestMesh, prefix: string): Promise<number> {
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^${prefix}-/`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0);
}

/**
 * Asserts that every reading sent was acknowledged and stored once, and that the mesh's delivery accounting balances and matches
 * the store.
 */
export async function expectClosedAccount(mesh: TestMesh, prefix: string, outcome: FleetOutcome): Promise<void> {
  const { sent, acknowledged, dropped } = outcome;
  expect([acknowledged, dropped]).toEqual([sent, 0]);
  await patiently(async () => expect(await countOf(mesh, prefix)).toBe(sent));
  await patiently(async () => {
    const { stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
    if (stdout === '') throw new Error(stderr);
    const { account, storeLacks, closed } = JSON.parse(stdout) as MeshStatus;
    expect(account).toMatchObject({ missing: 0, lost: 0, rejected: 0, dropped: 0 });
    // Readings still in flight count as buffered.
    expect(account.sent).toBe(account.stored + account.buffered);
    expect([storeLacks, closed]).toEqual([0, true]);
  });
}
