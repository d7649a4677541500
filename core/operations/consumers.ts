import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { whereSchema } from '../protocol/devices/device-labels.ts';

const name = z.string().regex(/^\w[\w./-]{0,63}$/, 'must be up to 64 letters, digits and . / - _');
const position = z.string().max(16_384).describe('Opaque. It covers every batch up to the one that it came with.');
const [message, range] = [z.string(), { fromMs: z.number(), toMs: z.number().describe('Not included.') }];

const consumerSchema = z
  .object({
    name,
    owner: z.string().describe('The account that created it.'),
    committedAtMs: z.number().optional(),
    lagMs: z
      .number()
      .optional()
      .describe('How long the oldest uncommitted reading has been stored. Absent if no store responds.'),
  })
  .meta({ id: 'Consumer' });
export type Consumer = z.output<typeof consumerSchema>;

const eventSchema = z
  .discriminatedUnion('type', [
    z.object({ type: z.literal('expired'), message, ...range }),
    z.object({
      type: z.literal('deleted'),
      message,
      devices: z.array(z.string()).describe('Names, in which * stands for any text.'),
      ...range,
      metrics: z.array(z.string()).optional(),
      value: z.number().optional(),
      above: z.number().optional(),
      below: z.number().optional(),
    }),
    z.object({
      type: z.literal('removed'),
      message,
      devices: z.array(z.string()).describe('Names, or * for any. Other readings of the range may remain.'),
      ...range,
    }),
    z.object({ type: z.literal('included'), message, devices: z.array(z.string()) }),
    z.object({ type: z.literal('renamed'), message, from: z.string(), to: z.string() }),
    z.object({ type: z.literal(['damaged', 'reset']), message }),
  ])
  .meta({ id: 'ConsumerEvent' });
export type ConsumerEvent = z.output<typeof eventSchema>;

const batchSchema = z
  .object({
    series: z.array(
      z.object({
        id: z.string().describe("A reading's key is this, a slash, and its time in ns."),
        site: z.string(),
        device: z.string(),
        fields: z.array(z.string()).describe('As stored: a text is in `NAME_text`.'),
        rows: z
          .array(z.array(z.union([z.number(), z.string(), z.boolean(), z.null()])))
          .describe('The time in ms, its remaining ns, and a value or null for each field.'),
      }),
    ),
    events: z.array(eventSchema),
    position,
  })
  .meta({ id: 'ConsumerBatch' });
export type ConsumerBatch = z.output<typeof batchSchema>;

const own = { access: 'reader', scope: 'filter', params: z.object({ name }), isIdempotent: true } as const;

export const CONSUMERS = {
  list: operation('GET /consumers', 'List your consumers and their lag. Operators get all.', {
    scope: 'filter',
    response: z.array(consumerSchema),
  }),
  open: operation('PUT /consumers/:name', 'Create a consumer unless it exists, and get its committed position.', {
    ...own,
    audit: 'consumer.add',
    isSelfAudited: true,
    body: z.strictObject({
      from: z.string().max(100).optional().describe("A new consumer's earliest timestamp, such as 30d. Default: all."),
    }),
    response: z.object({ position }),
  }),
  read: operation('POST /consumers/:name/read', 'Get the batch after a position. Waits up to 5 s, and may be empty.', {
    ...own,
    body: z.strictObject({ position, where: whereSchema.optional() }),
    response: batchSchema,
    timeoutMs: 20_000,
  }),
  commit: operation('POST /consumers/:name/commit', 'Save the position at which a consumer resumes.', {
    ...own,
    body: z.strictObject({ position }),
  }),
  remove: operation('DELETE /consumers/:name', 'Remove a consumer and its position.', {
    ...own,
    isIdempotent: false,
    audit: 'consumer.remove',
    isSelfAudited: true,
  }),
};
