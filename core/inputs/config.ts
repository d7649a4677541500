import { z } from 'zod';
import { CONVENTIONS } from './decoders/index.ts';
import { patternFault, placeholdersOf } from './pattern.ts';

const text = z.string().min(1).max(1_024);
const prefix = text.regex(/^[^+#]*[^+#/]$/, 'must be topic levels without wildcards or a final slash');

export const ruleSchema = z
  .strictObject({
    topic: text.describe('Topic filter in which `{name}` captures a level, such as `plant/{device}/{metric}`.'),
    format: z
      .enum(['json', 'value', 'line-protocol', 'senml', 'ignore', 'refine'])
      .default('json')
      .describe(
        'Payload format; `json` also reads `a=1 b=2` and forms. `ignore` stores nothing; `refine` changes the fields that a built-in decoder gives.',
      ),
    device: text.default('{device}').describe('Device name. `{name}` is a capture, a JSON field or a tag.'),
    metric: text
      .optional()
      .describe('Name of a bare value, or prefix of the fields. Default: the captures and tags that `device` lacks.'),
    time: text.optional().describe('JSON field with the timestamp. Default: the usual keys.'),
    pick: z.array(text).min(1).optional().describe('Fields to store, with those nested in them. Default: all.'),
    rename: z.record(text, text).default({}).describe('Stored name, by field.'),
    scale: z.record(text, z.number()).default({}).describe('Factor, by field.'),
    offset: z.record(text, z.number()).default({}).describe('Added after scaling, by field.'),
    units: z.record(text, text).default({}).describe('Unit after scaling, by field; known quantities are converted.'),
  })
  .superRefine((rule, context) => {
    const fault = (key: string, message: string): void => context.addIssue({ code: 'custom', path: [key], message });
    const topicFault = patternFault(rule.topic);
    if (topicFault !== undefined) fault('topic', topicFault);
    if (rule.time !== undefined && rule.format !== 'json') fault('time', 'applies only to the format json');
    if (rule.format === 'refine' && (rule.device !== '{device}' || rule.metric !== undefined))
      fault('format', 'refine takes no device or metric, since the decoder names them');
    if (rule.format !== 'value' && rule.format !== 'senml') return;
    for (const key of ['device', 'metric'] as const) {
      const missing = placeholdersOf(rule[key] ?? '').find((name) => !placeholdersOf(rule.topic).includes(name));
      if (missing !== undefined) fault(key, `the topic has no capture {${missing}}`);
    }
  });
export type InputRule = z.output<typeof ruleSchema>;

export const inputsSchema = z
  .strictObject({
    disabled: z.array(z.enum(CONVENTIONS)).default([]).describe('Built-in decoders to turn off.'),
    aliases: z
      .record(prefix, prefix)
      .default({})
      .describe('Maps a custom base topic to the default one, such as `z2m: zigbee2mqtt`.'),
    rules: z
      .array(ruleSchema)
      .max(200)
      .default([])
      .describe('Rules for other topics. The first match applies, before any built-in decoder.'),
  })
  .prefault({})
  .describe('Readings outside `mesh/v1/`. Must be the same on all brokers and gateways.');
export type InputsConfig = z.output<typeof inputsSchema>;
