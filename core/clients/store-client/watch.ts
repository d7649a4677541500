import { z } from 'zod';

export const WATCH_PATH = '/store/watch';
export const PEEKS_MAX = 32;

const tagsSchema = z.object({ site: z.string(), device: z.string(), metric: z.string(), unit: z.string() });

export const watchRequestSchema = z.object({
  database: z.string(),
  /** Selects the meter to watch. With only `site`, selects the writes of all the site's devices. */
  tags: tagsSchema.partial().required({ site: true }),
  /**
   * `peek` returns the time ranges whose data has changed. `take` also starts watching if necessary, and returns a token. `save` with that
   * token clears those ranges. `forget` stops watching.
   */
  action: z.enum(['peek', 'take', 'save', 'forget']),
  token: z.string().optional(),
  /** The watcher's own state, to store with a `save`. Default: unchanged. */
  state: z.string().optional(),
  /** Further meters whose state a `peek` returns in the same response. */
  others: z.array(tagsSchema).max(PEEKS_MAX).optional(),
});
export type WatchRequest = z.output<typeof watchRequestSchema>;

const watchedSchema = z.object({
  changed: z.array(z.tuple([z.number(), z.number()])),
  /** What the watcher last saved. */
  state: z.string().optional(),
  token: z.string().optional(),
  /** For a `take`: 1 ms after the device's newest stored reading at the moment of the request. Absent if the device has no readings. */
  endMs: z.number().optional(),
  /** The retention cutoff: consumption stored for earlier times may have expired. */
  keptFromMs: z.number().optional(),
  /** For a site, its watched meters. */
  meters: z.array(tagsSchema).optional(),
  /** For a `peek` at a group of replicated stores: the store that serves queries for this device, if a single store does. */
  member: z.string().optional(),
});
export const watchResponseSchema = watchedSchema.extend({ others: z.array(watchedSchema).optional() });
export type WatchResponse = z.output<typeof watchResponseSchema>;
