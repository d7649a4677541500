import { LatticeError } from '../../../core/errors/index.ts';
import type { Coordinator } from '../coordination/index.ts';

/** Revokes the links of the boards last written up to a revision. After a rollback, any of them may be one that a user had revoked. */
export async function revokeBoardLinks(engine: Coordinator, revision: number): Promise<void> {
  for (const { key, value, modRevision } of (await engine.range({ prefix: 'lattice/boards/v1/boards/' })).keyValues) {
    const board: { links: unknown[] } = JSON.parse(value);
    if (modRevision > revision || board.links.length === 0) continue;
    const { succeeded } = await engine.transaction({
      compare: [{ key, target: 'modRevision', op: '=', value: modRevision }],
      success: [
        { op: 'put', key, value: JSON.stringify({ ...board, links: [] }) },
        { op: 'put', key: 'lattice/boards/v1/head', value: '' },
      ],
      failure: [],
    });
    if (!succeeded) throw new LatticeError('COORDINATION_UNAVAILABLE', `${key} changed during the recovery.`);
  }
}
