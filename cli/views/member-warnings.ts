import { shellQuote } from '../../core/base/command/shell-quote.ts';
import type { ConsensusStatus } from '../../core/protocol/index.ts';
import { bestConsensusStatus } from './cluster-table.ts';

/**
 * Advice for when the running gateways differ from the Raft membership, as after `--force-layout`. Startup never changes the
 * membership, since a missing gateway may only be down briefly.
 */
export function memberWarnings(
  gateways: readonly { id: string; address: string }[],
  statuses: readonly ConsensusStatus[],
): string[] {
  const best = bestConsensusStatus(statuses);
  if (best?.leader === undefined) return [];
  const members = new Set(best.members.map(({ name }) => name));
  const running = new Set(gateways.map(({ id }) => id));
  return [
    ...gateways
      .filter(({ id }) => !members.has(id))
      .map(
        ({ id, address }) =>
          `${id} is not a member and gets no devices until added: lattice gateway add ${id} ${shellQuote(address)}`,
      ),
    ...[...members]
      .filter((name) => !running.has(name))
      .map((name) => `${name} is not running but still counts towards quorum: lattice gateway remove ${name}`),
  ];
}
