import { z } from 'zod';

export const NEIGHBOURS_MAX = 256;

const name = z.string().min(1).max(64);
const token = z.string().min(1).max(128);

/**
 * The largest plausible gap between two sequence numbers; beyond it, one is corrupt. It equals an advertisement every millisecond
 * for 49 days.
 */
const SEQUENCE_JUMP_MAX = 2 ** 32;

/**
 * A link-state advertisement, flooded to all brokers and identified by (node, sequence, boot). `boot` is random per process;
 * `incarnation` identifies the journal. The sequence limit leaves the owner room to exceed any value that it receives.
 */
export const advertisementSchema = z.object({
  node: name,
  incarnation: token,
  boot: token,
  sequence: z
    .int()
    .min(1)
    .max(2 ** 48),
  /** Brokers with a live link to this one. */
  neighbours: z.array(name).max(NEIGHBOURS_MAX),
  /** A leaf forwards no transit traffic. */
  isLeaf: z.boolean(),
  /** Set with `wear: low`. The other brokers then sync no more often than it does, since it journals their batches. */
  isLowWear: z.boolean().optional(),
  /** The version of the broker's subscription filters, so that receivers can detect an outdated copy. 0 before the first version. */
  interestVersion: z.int().min(0),
  interestHash: z.string().max(32),
});

export type Advertisement = z.infer<typeof advertisementSchema>;

export type AdvertisementChange = Partial<
  Pick<Advertisement, 'incarnation' | 'neighbours' | 'interestVersion' | 'interestHash'>
>;

/**
 * Positive if sequence number `one` is newer. If the two are implausibly far apart, the lower wins: the higher is corrupt, and
 * counting on from it could overflow.
 */
export function compareSequences(one: number, other: number): number {
  const ahead = one - other;
  return areFarApart(one, other) ? -ahead : ahead;
}

export function areFarApart(one: number, other: number): boolean {
  return Math.abs(one - other) > SEQUENCE_JUMP_MAX;
}

/** Positive if `one` supersedes `other`, 0 if they are identical. The boot id breaks ties, so that all brokers pick the same winner. */
export function compareAge(one: Advertisement, other: Advertisement): number {
  if (one.sequence !== other.sequence) return compareSequences(one.sequence, other.sequence);
  if (one.boot === other.boot) return 0;
  return one.boot > other.boot ? 1 : -1;
}

/** Whether two advertisements of one node give the same routes. */
export function sameLinks(one: Advertisement, other: Advertisement): boolean {
  return one.isLeaf === other.isLeaf && sameNames(one.neighbours, other.neighbours);
}

function sameNames(one: readonly string[], other: readonly string[]): boolean {
  return one.length === other.length && one.every((name, at) => name === other[at]);
}
