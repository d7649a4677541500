import { LatticeError } from '../../../core/errors/index.ts';
import { matchesPattern } from '../../../core/history/index.ts';
import type { Endpoints } from '../../../core/local-mesh/index.ts';
import type { EditView } from '../../../core/operations/edits.ts';
import { listedEdits } from '../../clients/device-names.ts';

/** A reading in line protocol: its device, and its timestamp in ns. */
const READING = /^reading,(?:\S*?,)?device=([^\s,]+)[, ].* (-?\d+)$/gm;

/** Empty if no gateway responds. */
export async function unfinishedEdits(endpoints: Endpoints): Promise<EditView[]> {
  const { edits = [] } = (await listedEdits(endpoints)) ?? {};
  return edits.filter(({ state }) => state !== 'done');
}

/** An unfinished deletion runs again, and would delete imported readings too. Throws REFUSED_FOR_SAFETY. */
export function checkNotDeleted(lines: string, edits: readonly EditView[]): void {
  for (const { summary, deletes, waitingFor } of edits) {
    if (deletes === undefined) continue;
    for (const [, device = '', timeNs = ''] of lines.matchAll(READING)) {
      const atMs = Number(BigInt(timeNs) / 1_000_000n);
      if (atMs < deletes.fromMs || atMs >= deletes.toMs) continue;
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
