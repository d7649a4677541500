import { z } from 'zod';

const isFilter = (filter: string): boolean =>
  !filter.startsWith('$') &&
  filter
    .split('/')
    .every((level, at, all) => !/[+#]/.test(level) || level === '+' || (level === '#' && at === all.length - 1));

const ingestedTopicSchema = z
  .strictObject({
    filter: z
      .string()
      .min(1)
      .max(1_024)
      .refine(isFilter, 'must be an MQTT topic filter that does not start with $')
      .describe('Topic filter, such as `tele/+/SENSOR`.'),
    keyLevels: z
      .array(z.int().min(1))
      .min(1)
      .optional()
      .describe('Topic levels, counted from 1, that name the device and select its shard. Default: the whole topic.'),
  })
  .refine(
    ({ filter, keyLevels = [] }) =>
      filter.endsWith('#') || keyLevels.every((level) => level <= filter.split('/').length),
    { path: ['keyLevels'], message: 'names a level that the filter does not have' },
  );
export type IngestedTopic = z.output<typeof ingestedTopicSchema>;

export const ingestSchema = z.strictObject({
  topics: z
    .array(ingestedTopicSchema)
    .max(100)
    .default([])
    .describe('Topics to journal besides those of `inputs`. The first match applies.'),
  distinctTimes: z
    .boolean()
    .default(false)
    .describe(
      'Spread a burst of readings over distinct milliseconds, up to 2 s ahead. On for a site on VictoriaMetrics.',
    ),
});

/** How long each kind of journal write may be deferred to share a sync, by the `wear` setting. */
export const WRITE_DELAYS_MS = {
  normal: { reading: 0, readingInterval: 250, qos0: 100, commit: 1_000, ack: 2_000 },
  low: { reading: 500, readingInterval: 0, qos0: 1_000, commit: 10_000, ack: 5_000 },
} as const;
