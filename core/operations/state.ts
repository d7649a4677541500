import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { anyJson } from '../protocol/any-json.ts';
import { ONCE } from './coordination.ts';

/** The longest time for which a gateway holds a request for the next change. */
export const WAIT_MS_MAX = 10_000;

const text = z
  .string()
  .min(1)
  .max(400)
  .refine((each) => Buffer.byteLength(each) <= 400, 'must be at most 400 bytes')
  .regex(/^[^\p{Cc}\p{Cs}]*$/u, 'must not contain control characters');
const name = text.describe('The name of a map, set or counter, such as `orchard/visits`.');
const texts = z.array(text).min(1).max(1_000);

const changeSchema = z
  .discriminatedUnion('op', [
    z.strictObject({ op: z.literal('map.set'), key: text, value: anyJson.describe('At most 64 KiB as JSON.') }),
    z.strictObject({ op: z.literal('map.delete'), keys: texts }),
    z.strictObject({ op: z.literal('set.add'), elements: texts }),
    z.strictObject({ op: z.literal('set.delete'), elements: texts }),
    z.strictObject({
      op: z.literal('counter.add'),
      amount: z.int(),
      id: z
        .strictObject({ writer: z.string().regex(/^[\w-]{16,64}$/), sequence: z.int().min(1) })
        .optional()
        .describe(
          'Makes a retry count once, at any gateway. `writer` is random, has one addition in flight, and is not used again after a retry.',
        ),
    }),
    z.strictObject({ op: z.literal('clear') }),
  ])
  .meta({ id: 'StateChange' });
export type StateChange = z.infer<typeof changeSchema>;

const valueSchema = z
  .object({
    name: z.string(),
    counter: z.number().optional(),
    set: z.array(z.string()).optional(),
    map: z.array(z.object({ key: z.string(), value: anyJson })).optional(),
    version: z.string().describe('A hash of the content.'),
  })
  .describe('An unused name has none of the three types. It has several only if they were created in a partition.')
  .meta({ id: 'SharedValue' });
export type SharedValue = z.infer<typeof valueSchema>;

/** Users' maps, sets and counters, which need no quorum. */
export const STATE = {
  list: operation('GET /state', "List users' shared maps, sets and counters.", {
    prefixed: true,
    query: z.strictObject({ prefix: z.string().default('') }),
    response: z.array(
      z.object({
        name: z.string(),
        type: z.enum(['counter', 'set', 'map']),
        count: z.number().describe("A counter's value, or the number of elements or keys."),
        bytes: z.int().describe('What counts toward the limits.'),
      }),
    ),
  }),
  get: operation('GET /state/value', 'Read a shared map, set or counter, or wait for its next change.', {
    prefixed: true,
    query: z.strictObject({
      name,
      key: text.optional().describe('Only this key of a map, or this element of a set.'),
      after: z.string().optional().describe('Wait up to 10 s for a `version` other than this one.'),
    }),
    response: valueSchema,
  }),
  change: operation('POST /state/changes', 'Change a shared map, set or counter, and save that to disk.', {
    ...ONCE,
    prefixed: true,
    bodyLimit: 1024 * 1024,
    body: z.strictObject({ name, change: changeSchema }),
    response: z.object({
      counter: z.number().optional().describe("The counter's new value at this gateway."),
      isRetry: z.boolean().describe('Whether the request had the header `lattice-request-repeated`.'),
    }),
  }),
};
