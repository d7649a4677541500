import {
  converterOf,
  type DeviceUpdate,
  type InputMessage,
  isHeaderKey,
  type MetricValue,
  type NormalReading,
  type PayloadRules,
  physicalRange,
  storedMetrics,
  TIME_QUALITIES,
} from '../../../../core/protocol/index.ts';
import { NONE } from '../../../series/index.ts';
import { sourceFlags } from '../source-flags.ts';
import { type Slot, slotsOf } from './slots.ts';
import { type FieldSource, SLOTS, type Template } from './template.ts';

/*
 * A template is inferred by running the general decoder again with other values in the payload's slots (its variable parts), so
 * it has no naming rules of its own. Each decoded field must either track exactly one slot or stay constant.
 */

const PAYLOAD_BYTES_MAX = 2_048;

/** A message that decoded to exactly one reading, from which a template can be compiled. */
export interface Example {
  message: InputMessage;
  update: DeviceUpdate;
  reading: NormalReading;
  hasTieBreak: boolean;
  /** Describes which payload keys affect a third-party firmware's decoder. Undefined on Lattice's own topics. */
  rules: PayloadRules | undefined;
}

/** Compiles a template from an example, or returns undefined. Equal `key`s mean equal templates. `decode` must have no side effects. */
export function compile(
  example: Example,
  decode: (message: InputMessage) => DeviceUpdate[],
): { key: string; template: Template } | undefined {
  const { message, update, reading, hasTieBreak, rules } = example;
  if (message.payload.length > PAYLOAD_BYTES_MAX) return undefined;
  const text = Buffer.from(message.payload).toString('latin1');
  const slots = slotsOf(text, rules);
  if (slots === undefined || (rules === undefined && !isSimple(example, text))) return undefined;
  const slotOf = (role: Slot['role']): number => slots.findIndex((slot) => slot.role === role);
  const sent = slots.map(({ start, end }) => text.slice(start, end));
  const header = { tsSlot: slotOf('ts'), seqSlot: slotOf('seq'), bootSlot: slotOf('boot'), timeSlot: slotOf('time') };
  const numberIn = (slot: number): number | undefined => (slot === NONE ? undefined : Number(sent[slot]));
  if (reading.seq !== numberIn(header.seqSlot) || reading.boot !== sent[header.bootSlot]) return undefined;
  // If the payload's `time` field produced no timestamp, the example cannot show how it is used, so no template is built.
  const isTimed = header.timeSlot === NONE ? reading.tsMs === numberIn(header.tsSlot) : reading.tsMs !== undefined;
  if (!isTimed || (header.tsSlot !== NONE && !reading.isKeyedByTime)) return undefined;

  const parts = [...slots, undefined].map((slot, at) => text.slice(slots[at - 1]?.end ?? 0, slot?.start));
  const trials = [sent, ...variations(slots, sent)];
  const results = [storedMetrics(reading)];
  for (const values of trials.slice(1)) {
    const payload = Buffer.from(parts.map((part, at) => part + (values[at] ?? '')).join(''), 'latin1');
    const [other, ...more] = decode({ ...message, payload, isTrial: true });
    if (other?.reading === undefined || more.length > 0 || outlineOf(other) !== outlineOf(update)) return undefined;
    results.push(storedMetrics(other.reading));
  }
  const fields: FieldSource[] = [];
  for (const [name, first] of Object.entries(results[0] ?? {})) {
    const unit = reading.convertedFrom?.[name];
    const convert = unit === undefined ? undefined : converterOf(name, unit);
    const inSlot = (value = ''): MetricValue | undefined =>
      /^[tf]/.test(value) ? value === 'true' : convert ? convert(Number(value)) : Number(value);
    const slot = slots.findIndex(
      ({ role }, at) => role === 'value' && trials.every((values, nth) => inSlot(values[at]) === results[nth]?.[name]),
    );
    const range = typeof first === 'number' ? physicalRange(name, unit !== undefined) : undefined;
    const [min, max] = range ?? [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY];
    if (slot !== NONE) fields.push({ slot, convert, constant: 0, min, max });
    else if (results.some((result) => result[name] !== first) || Number(first) < min || Number(first) > max)
      return undefined;
    else
      fields.push({ slot, convert: undefined, constant: typeof first === 'string' ? first : Number(first), min, max });
  }
  const timeQuality = TIME_QUALITIES.indexOf(reading.timeQuality);
  const flags = sourceFlags(message.topic, update, reading);
  const kinds = slots.map(({ kind }) => kind);
  const sources = [Object.keys(results[0] ?? {}), fields, reading.convertedFrom];
  let end = 0;
  return {
    key: JSON.stringify([update.input, parts, kinds, sources, header, timeQuality, hasTieBreak, flags]),
    template: {
      constants: new DataView(Uint8Array.from(Buffer.from(parts.join(''), 'latin1')).buffer),
      partEnds: Uint16Array.from(parts, ({ length }) => (end += length)),
      slots: Uint8Array.from(kinds),
      fields,
      ...header,
      boundSlots: slots.flatMap(({ role }, at) => (role === 'bound' ? at : [])),
      timeOf: rules?.time?.resolve,
      timeQuality,
      hasTieBreak,
      flags,
    },
  };
}

/** `mesh/v1/{site}/{device}/state`, as opposed to a metric's topic. */
export function isStateTopic(topic: string): boolean {
  return /^mesh\/(?:[^/]+\/){3}state$/.test(topic);
}

/** Whether the payload is a JSON object on a `state` topic, or a bare value whose metric name is not a header key such as `ts`. */
function isSimple({ message, reading }: Example, text: string): boolean {
  return text.includes('{') ? isStateTopic(message.topic) : !Object.keys(reading.metrics).some(isHeaderKey);
}

/** Trial values for the slots, chosen so that each slot changes differently: the nth boolean flips according to the bits of n. */
function variations(slots: readonly Slot[], sent: readonly string[]): string[][] {
  const booleans = slots.filter(({ kind }) => kind === SLOTS.boolean);
  return Array.from({ length: booleans.length.toString(2).length }, (_, bit) =>
    slots.map((slot, at) => {
      const value = sent[at] as string;
      if (slot.role !== 'value') return slot.role === 'ignored' ? `${value}x` : value;
      if (slot.kind !== SLOTS.boolean) return String(1_000 + at + (Number(value) % 1 === 0.25 ? 0.75 : 0.25));
      return ((booleans.indexOf(slot) + 1) >> bit) & 1 ? String(value !== 'true') : value;
    }),
  );
}

/** An update's structure, without its values. */
function outlineOf({ reading, toPayload: _, basis, ...update }: DeviceUpdate): string {
  const kinds = Object.entries(reading?.metrics ?? {}).map(([name, value]) => [name, typeof value]);
  return JSON.stringify([update, basis?.isReusable, basis?.values, { ...reading, metrics: kinds }]);
}
