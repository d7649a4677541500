import { hash } from 'node:crypto';
import { z } from 'zod';
import type { Span } from '../base/time/index.ts';
import { priceSchema } from '../operations/prices.ts';
import { stateSectionSchema } from './state.ts';

/*
 * The records section: the data besides readings that the hub needs for monthly records and cost calculations, such as rules and prices.
 * Items are keyed by `KIND/ID` and synchronized as in state.ts. The audit log grows without limit, so only its entries after the hub's
 * cursor are sent. The acknowledgement is the digest of the items, followed by that cursor as JSON.
 */

const text = z
  .string()
  .overwrite((given) => given.slice(0, 500).replace(/[\p{Cc}\p{Cs}\u202a-\u202e\u2066-\u2069]/gu, ' '));
const [texts, timeMs] = [z.array(text), z.number().min(-9e12).max(9e12)];
const [label, flag, number] = [text.optional(), z.boolean().optional(), z.number().nullish()];
const input = z.object({ metric: text, device: label, isQuantity: flag });
const period = {
  fromMs: z.number(),
  toMs: z.number(),
  by: label,
  endedBy: label,
};
const entry = <Act extends z.ZodType, Details extends z.ZodRawShape>(act: Act, details: Details) =>
  z.object({ sequence: z.int(), atMs: timeMs, author: text, act, details: z.object({ by: label, ...details }) });
const desired = z.object({
  site: text,
  device: text,
  settings: z
    .record(text, z.json())
    .catch({})
    .overwrite((all) => Object.fromEntries(Object.entries(all).filter(([name]) => /^calibration\b/i.test(name)))),
});

/**
 * The schema of each kind of item. The site parses items before sending, so unlisted fields, such as a rule's destinations, stay private.
 */
export const RECORDS = {
  event: z.object({
    sequence: z.int(),
    isSilenced: flag,
    isReminder: flag,
    notification: z.object({
      rule: text,
      state: text,
      devices: texts.max(100),
      count: z.int(),
      sinceMs: timeMs,
      atMs: timeMs,
      metric: label,
      isMissing: flag,
      isEvent: flag,
      ack: z.object({ by: label, comment: label }).optional(),
    }),
  }),
  act: z.union([
    entry(z.string().regex(/^(?:metric\.\w+|device\.merge|data\.delete|fleet\.desired\.set)\.failed$/), {
      sequence: number,
    }),
    entry(z.enum(['alert.ack', 'device.merge']), { device: label, to: label, name: label, comment: label }),
    entry(z.string().regex(/^metric\.\w+$/), {
      device: text,
      metric: text,
      unit: text.nullish(),
      scale: number,
      offset: number,
      min: number,
      max: number,
    }),
    entry(z.literal('data.delete'), {
      device: texts.optional(),
      metric: texts.optional(),
      value: number,
      above: number,
      below: number,
      range: z.object({ fromMs: timeMs, toMs: timeMs }),
    }),
    entry(z.literal('fleet.desired.set'), {
      changes: z
        .array(desired)
        .overwrite((all) => all.filter(({ settings }) => Object.keys(settings).length > 0))
        .min(1),
    }),
  ]),
  move: z.object({ from: text, to: text, atMs: timeMs, names: z.array(z.tuple([text, text])) }),
  rule: z.object({
    ...period,
    /** Set if the rule was changed without an audit log entry, so this version of it may not have applied for the whole period. */
    isUnproven: flag,
    name: text,
    label,
    /** The rule's sort position. If two rules set the same limit on a metric, the monthly report names the one with the higher rank. */
    rank: z.int(),
    /** The lists of a selector or, if it has `where` terms, the text of `selectorText`. */
    selector: z.union([z.object({ devices: texts, exclude: texts, locations: texts }), z.string()]),
    /** The rule's comparisons that are each enough to make it fire; or its condition, if that reads attributes. */
    checks: z.union([
      z.array(z.object({ inputs: z.array(input), operator: z.enum(['<', '<=', '>', '>=']), limit: z.number() })),
      text,
    ]),
  }),
  /** The name and location that a device had in a period, and those of its attributes that rules or silences read. */
  place: z.object({
    ...period,
    device: text,
    name: label,
    location: label,
    attributes: z.record(text, text).optional(),
  }),
  silence: z.object({
    ...period,
    rule: text,
    /** On the link, the silence's whole target; see `sentSilence`. */
    device: text,
    location: label,
    where: texts.optional(),
    between: label,
    days: texts.max(7).optional(),
    reason: label,
  }),
  note: z.object({
    id: text,
    device: text,
    atMs: timeMs,
    text,
    by: text,
    createdAtMs: timeMs,
    isFormer: z.boolean().exactOptional(),
  }),
  price: priceSchema.extend({
    applies: z.record(z.string(), z.boolean()).optional(),
    alsoCredited: priceSchema.shape.meter.unwrap().array().optional(),
    registers: priceSchema.shape.meter.unwrap().array().optional(),
    origin: priceSchema.shape.quantity,
    isExport: z.boolean().optional(),
  }),
  about: z.object({
    site: text,
    checkMs: z.number().max(86_400_000),
    unknown: z.array(z.tuple([z.number(), z.number()])).optional(),
  }),
};
export type Kind = keyof typeof RECORDS;
export type Recorded<K extends Kind> = z.output<(typeof RECORDS)[K]>;

/** The history needed to find which limits applied to a device at a given time. Rules and silences use the device names of their time. */
export interface Past<Version = Recorded<'rule'>> {
  rules: Version[];
  places: Recorded<'place'>[];
  silences: Recorded<'silence'>[];
  unknown: Span[];
}

type Silence = Recorded<'silence'>;

/**
 * A silence as the link carries it: `device` is the whole target, as `PATTERN,@LOCATION,=TERM`. The hub drops the fields that its schema
 * lacks, and a silence that had lost one would otherwise seem to have covered more devices.
 */
export function sentSilence(silence: Silence): Silence {
  const { device, location, where = [] } = receivedSilence(silence);
  const place = location === undefined ? [] : [`@${encodeURIComponent(location)}`];
  return { ...silence, device: [device, ...place, ...where.map((term) => `=${encodeURIComponent(term)}`)].join() };
}

/** The inverse of `sentSilence`. */
export function receivedSilence(silence: Silence): Silence {
  return (silence.location ?? silence.where) === undefined
    ? silence
    : { ...silence, device: silence.device.replace(/,.*/, '') };
}

export const keyOf = (kind: string, id: string): string => `${kind}/${hash('sha256', id, 'base64url').slice(0, 12)}`;

/** An audit entry's sequence number, the start of its hash, and the time since which the log is unbroken. */
export const cursorSchema = z.tuple([z.int().min(0), z.string().max(8), timeMs]);
export type Cursor = z.output<typeof cursorSchema>;
export const START: Cursor = [0, '', 0];

export const recordsSectionSchema = stateSectionSchema.pick({ set: true, range: true }).extend({
  audit: z.object({ after: z.int(), to: cursorSchema, acts: z.array(z.unknown()).max(10_000) }).optional(),
  /** Present if nothing is left to send. The alert history has no gaps from `sinceMs` up to the event numbered `sequence`. */
  end: z.object({ digest: z.int(), cursor: z.int(), sequence: z.int(), sinceMs: timeMs }).optional(),
});
export type RecordsSection = z.output<typeof recordsSectionSchema>;
