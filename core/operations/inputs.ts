import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { addedRuleSchema, explanationSchema, ruleSchema, unreadTopicSchema } from '../inputs/index.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';

const { rule, ...added } = addedRuleSchema.shape;
const unreachable = z.array(z.string()).describe('Brokers that did not respond.');
const inputsViewSchema = z
  .object({
    configured: z.array(ruleSchema).describe('The rules of the settings, which come first.'),
    rules: z
      .array(recordSchema('AddedInputRule', { rule }, added))
      .describe('By precedence. A `codec` or `proto` is given as `sha256:DIGEST`.'),
    unread: z.array(unreadTopicSchema).describe('The latest first.'),
    omitted: z.int().describe('Messages on further unread topics, beyond the limits of the list.'),
    unreachable,
  })
  .meta({ id: 'Inputs' });
export type InputsView = z.output<typeof inputsViewSchema>;

const addRequestSchema = z.strictObject({
  rule: z.looseObject({ topic: z.string().min(1).max(1_024) }).describe('As in `inputs.rules`. The rest is guessed.'),
  sample: z.string().optional().describe("A payload to use instead of the topic's latest."),
  sampleBase64: z.base64().optional().describe('The same for a binary payload.'),
  exact: z.boolean().optional().describe('Guesses nothing, and keeps nothing of the former rule.'),
  dryRun: z.boolean().optional(),
});
export type AddRequest = z.output<typeof addRequestSchema>;

const addResultSchema = z.object({
  rule: ruleSchema,
  isReplacement: z.boolean(),
  previews: z
    .array(z.object({ topic: z.string(), sample: z.string().optional(), result: explanationSchema }))
    .describe('As `POST /decode` gives them.'),
  unreachable,
});
export type AddResult = z.output<typeof addResultSchema>;

const change = { console: true, isSelfAudited: true, query: revisionQuery } as const;

export const INPUTS = {
  list: operation('GET /inputs', 'List the input rules, and the topics of devices that nothing reads.', {
    console: true,
    response: inputsViewSchema,
    timeoutMs: 8_000,
  }),
  sources: operation('GET /inputs/sources', 'The same list, with the text of codecs and .proto files.', {
    access: 'operator',
    console: true,
    response: inputsViewSchema,
  }),
  add: operation('POST /inputs/add', 'Add or change the rule for a topic, and preview its result.', {
    ...change,
    audit: 'input.add',
    body: addRequestSchema,
    bodyLimit: 1_792 * 1_024,
    response: addResultSchema,
  }),
  remove: operation('POST /inputs/remove', 'Remove an added rule.', {
    ...change,
    audit: 'input.remove',
    body: z.strictObject({ topic: z.string().min(1).max(1_024) }),
    response: z.object({ rule: ruleSchema, unreachable }),
  }),
};
