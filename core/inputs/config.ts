import { z } from 'zod';
import { CONVENTIONS } from './decoders/index.ts';
import { patternFault, placeholdersOf } from './pattern.ts';

const text = z.string().min(1).max(1_024);
const prefix = text.regex(/^[^+#]*[^+#/]$/, 'must be topic levels without wildcards or a final slash');

/** The longest codec or .proto file, in characters. */
export const SOURCE_CHARS_MAX = 512 * 1_024;
const source = z.string().min(1).max(SOURCE_CHARS_MAX);

/** The formats that are unpacked into JSON first; see codec/unpack.ts. */
export const BINARY_FORMATS = ['codec', 'cbor', 'protobuf'];
/** The formats that accept each option, if not all do. */
export const FORMATS_OF = {
  time: ['json', ...BINARY_FORMATS],
  codec: ['codec', 'refine'],
  proto: ['protobuf'],
  message: ['protobuf'],
  encoding: [...BINARY_FORMATS, 'refine'],
  port: ['codec'],
};

export const ruleSchema = z
  .strictObject({
    topic: text.describe('Topic filter in which `{name}` captures a level, such as `plant/{device}/{metric}`.'),
    format: z
      .enum(['json', 'value', 'line-protocol', 'senml', 'ignore', 'refine', 'codec', 'cbor', 'protobuf'])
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
    codec: source
      .optional()
      .describe(
        'JavaScript of a codec. Needs the format `codec`, or `refine` on the topics of a LoRaWAN network server.',
      ),
    proto: source.optional().describe('Text of a .proto file, for the format `protobuf`.'),
    message: text.optional().describe('Protobuf message type. Default: the only one that no other contains.'),
    file: text.optional().describe('Name of the file that `codec` or `proto` came from, for display.'),
    encoding: z
      .enum(['raw', 'hex', 'base64'])
      .optional()
      .describe(
        'How a binary payload is written. Default: raw, but a codec rejects a payload that looks like the others.',
      ),
    port: z.int().min(0).max(255).optional().describe("A codec's `fPort`, if the message has none. Default: 1."),
    yields: z
      .boolean()
      .optional()
      .describe('Leave the topics that a built-in decoder or Home Assistant discovery reads to them.'),
  })
  .superRefine((rule, context) => {
    const fault = (key: string, message: string): void => context.addIssue({ code: 'custom', path: [key], message });
    const topicFault = patternFault(rule.topic);
    if (topicFault !== undefined) fault('topic', topicFault);
    for (const [key, formats] of Object.entries(FORMATS_OF))
      if (rule[key as keyof typeof FORMATS_OF] !== undefined && !formats.includes(rule.format))
        fault(key, `applies only to the format ${formats.join(', ')}`);
    if (rule.format === 'codec' && rule.codec === undefined) fault('codec', 'is needed for the format codec');
    if (rule.format === 'protobuf' && rule.proto === undefined) fault('proto', 'is needed for the format protobuf');
    if (rule.format === 'refine' && (rule.device !== '{device}' || rule.metric !== undefined))
      fault('format', 'refine takes no device or metric, since the decoder names them');
    if (rule.format !== 'value' && rule.format !== 'senml') return;
    for (const key of ['device', 'metric'] as const) {
      const missing = placeholdersOf(rule[key] ?? '').find((name) => !placeholdersOf(rule.topic).includes(name));
      if (missing !== undefined) fault(key, `the topic has no capture {${missing}}`);
    }
  })
  .meta({ id: 'InputRule' });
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
      .describe('Rules for other topics. The first match applies, before any built-in decoder unless it `yields`.'),
  })
  .prefault({})
  .describe('Readings outside `mesh/v1/`. Must be the same on all brokers and gateways.');
export type InputsConfig = z.output<typeof inputsSchema>;
