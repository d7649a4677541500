import { z } from 'zod';
import { codeOf, errnoOf, factsOf } from '../../base/errors/index.ts';
import { foundGatewaySchema, memberStateSchema } from './membership-status.ts';

/** A gateway's view of the consensus cluster: `GET /agreement`, and part of its status. */
export const consensusStatusSchema = z.object({
  driver: z.enum(['raft', 'etcd', 'zookeeper']),
  role: z.enum(['leader', 'follower', 'candidate', 'learner', 'waiting', 'failed', 'client']),
  /** Why the role is `failed`, or why a `client` cannot use the external engine. */
  reason: z.string().optional(),
  /** For the role `failed`: `disk`, `rollback` or `other`. */
  cause: z.string().optional(),
  leader: z.string().optional(),
  term: z.number(),
  /** The last committed and last applied log indexes. */
  commit: z.number().optional(),
  applied: z.number().optional(),
  revision: z.number(),
  members: z.array(
    z.object({
      name: z.string(),
      role: z.enum(['voter', 'learner']),
      address: z.string().optional(),
      /** The member's Raft match index; only the leader knows it. */
      match: z.number().optional(),
      /** Whether this gateway is connected to the member. */
      isUp: z.boolean().optional(),
      roundTripMs: z.number().optional(),
      /** The failure detector's view of the member. */
      seems: memberStateSchema.optional(),
    }),
  ),
  /** Discovered gateways that are not members. */
  found: z.array(foundGatewaySchema).optional(),
});
export type ConsensusStatus = z.infer<typeof consensusStatusSchema>;

/** The `cause` of an error that took a gateway out of the cluster. */
export function consensusCauseOf(error: unknown): 'disk' | 'rollback' | 'other' {
  if (factsOf(error).facts?.values?.['isRolledBack']) return 'rollback';
  return codeOf(error).startsWith('DISK_') || ['EROFS', 'EIO'].includes(errnoOf(error) ?? '') ? 'disk' : 'other';
}
