import { z } from 'zod';

/**
 * An era is the time between two steps of a broker's clock, or before the first. Within it, receive times are a base plus
 * monotonic time, so they are all wrong by the same amount, which later steps reveal. See docs/design/wrong-clocks.md.
 */
export const clockEraSchema = z.object({
  /** Identifies one run of the broker's process. A step does not affect the eras of earlier runs. */
  run: z.string(),
  /** Numbers the eras from 1 to ERA_TAGS, then wraps around. Each message carries the tag of its era. */
  tag: z.int(),
  /** When the era began, by the era's own clock. */
  fromMs: z.int(),
  /** The position in the broker's journal of this era's first record. An era that was saved without one keeps none. */
  fromPosition: z.int().optional(),
  /** The earliest timestamp that a device can have derived from its clock. */
  earliestMs: z.int(),
  /** The size of the clock step that began this era. */
  stepMs: z.int().optional(),
  /** The correction for this era's receive times after each later clock step; the last one is current. */
  offsetsMs: z.array(z.int()),
  /**
   * Whether a later clock step would still correct this period's receive times. False once NTP has confirmed the clock, or the
   * broker has restarted.
   */
  isOpen: z.boolean(),
  /**
   * Set if `isOpen` became false because NTP confirmed the clock. The receive times, corrected by `offsetsMs`, are then known to be right.
   */
  isConfirmed: z.boolean().optional(),
});
export type ClockEra = z.infer<typeof clockEraSchema>;

/** The number of clock era tags: a tag takes six bits, and 0 means that a message has none. */
const ERA_TAGS = 63;

export const nextEraTag = (tag: number): number => (tag % ERA_TAGS) + 1;
export const previousEraTag = (tag: number): number => tag - 1 || ERA_TAGS;
