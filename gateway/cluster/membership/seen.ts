import type { AgreementStatus, MembershipStatus } from '../../../core/protocol/index.ts';

/** How the gateways agree, with who of them seems to be there, and who was found beside them. */
export function withMembership(agreement: AgreementStatus, membership: MembershipStatus | undefined): AgreementStatus {
  if (membership === undefined) return agreement;
  const states = new Map(membership.members.map(({ name, state }) => [name, state]));
  const members = agreement.members.map((member) => {
    const seems = states.get(member.name);
    return seems === undefined ? member : { ...member, seems };
  });
  return { ...agreement, members, found: membership.found };
}
