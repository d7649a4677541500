import { z } from 'zod';

/** A gateway's status of the shared state (CRDTs). */
export const stateStatusSchema = z.object({
  /** This gateway's replica id: `site/gateway~incarnation`. */
  replica: z.string(),
  /** False while this gateway is partway through applying a large delta from another. */
  isWhole: z.boolean(),
  /** The version vector: how many writes of each replica this one has. */
  version: z.record(z.string(), z.int()),
  /** A hash of the live entries. Replicas at the same version must have the same one. */
  digest: z.string(),
  docs: z.int(),
  entries: z.int(),
  /** Tombstones that not every replica has acknowledged. */
  removals: z.int(),
  logBytes: z.number(),
  checkpointBytes: z.number(),
  /** Deltas that are waiting for their causal dependencies. */
  held: z.int(),
  /** Replicas that have not yet reported their progress; tombstones are kept until they do. */
  waitsFor: z.array(z.string()),
  /** Reachable peers, and the number of writes that each may lack. */
  peers: z.array(z.object({ name: z.string(), lag: z.int() })),
  /** Invalid peer messages since startup. */
  refused: z.int(),
  /** How often a peer had the same version but different content. */
  diverged: z.int(),
});
export type StateStatus = z.infer<typeof stateStatusSchema>;
