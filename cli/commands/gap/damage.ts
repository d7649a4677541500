import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { acknowledgeDamage, damageProblems } from '../../../core/base/files/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { type DeliveryGap, HEALTH_INTERVAL_MS } from '../../../core/protocol/index.ts';
import { loadEndpoints } from '../../../core/site/local-mesh/index.ts';
import { problemsOf } from '../../offline/status/findings.ts';
import { meshStatus } from '../../offline/status/status.ts';

/** The entry in `lattice gap` for this node's data loss from damaged files; `lattice status` has the details. */
export const DAMAGE_GAP: DeliveryGap = {
  id: 'damage',
  node: 'local',
  cause: 'DAMAGED_FILES',
  count: null,
  fromMs: 0,
  toMs: 0,
  devices: [],
  acknowledged: false,
};

/** The unacknowledged losses in the folders of this node's parts. */
export function nodeDamage(dataDir: string): string[] {
  return foldersOf(dataDir).flatMap((folder) => damageProblems(folder).map(({ reason }) => reason));
}

/** Resolves once the parts have stopped reporting the losses, so that a `status` right after it passes. */
export async function acknowledgeNodeDamage(dataDir: string): Promise<void> {
  const reasons = nodeDamage(dataDir);
  for (const folder of foldersOf(dataDir)) acknowledgeDamage(folder);
  const deadlineMs = systemClock.monotonicMs() + 2 * HEALTH_INTERVAL_MS;
  while (systemClock.monotonicMs() < deadlineMs) {
    const reported = problemsOf(await meshStatus(loadEndpoints(dataDir), systemClock)).join('\n');
    if (!reasons.some((reason) => reported.includes(reason))) return;
    await delay(systemClock, 500);
  }
}

function foldersOf(dataDir: string): string[] {
  const parts = readdirSync(dataDir, { withFileTypes: true }).filter(
    (entry) => entry.isDirectory() || entry.isSymbolicLink(),
  );
  return [dataDir, ...parts.map(({ name }) => join(dataDir, name))];
}
