import { z } from 'zod';

/** The most readings that one gap report may cover; more indicates a bug in the sender. */
const GAP_LENGTH_MAX = 1_000_000_000;

/** Readings that were dropped at a limit, published on their device's `gap` topic. The range is inclusive. */
export const gapSchema = z
  .object({
    boot: z.string().regex(/^[A-Za-z0-9_-]{1,32}$/),
    fromSeq: z.int().min(1),
    toSeq: z.int().min(1),
    /** The number missing, if not the whole range. */
    count: z.int().min(1).optional(),
    /** An error code, such as SHIM_RING_FULL. */
    cause: z.string().max(64),
  })
  .refine(
    ({ fromSeq, toSeq }) => toSeq >= fromSeq && toSeq - fromSeq < GAP_LENGTH_MAX,
    'fromSeq to toSeq is not a valid range',
  );

export type Gap = z.infer<typeof gapSchema>;

/** The other message on the `gap` topic: an unknown number of readings were lost from memory, before they were numbered. */
export const memoryLossSchema = z.object({
  cause: z.literal('SHIM_MEMORY_LOST'),
  /** The same when the report is repeated. */
  id: z.string().regex(/^[A-Za-z0-9_-]{1,48}$/),
  /** No lost reading is older, by the device's clock. */
  fromMs: z.int().min(0).optional(),
});

export type MemoryLoss = z.infer<typeof memoryLossSchema>;
