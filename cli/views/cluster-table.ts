import { count, duration, table } from '../../core/base/command/output.ts';
import { shellQuote } from '../../core/base/command/shell-quote.ts';
import type { ConsensusStatus } from '../../core/protocol/index.ts';

/** The most informed status: the leader's, or else the one with the newest term. */
export function bestConsensusStatus<T extends ConsensusStatus>(statuses: readonly T[]): T | undefined {
  return statuses.toSorted((a, b) => rank(b) - rank(a) || b.term - a.term)[0];
}

function rank({ role, leader }: ConsensusStatus): number {
  return (role === 'leader' ? 2 : 0) + (leader === undefined ? 0 : 1);
}

/** The leader and a table of members; undefined if no gateway reports a consensus status. */
export function consensusText(statuses: readonly ConsensusStatus[]): string | undefined {
  const best = bestConsensusStatus(statuses);
  if (best === undefined) return undefined;
  const { driver, leader, term, revision, members, found = [] } = best;
  const who = leader === undefined ? 'NO LEADER: changes cannot commit' : `${leader} is the leader`;
  const rows = members.map((member) => [
    member.name,
    member.name === leader ? 'leader' : member.role,
    stateOf(member, leader),
    member.roundTripMs === undefined ? '–' : duration(member.roundTripMs),
    member.match === undefined ? '–' : count(member.match),
    member.address ?? '',
  ]);
  return [
    `Cluster (${driver})  ${who}, term ${term}, revision ${count(revision)}`,
    table(['MEMBER', 'ROLE', 'STATE', 'RTT', 'LOG', 'ADDRESS'], rows),
    // With an external engine, the quorum does not depend on the gateways.
    ...(driver === 'raft' ? roomLine(members, leader) : []),
    ...found.map(
      ({ name, address, by }) =>
        `Found ${name} at ${address} (${by}), not a member: lattice gateway add ${name} ${shellQuote(address)}`,
    ),
  ].join('\n');
}

type Member = ConsensusStatus['members'][number];

/** Uses the failure detector's verdict, or the connection state if the member is considered alive. */
function stateOf({ name, isUp, seems = 'alive' }: Member, leader: string | undefined): string {
  switch (seems) {
    case 'suspect':
      return 'SUSPECT';
    case 'dead':
      return 'DEAD';
    case 'left':
      return 'STOPPED';
    case 'alive':
      // `isUp` is undefined for the reporting member, which has no connection to itself.
      return isUp === undefined ? (name === leader ? 'up' : '–') : isUp ? 'up' : 'UNREACHABLE';
  }
}

/** When voters are offline, reports how many more failures the quorum survives. */
function roomLine(members: readonly Member[], leader: string | undefined): string[] {
  const voters = members.filter(({ role }) => role === 'voter');
  const there = voters.filter((member) => ['up', '–'].includes(stateOf(member, leader))).length;
  if (there === voters.length) return [];
  const spare = there - (Math.floor(voters.length / 2) + 1);
  const room =
    spare < 0
      ? 'no quorum'
      : spare === 0
        ? 'one more failure loses quorum'
        : `quorum survives losing ${count(spare)} more`;
  return [`${count(there)} of ${count(voters.length)} voters online: ${room}.`];
}

export function consensusWarnings(gateways: readonly { id: string; agreement: ConsensusStatus }[]): string[] {
  return gateways.flatMap(({ id, agreement }) => {
    if (agreement.role === 'failed') {
      const reason = (agreement.reason ?? 'unknown failure').replace(/\.$/, '');
      const { cause } = agreement;
      if (cause === 'disk') return [`${id} is out of the cluster until its disk works: ${reason}.`];
      if (cause === 'rollback')
        return [`${id} is out of the cluster: ${reason}. It rejoins by itself once the other gateways are online.`];
      return [
        `${id} is out of the cluster: ${reason}. To rejoin: lattice gateway remove ${id}, and restart it. Unless lattice serve runs it, also: lattice gateway add ${id} HOST:PORT`,
      ];
    }
    if (agreement.reason !== undefined) return [`${id} cannot use the KV store: ${agreement.reason}`];
    if (agreement.role === 'waiting')
      return [
        `${id} is waiting for the cluster to bootstrap. To join an existing cluster without lattice serve: lattice gateway add ${id} HOST:PORT`,
      ];
    return [];
  });
}
