import { z } from 'zod';

/*
 * A member with an empty disk is either bootstrapping a new group or has lost its disk. In the second case it may have forgotten
 * votes and acknowledged entries, so it must not rejoin under its old id. To detect this, each disk gets a random id on first
 * use, and the group replicates which member has which disk.
 */
const bootRequestSchema = z.strictObject({ kind: z.literal('boot-question'), disk: z.string().min(1).max(64) });

const memberSchema = z.object({
  id: z.int().min(1),
  name: z.string(),
  address: z.string(),
  role: z.enum(['voter', 'learner']),
});

const bootResponseSchema = z.strictObject({
  kind: z.literal('boot-answer'),
  /** Whether the responder is already an active member. */
  hasBegun: z.boolean(),
  /** The requester's member id according to the responder, if it is a member. */
  memberId: z.int().min(1).optional(),
  /** The disk id that the responder has on record for the requester, if any. */
  knownDisk: z.string().optional(),
  /** The current members. A new or returning member needs them, because its transport rejects unknown peers. */
  members: z.array(memberSchema).optional(),
});

/** Notifies the receiver that its member id was removed from the group. Ids are never reused. */
const bootRemovedSchema = z.strictObject({ kind: z.literal('boot-removed'), memberId: z.int().min(1) });

export const bootFrameSchema = z.discriminatedUnion('kind', [bootRequestSchema, bootResponseSchema, bootRemovedSchema]);
export type BootResponse = z.infer<typeof bootResponseSchema>;

/**
 * What a member with an empty disk may do. `wait`: await more responses, or being added to the group. `begin`: bootstrap the
 * group. `lostDisk`: the group knows this member by that other disk id.
 */
export type BootVerdict = 'wait' | 'begin' | { lostDisk: string };

/**
 * Decides from the voters' responses what a member with an empty disk may do. `id` is its configured id if it is an initial
 * member, and `voters` the configured number of voters. It may bootstrap once the peers that do not know it intersect every
 * majority in which it could have acknowledged anything. A new group of three thus needs all three up at once, and a group of
 * five needs four.
 */
export function bootVerdict(
  answers: readonly BootResponse[],
  { disk, id, voters }: { disk: string; id: number | undefined; voters: number },
): BootVerdict {
  // A re-added member has a new id, so ignore records about its older ids.
  const newestId = Math.max(...answers.map(({ memberId = 0 }) => memberId));
  const lost = answers.find((it) => it.memberId === newestId && it.knownDisk !== undefined && it.knownDisk !== disk);
  if (lost?.knownDisk !== undefined) return { lostDisk: lost.knownDisk };
  if (id === undefined || answers.some(({ hasBegun, memberId }) => hasBegun && memberId !== id)) return 'wait';
  return answers.length >= Math.min(voters - 1, Math.ceil(voters / 2)) ? 'begin' : 'wait';
}
