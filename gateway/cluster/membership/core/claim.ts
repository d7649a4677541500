/** How a member is held to be. In the order of precedence within one incarnation. */
export const MEMBER_STATES = ['alive', 'suspect', 'dead', 'left'] as const;
export type MemberState = (typeof MEMBER_STATES)[number];

/** Above any that a member comes to by refuting once a millisecond for thirty years. */
export const INCARNATION_MAX = 2 ** 40;

const RANK: Record<MemberState, number> = { alive: 0, suspect: 1, dead: 2, left: 3 };

/**
 * What is said of a member. The incarnation is a number that the member alone raises: by a higher one it contradicts (refutes) what is
 * said of it (SWIM, section 4.2).
 */
export interface Claim {
  name: string;
  incarnation: number;
  state: MemberState;
}

/** A claim on its way through the site, with who has made it: suspicions of several members confirm each other. */
export interface Update extends Claim {
  by: string;
}

/** Positive when `one` prevails over `other`: the higher incarnation, and of one incarnation the worse state. A total order. */
export function precedence(one: Omit<Claim, 'name'>, other: Omit<Claim, 'name'>): number {
  return one.incarnation - other.incarnation || RANK[one.state] - RANK[other.state];
}

/**
 * What is to be held after both were heard: the one that prevails. As the maximum of a total order it does not matter in which order, how
 * often, or in which groups claims are heard.
 */
export function mergeClaims<C extends Omit<Claim, 'name'>>(one: C, other: C): C {
  return precedence(other, one) > 0 ? other : one;
}
