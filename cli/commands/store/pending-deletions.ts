import { LatticeError } from '../../../core/errors/index.ts';
import { callGateways } from '../../../core/gateway-client/index.ts';
import { matchesPattern } from '../../../core/history/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import { EDITS, type EditView } from '../../../core/operations/edits.ts';

/** A reading in line protocol: its device, and its timestamp in ns. */
const READING = /^reading,(?:\S*?,)?device=([^\s,]+)[, ].* (-?\d+)$/gm;

/** Empty if no gateway responds. */
export async function pendingDeletions(endpoints: Endpoints): Promise<EditView[]> {
  const requests = endpoints.gateways.map((at) => callGateways(endpoints, EDITS.list, { at }));
  const { edits = [] } = (await Promise.any(requests).catch(() => undefined)) ?? {};
  return edits.filter(({ state, deletes }) => state !== 'done' && deletes !== undefined);
}

/** An unfinished deletion runs again, and would delete imported readings too. Throws REFUSED_FOR_SAFETY. */
export function checkNotDeleted(lines: string, deletions: readonly EditView[]): void {
  for (const { summary, deletes, waitingFor } of deletions) {
    for (const [, device = '', timeNs = ''] of lines.matchAll(READING)) {
      const atMs = Number(BigInt(timeNs) / 1_000_000n);
      if (deletes === undefined || atMs < deletes.fromMs || atMs >= deletes.toMs) continue;
      if (!deletes.devices.some((pattern) => matchesPattern(pattern, device))) continue;
      const waits = waitingFor.length === 0 ? '' : ` It waits for: ${waitingFor.join('; ')}`;
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        `The import stopped, since an unfinished deletion covers readings of ${device} in this file: ${summary}.${waits}`,
        { remedy: 'Import the file again once `lattice data edits` shows the deletion as done.' },
      );
    }
  }
}
