import { join } from 'node:path';
import { messageOf } from '../../../core/base/errors/index.ts';
import { recordDamage } from '../../../core/base/files/index.ts';
import { lossMark } from '../audit-log/index.ts';
import { salvageSoleMember } from '../consensus/index.ts';
import { GroupMachine } from '../coordination/drivers/log/index.ts';
import { seedState } from './seed.ts';
import type { ConsensusOptions } from './types.ts';

/** Key prefix that maps member ids to disk ids. */
export const DISKS_PREFIX = 'lattice/disks/';

type Options = Pick<ConsensusOptions, 'dataDir' | 'name' | 'clock' | 'log'> & {
  address: string;
  gone: readonly string[];
};

/**
 * Rebuilds the Raft storage of a site's only gateway if it and its mirror copies are damaged: keeps the recoverable keys and
 * records the loss. Leases end, as in a restore. Never rejects; storage that is still damaged keeps the gateway out of consensus.
 */
export async function salvageConsensus({ dataDir, name, address, gone, clock, log }: Options): Promise<void> {
  const directory = join(dataDir, 'consensus');
  const machine = new GroupMachine({ client: 'salvage' });
  let hasLoss = false;
  const state = (): Buffer => {
    const { keyValues, revision } = machine.state.query({ prefix: '' });
    const kept = keyValues.filter(({ key, leaseId }) => leaseId === '' && !key.startsWith(DISKS_PREFIX));
    return seedState(kept.concat(hasLoss ? lossMark(kept, clock.wallMs()) : []), revision);
  };
  await salvageSoleMember({
    directory,
    name,
    address,
    gone,
    clock,
    machine,
    state,
    onLoss: ({ entries, hasSnapshot, mayLackTail }) => {
      const parts = [
        ...(hasSnapshot ? [] : ['the snapshot']),
        ...(entries > 0 ? [`${entries} of the logged changes`] : []),
        ...(mayLackTail ? ['the latest changes'] : []),
      ];
      hasLoss = parts.length > 0;
      const what = hasLoss ? `Lost: ${parts.join(', ')}.` : 'No lost change was found.';
      const lost = `${what} The rest was kept; check the alert rules, labels, KV data and audit log.`;
      log.error({ code: 'RAFT_STORAGE_DAMAGED', reason: lost }, 'rebuilding the Raft storage from what is intact');
      return recordDamage(dataDir, { code: 'RAFT_STORAGE_DAMAGED', file: directory, lost });
    },
  }).catch((error: unknown) => log.error({ reason: messageOf(error) }, 'failed to rebuild the Raft storage'));
}
