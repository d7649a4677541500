import { z } from 'zod';

/** What a gateway says of the state that the gateways share: a part of its status. */
export const stateStatusSchema = z.object({
  /** `site/gateway~life`: as whom it writes. */
  replica: z.string(),
  /** False while it takes in a large difference from another gateway. */
  isWhole: z.boolean(),
  docs: z.int(),
  entries: z.int(),
  /** Removals that not everybody is known to have heard of. */
  removals: z.int(),
  logBytes: z.number(),
  checkpointBytes: z.number(),
  /** Differences that came before what they hang on. */
  held: z.int(),
  /** Who has not said yet what it knows; until then removals are kept. */
  waitsFor: z.array(z.string()),
  /** Others that can be reached, and how many writes they are not known to have. */
  peers: z.array(z.object({ name: z.string(), lag: z.int() })),
  /** Messages of others that were refused, since the start. */
  refused: z.int(),
  /** Times that another gateway knew the same and had not the same. */
  diverged: z.int(),
});
export type StateStatus = z.infer<typeof stateStatusSchema>;
