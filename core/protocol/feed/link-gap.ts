import { z } from 'zod';

/**
 * Messages for another broker that were dropped at a limit. Published on the dropping broker's `linkgap` topic at QoS 1, at most
 * once per destination, cause and health interval. Messages that the origin resends or a link filter withholds do not count.
 */
export const linkGapSchema = z
  .object({
    node: z.string().min(1).max(64),
    /** The destination broker, the link's peer for QoS 0 queue overflow, or `store` for a gateway. */
    to: z.string().min(1).max(64),
    /** The limit that was hit: `journal-bound`, `age`, `volatile` (QoS 0), or BUFFER_BOUND from a gateway. */
    cause: z.string().min(1).max(64),
    /** An upper bound: it counts journal records, which the destination may not all have needed. */
    count: z.int().min(1),
    /** The times of the first and last message, in Unix ms. */
    fromMs: z.int(),
    toMs: z.int(),
  })
  .refine(({ fromMs, toMs }) => toMs >= fromMs, 'toMs is before fromMs');

export type LinkGap = z.infer<typeof linkGapSchema>;
