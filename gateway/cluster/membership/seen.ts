import type { ConsensusStatus, MembershipStatus } from '../../../core/protocol/index.ts';

/** Adds each member's liveness and the discovered gateways to the consensus status. */
export function withMembership(agreement: ConsensusStatus, membership: MembershipStatus): ConsensusStatus {
  const states = new Map(membership.members.map(({ name, state }) => [name, state]));
  const members = agreement.members.map((member) => {
    const seems = states.get(member.name);
    return seems === undefined ? member : { ...member, seems };
  });
  return { ...agreement, members, found: membership.found };
}
