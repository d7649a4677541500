import { hash } from 'node:crypto';
import { z } from 'zod';
import { siteFiguresSchema } from '../operations/sites.ts';
import { ALERT_SEVERITIES } from '../protocol/alerts/alert-selection.ts';
import * as protocol from '../protocol/index.ts';
import { UNIT_SYSTEMS } from '../protocol/units/index.ts';

/*
 * The state section is the part of a node's request that describes its site to the hub, as a map of JSON items: `alert/ID`, `event/ID`,
 * `device/NAME` and `about`. The node sends the changed items, and the hub acknowledges with a digest of its copy of the map. If the node's own digest
 * differs, it resends the map one key range at a time. Each range replaces only its own keys, so the hub never has to clear its copy.
 */

/** Limits on one node's state. An item must fit in a CRDT value, even with every character escaped. */
export const STATE_LIMITS = { items: 10_000, bytes: 4 * 1024 * 1024, itemBytes: 30_000, problems: 20 };

/** A node compares digests at least once in this many heartbeat intervals. */
export const CHECK_HEARTBEATS = 4;

const UNPRINTABLE = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\u202a-\u202e\u2066-\u2069]/gu;
const text = z.string().overwrite((given) => given.slice(0, 300).replace(UNPRINTABLE, ' '));
export const TIME_MS_MAX = 8e15;
const timeMs = z.number().min(0).max(TIME_MS_MAX);
const byMetric = <T extends z.ZodType>(value: T) => z.record(z.string().refine(protocol.isMetricName), value);
const setting = protocol.metricSettingSchema.extend({ formula: text.optional() });

function isTimeZone(timeZone: string): boolean {
  try {
    return new Intl.DateTimeFormat('en', { timeZone }).format(0) !== '';
  } catch {
    return false;
  }
}

/** The schema of each kind of item. The site parses items before sending, so unlisted fields, such as a poll URL, stay private. */
export const ITEMS = {
  about: z.object({
    version: text,
    timeZone: z.string().refine(isTimeZone).optional().catch(undefined),
    /** The longest pause between this node's requests. The hub uses it to decide when the node has gone silent. */
    heartbeatMs: z.number().positive().max(3_600_000),
    /** All gateways of the site; empty while unknown. */
    nodes: z.array(text),
    /** Whether this node holds the site's floating address. */
    holdsAddress: z.boolean().optional(),
    /** Whether the site has stored readings or edits left to send. */
    isSendingHistory: z.boolean().optional(),
    problems: z.array(text).max(STATE_LIMITS.problems),
    /** The problems that mean that the hub's readings differ from the site's. */
    differences: z.array(text).max(STATE_LIMITS.problems).optional(),
  }),
  alert: z.object({
    rule: text,
    ruleLabel: text.optional(),
    device: text,
    metric: text.optional(),
    isMissing: z.boolean().optional(),
    sinceMs: timeMs,
    firedAtMs: timeMs.optional(),
    value: z.number().optional(),
    isSilenced: z.boolean(),
    severity: z.enum(ALERT_SEVERITIES),
    ack: z.object({ atMs: timeMs, by: text.optional() }).optional(),
    text,
    /** Whether `text` marks its value as old. */
    isAsFired: z.boolean().optional(),
    /** The alert's text in each unit system where it differs from `text`, such as with °F for °C. */
    texts: z.partialRecord(z.enum(UNIT_SYSTEMS), text).optional(),
  }),
  /** One of the site's latest notifications of an event. `atMs` is when the site queued it. */
  event: z.object({ atMs: timeMs, severity: z.enum(ALERT_SEVERITIES), text }),
  device: z.object({
    state: z.enum(['online', 'silent', 'offline']),
    staleAfterMs: timeMs,
    /** The `state` of a device that is put away is `online`, since it needs no warning. */
    isAway: z.boolean().optional(),
    /** Changes each time that the device's account is removed, which distinguishes a later device of the same name. Null if unknown. */
    removal: z.number().nonnegative().nullish(),
    /** `ownName` is the account name of a renamed device. `merged` has the account names of the devices that were merged with it. */
    ownName: text.optional(),
    merged: z.array(text).optional(),
    /** Set for a device that has never reported. It is listed because the hub needs its settings to interpret imported readings. */
    isHistoryOnly: z.boolean().optional(),
    /** The type of each metric's latest value. The values themselves are sent as readings. */
    types: byMetric(z.enum(['number', 'boolean', 'string', 'unavailable'])),
    label: text.optional(),
    location: text.optional(),
    units: byMetric(text).optional(),
    labels: byMetric(text).optional(),
    states: byMetric(text).optional(),
    roles: byMetric(z.enum(['diagnostic', 'counter', 'state', 'event', ...protocol.NUMBER_KINDS])).optional(),
    kinds: byMetric(z.enum(protocol.NUMBER_KINDS)).optional(),
    /** The metrics whose kind, such as `total` or `measurement`, was guessed rather than stated by the user or the device. */
    guessed: z.array(text).optional(),
    /** The metrics that have a meter's role, and therefore a consumption. */
    meters: z.array(text).optional(),
    settings: byMetric(setting).optional(),
    calibrations: byMetric(z.array(setting.extend({ fromMs: timeMs, inputsMs: timeMs.optional() }))).optional(),
  }),
};
export type Item<Kind extends keyof typeof ITEMS> = z.output<(typeof ITEMS)[Kind]>;

const key = z.string().regex(/^[a-z]{1,16}(?:\/[\w.-]{1,64})?$/);
/** Sorts after every key. */
export const LAST_KEY = '~';

export const stateSectionSchema = z.object({
  /** null removes an item. */
  set: z
    .array(z.tuple([key, z.unknown()]))
    .max(3 * STATE_LIMITS.items)
    .default([]),
  /** If present as [after, last], `set` lists every item whose key is above `after` and at most `last`. */
  range: z.tuple([z.string(), z.string()]).optional(),
  figures: siteFiguresSchema.optional(),
  /** Asks the hub to append its wall-clock time to the acknowledgement. The hub omits the time if it does not trust its own clock. */
  time: z.boolean().optional(),
});
export type StateSection = z.output<typeof stateSectionSchema>;

export const hashOf = (itemKey: string, json: string): number =>
  hash('sha256', itemKey + json, 'buffer').readUInt32BE();

export const ACK_BYTES = { digest: 4, time: 6 };

/** Combines the items' hashes into the digest with which the hub acknowledges a state section. */
export function digestOf(hashes: Iterable<number>): Buffer {
  const digest = Buffer.alloc(ACK_BYTES.digest);
  digest.writeUInt32BE([...hashes].reduce((sum, each) => (sum + each) >>> 0, 0));
  return digest;
}

export function withTime(digest: Uint8Array, nowMs: number): Buffer {
  const ack = Buffer.concat([digest], ACK_BYTES.digest + ACK_BYTES.time);
  ack.writeUIntBE(Math.floor(nowMs), ACK_BYTES.digest, ACK_BYTES.time);
  return ack;
}

export function timeIn(ack: Uint8Array): number | undefined {
  const { digest, time } = ACK_BYTES;
  return ack.length < digest + time ? undefined : Buffer.from(ack).readUIntBE(digest, time);
}
