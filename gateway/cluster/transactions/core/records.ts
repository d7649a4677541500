import { z } from 'zod';

/*
 * The JSON records that transactions write to the sites' KV stores. Each names the participants, so that any reader can resolve
 * the transaction or verify that it is resolved.
 */

const outcomeSchema = z.enum(['commit', 'abort']);
const participantsSchema = z.array(z.string()).min(1);

/** Where the decision is stored: a key at one site, or a Paxos register across several. */
const decisionPlaceSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('two-phase'), coordinator: z.string() }),
  z.object({ kind: z.literal('paxos'), acceptors: participantsSchema }),
]);

const changeOperationSchema = z.discriminatedUnion('op', [
  z.object({ op: z.literal('put'), key: z.string(), value: z.string() }),
  z.object({ op: z.literal('delete'), key: z.string() }),
]);

export const preparedSchema = z.object({
  participants: participantsSchema,
  decision: decisionPlaceSchema,
  /** How long recovery waits for the coordinator, after first seeing this record, before it forces a commit or abort decision. */
  decideWithinMs: z.number().positive(),
  operations: z.array(changeOperationSchema),
  lockedKeys: z.array(z.string()),
});

/** A transaction's outcome, as stored both in the coordinator's decision key and in each site's marker that it has finished. */
export const outcomeRecordSchema = z.object({ outcome: outcomeSchema, participants: participantsSchema });

/** Ballots are ordered by round, then by proposer; a proposer never uses one twice. */
const ballotSchema = z.object({ round: z.number().int().min(0), proposer: z.string() });

export const registerSchema = z.object({
  promised: ballotSchema,
  accepted: z.object({ ballot: ballotSchema, outcome: outcomeSchema }).optional(),
  participants: participantsSchema,
});

export type Outcome = z.infer<typeof outcomeSchema>;
export type DecisionPlace = z.infer<typeof decisionPlaceSchema>;
/**
 * A put or delete in a cross-site transaction. Leases are unsupported: one that expired after the prepare would make the commit
 * impossible.
 */
export type ChangeOperation = z.infer<typeof changeOperationSchema>;
export type Prepared = z.infer<typeof preparedSchema>;
export type OutcomeRecord = z.infer<typeof outcomeRecordSchema>;
export type Ballot = z.infer<typeof ballotSchema>;
export type Register = z.infer<typeof registerSchema>;

export function compareBallots(one: Ballot, other: Ballot): number {
  if (one.round !== other.round) return one.round - other.round;
  return one.proposer < other.proposer ? -1 : one.proposer > other.proposer ? 1 : 0;
}
