import { z } from 'zod';

/*
 * A member whose disk is empty is either at the beginning of its group, or has lost its disk. In the latter case it may have voted
 * and acknowledged entries that it knows nothing of, so it must not take part as who it was. The others remember which disk
 * each member has had: a disk gets a name when it is first used, and the name is agreed on.
 */
export const bootQuestionSchema = z.strictObject({ kind: z.literal('boot-question'), disk: z.string().min(1).max(64) });

const memberSchema = z.object({
  id: z.int().min(1),
  name: z.string(),
  address: z.string(),
  role: z.enum(['voter', 'learner']),
});

export const bootAnswerSchema = z.strictObject({
  kind: z.literal('boot-answer'),
  /** Whether the one who answers takes part in the group already. */
  hasBegun: z.boolean(),
  /** Id of the asker as of the one who answers, if it is a member. */
  memberId: z.int().min(1).optional(),
  /** The disk that it knows the asker by, if it knows one. */
  knownDisk: z.string().optional(),
  /** Who is in the group by now, for one that was away or comes anew: it turns away whom it does not know. */
  members: z.array(memberSchema).optional(),
});

/** The group has taken out the member with that id, and this is it. No id is ever given twice. */
export const bootRemovedSchema = z.strictObject({ kind: z.literal('boot-removed'), memberId: z.int().min(1) });

export const bootFrameSchema = z.discriminatedUnion('kind', [bootQuestionSchema, bootAnswerSchema, bootRemovedSchema]);
export type BootAnswer = z.infer<typeof bootAnswerSchema>;

/** `wait`: for more answers, or, when the group knows the asker as another member or as none, to be taken in. */
export type BootVerdict = 'wait' | 'begin' | { lostDisk: string };

/**
 * What the answers of voters so far let a member with an empty disk do. The configuration gives it that id, if the group begins with it, and
 * `voters` are as many as it names. It begins when so many others do not know it that every majority in which it could have acknowledged
 * anything has one of them: a new group of three begins once all three have been there at the same time, one of five once four have.
 */
export function bootVerdict(
  answers: readonly BootAnswer[],
  { disk, id, voters }: { disk: string; id: number | undefined; voters: number },
): BootVerdict {
  // Who was taken in again since has a new id, and what others still know of the old one is over.
  const newestId = Math.max(...answers.map(({ memberId = 0 }) => memberId));
  const lost = answers.find((it) => it.memberId === newestId && it.knownDisk !== undefined && it.knownDisk !== disk);
  if (lost?.knownDisk !== undefined) return { lostDisk: lost.knownDisk };
  if (id === undefined || answers.some(({ hasBegun, memberId }) => hasBegun && memberId !== id)) return 'wait';
  return answers.length >= Math.min(voters - 1, Math.ceil(voters / 2)) ? 'begin' : 'wait';
}
