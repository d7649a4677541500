import { z } from 'zod';
import { oneLine } from '../base/command/output.ts';
import { LatticeError } from '../base/errors/index.ts';
import {
  type DecodeOptions,
  type DeviceUpdate,
  decodeMessage,
  deviceMetaSchema,
  issuesWithRanges,
  MESH_ROOT,
  metricOf,
  ReadingPoint,
  storedMetrics,
  unitInName,
} from '../protocol/index.ts';
import { guessesUnits, isGuessDoubtful } from '../protocol/units/assumed.ts';
import type { RuledMessage } from './added-rules.ts';
import type { InputsConfig } from './config.ts';
import { asObject, tryParse } from './decoder.ts';
import { entitiesOf } from './decoders/homeassistant/config.ts';
import { createInputRouter, type InputRouter } from './router.ts';

const faultSchema = z.object({ code: z.string(), message: z.string() });
export type DecodeFault = z.output<typeof faultSchema>;

const text = z.string();
/** What a message says of its device: without the defaults, and before a gateway has applied the limits. */
const metaSchema = deviceMetaSchema
  .extend({
    name: text,
    manufacturer: text,
    model: text,
    software: text,
    zigbeeModel: text,
    area: text,
    source: deviceMetaSchema.shape.source.unwrap(),
    reportIntervalMs: z.number(),
  })
  .partial();
const explainedDeviceSchema = z.object({
  site: z.string(),
  device: z.string(),
  availability: z.enum(['online', 'offline']).optional(),
  meta: metaSchema.optional(),
  error: faultSchema.optional(),
  time: z.string().optional(),
  fields: z.record(z.string(), z.union([z.number(), z.string()])).optional(),
  units: z.record(z.string(), z.string()).exactOptional(),
  issues: z.array(z.object({ field: z.string(), reason: z.string() })).optional(),
});
export type ExplainedDevice = z.output<typeof explainedDeviceSchema>;

export const explanationSchema = z
  .object({
    outcome: z.enum(['accepted', 'ignored', 'rejected']),
    input: z.string().optional().describe('The decoder or rule that reads the topic.'),
    reason: z.string().optional(),
    error: faultSchema.optional(),
    devices: z.array(explainedDeviceSchema),
  })
  .meta({ id: 'Explanation' });
export type Explanation = z.output<typeof explanationSchema>;

/** The name of the decoder or rule that reads a topic. */
export function inputNameOf(router: InputRouter, topic: string): string | undefined {
  if (topic.startsWith(`${MESH_ROOT}/`)) return 'lattice';
  const route = router(topic);
  return route?.input === 'rule' ? `rule ${route.rule.topic}` : route?.input;
}

/** Shows how gateways would decode a message. It changes no state, and ignores what earlier messages declared. */
export function explainMessage(
  message: RuledMessage,
  decoding: DecodeOptions & { inputsConfig: InputsConfig },
): Explanation {
  const { topic, receivedMs } = message;
  const routeOf = createInputRouter(decoding.inputsConfig);
  const input = inputNameOf(routeOf, topic);
  const ignored = (reason: string): Explanation => ({ outcome: 'ignored', input, reason, devices: [] });
  if (input === undefined) {
    return ignored(
      'No decoder or rule reads this topic, unless its device announces it by discovery. To store it, run `lattice input add`.',
    );
  }
  try {
    const updates = decodeMessage(message, decoding);
    if (input === 'homeassistant')
      return ignored(announcementOf(routeOf(topic)?.captures['path'] ?? '', message.payload));
    if (updates.length === 0) return ignored(`The input "${input}" finds no reading in this message.`);
    const devices = updates.map((update) => deviceResult(update, receivedMs));
    return { outcome: devices.some(({ error }) => error) ? 'rejected' : 'accepted', input, devices };
  } catch (error) {
    if (!(error instanceof LatticeError)) throw error;
    return { outcome: 'rejected', input, error: faultOf(error), devices: [] };
  }
}

function announcementOf(path: string, payload: Uint8Array): string {
  const list = entitiesOf(path, asObject(tryParse(payload)), '').map(
    ({ topic, state }) =>
      `${state.field ?? 'availability'} on ${topic}${state.steps ? '' : ' (unsupported value_template)'}`,
  );
  return oneLine(`A discovery message holds no reading. This one announces ${list.join(', ') || 'no state'}.`, 2_000);
}

function faultOf({ code, message }: LatticeError): DecodeFault {
  return { code, message };
}

function deviceResult(
  { site, device, input, reading, availability, meta, error }: DeviceUpdate,
  receivedMs: number,
): ExplainedDevice {
  const state = { site, device, availability, meta, error: error && faultOf(error) };
  if (reading === undefined) return state;
  const { tsMs = receivedMs } = reading;
  const point = new ReadingPoint({ ...reading, site, device, tsMs, metrics: storedMetrics(reading) });
  const fields = Object.entries(point.fields).map(
    ([name, value]) => [name, typeof value === 'string' ? value : Number(value)] as const,
  );
  const isUnknown = (name: string): boolean =>
    guessesUnits(input) && !reading.convertedFrom?.[name] && isGuessDoubtful(name, reading.metrics, input);
  const units = fields
    .map(([name]) => [name, !isUnknown(name) && (metricOf(name)?.symbol ?? unitInName(name))])
    .filter(([, unit]) => unit);
  return {
    ...state,
    // biome-ignore lint/style/noRestrictedGlobals: formats a timestamp, and reads no clock
    time: new Date(tsMs).toISOString(),
    fields: Object.fromEntries(fields),
    units: { ...Object.fromEntries(units), ...reading.units },
    issues: issuesWithRanges(reading) ?? [],
  };
}
