import { createHash } from 'node:crypto';
import { fnv1a } from '../fnv1a.ts';

/** Relative weights by member. Default: 1. */
export type Weights = ReadonlyMap<string, number>;

/**
 * Rendezvous hashing (Thaler & Ravishankar 1998): the members in order of preference for a key. Keys spread evenly, and when a member
 * leaves only its own keys move. Stored data is placed by this order, so it must not change between versions.
 */
export function rendezvousOrder(
  key: string,
  members: readonly string[],
  weights?: Weights,
  hashOf = sha256Fraction,
): string[] {
  return members
    .map((member) => {
      const hash = hashOf(member, key);
      return { member, hash, score: (weights?.get(member) ?? 1) / -Math.log(hash) };
    })
    .sort((a, b) => b.score - a.score || b.hash - a.hash || (a.member < b.member ? -1 : 1))
    .map(({ member }) => member);
}

/** One member for a key, by a hash that is cheap enough for every message. Undefined without members. */
export function rendezvousPick(key: string, members: readonly string[]): string | undefined {
  // Taking the last by the inverted hash picks the highest FNV-1a, and in a tie the greatest name.
  const inverted = (member: string): number => 1 - (fnv1a(`${member}\0${key}`) + 0.5) / 2 ** 32;
  return rendezvousOrder(key, members, undefined, inverted).at(-1);
}

/** 48 bits of SHA-256 as a fraction in (0, 1). Calls are rare, so an even spread matters more than speed. */
function sha256Fraction(member: string, key: string): number {
  return (createHash('sha256').update(`${member}#${key}`).digest().readUIntBE(0, 6) + 0.5) / 2 ** 48;
}
