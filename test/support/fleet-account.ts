import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { stringify } from 'yaml';
import { queryStore } from '../../cli/clients/store-query.ts';
import type { MeshStatus } from '../../cli/commands/status/status.ts';
import { eventually } from './eventually.ts';
import { lattice, type TestMesh } from './mesh.ts';

/** What became of the readings of a fleet, as its devices know it. */
export interface FleetOutcome {
  sent: number;
  acknowledged: number;
  dropped: number;
}

/** Sixty devices with five readings a second each, for so long. */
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

/** Readings of a fleet that the store has. */
export async function countOf(mesh: TestMesh, prefix: string): Promise<number> {
  const query = `SELECT count("seq") FROM "reading" WHERE "device" =~ /^${prefix}-/`;
  const [series] = await queryStore(mesh.endpoints, query);
  return Number(series?.values[0]?.[1] ?? 0);
}

/** Everything that the fleet has sent was acknowledged and is stored once; and the account of the whole mesh closes, and the store agrees. */
export async function expectClosedAccount(mesh: TestMesh, prefix: string, outcome: FleetOutcome): Promise<void> {
  const { sent, acknowledged, dropped } = outcome;
  expect([acknowledged, dropped]).toEqual([sent, 0]);
  await eventually(async () => expect(await countOf(mesh, prefix)).toBe(sent));
  await eventually(async () => {
    const { stdout, stderr } = await lattice('status', '--json', '--data', mesh.dataDir);
    if (stdout === '') throw new Error(stderr);
    const { account, storeLacks, closed } = JSON.parse(stdout) as MeshStatus;
    expect(account).toMatchObject({ missing: 0, lost: 0, rejected: 0, dropped: 0 });
    // All but what is on its way this moment.
    expect(account.sent).toBe(account.stored + account.buffered);
    expect([storeLacks, closed]).toEqual([0, true]);
  });
}
