/** A member's states, in ascending precedence within one incarnation. */
export const MEMBER_STATES = ['alive', 'suspect', 'dead', 'left'] as const;
export type MemberState = (typeof MEMBER_STATES)[number];

/** Limit on SWIM incarnation numbers: more than a member would reach by refuting a suspicion every millisecond for thirty years. */
export const INCARNATION_MAX = 2 ** 40;

const RANK: Record<MemberState, number> = { alive: 0, suspect: 1, dead: 2, left: 3 };

/**
 * A claim about a member's state. Only the member itself raises its incarnation number, which refutes older claims (SWIM, section
 * 4.2).
 */
export interface Claim {
  name: string;
  incarnation: number;
  state: MemberState;
}

/** A gossiped claim with its originator. Suspicions from different members confirm each other. */
export interface Update extends Claim {
  by: string;
}

/** Positive if `one` overrides `other`: the higher incarnation wins, then the worse state. A total order. */
export function precedence(one: Omit<Claim, 'name'>, other: Omit<Claim, 'name'>): number {
  return one.incarnation - other.incarnation || RANK[one.state] - RANK[other.state];
}
