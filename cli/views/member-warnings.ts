import type { AgreementStatus } from '../../core/protocol/index.ts';
import { bestAgreement } from './cluster-table.ts';

/**
 * What a person has to do when a mesh runs with other gateways than its group has agreed on, as after `--force-layout`. A start alone
 * changes no members: a gateway that is not there may be away for a moment only.
 */
export function memberWarnings(
  gateways: readonly { id: string; address: string }[],
  statuses: readonly AgreementStatus[],
): string[] {
  const best = bestAgreement(statuses);
  if (best?.leader === undefined) return [];
  const members = new Set(best.members.map(({ name }) => name));
  const running = new Set(gateways.map(({ id }) => id));
  return [
    ...gateways
      .filter(({ id }) => !members.has(id))
      .map(
        ({ id, address }) =>
          `${id} is not a member and gets no devices until added: lattice gateway add ${id} ${address}`,
      ),
    ...[...members]
      .filter((name) => !running.has(name))
      .map((name) => `${name} is not running but still counts towards quorum: lattice gateway remove ${name}`),
  ];
}
