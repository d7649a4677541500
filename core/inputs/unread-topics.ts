import { z } from 'zod';
import type { Clock } from '../base/time/index.ts';
import { filterMatches, MESH_ROOT } from '../protocol/index.ts';
import type { InputsConfig } from './config.ts';
import { createInputRouter } from './router.ts';

export const UNREAD_LIMITS = {
  topicsPerAccountMax: 32,
  topicsMax: 512,
  /** The most payload bytes kept of a topic, in all its samples; enough to preview a rule. */
  sampleBytesMax: 4_096,
  samplesMax: 5,
  /** The length to which a sample is cut in a listing. */
  sampleCharsMax: 120,
  ageMsMax: 24 * 3_600_000,
} as const;
/** A weather station's secret, in a form or in JSON. */
const PASSKEY = /(PASSKEY(?:=|": ?"))[^&"\s]+/;
const SWEEP_MS = 10_000;
/** After its first messages, a topic's sample is copied at most this often. */
const REFRESH_MS = 1_000;
const ALWAYS_SAMPLED = 16;

/** Topics on which supported firmware sends no readings: commands and their results, logs, discovery and bridge topics. */
const CHATTER = [
  /^\$|^(?:cmnd|tasmota\/discovery|zigbee2mqtt\/bridge|esphome\/(?:discover|ping)|spBv1\.0|homie|home\/(?:internal|presence))(?:\/|$)/,
  /^homeassistant\/(?:status|lattice\/.+|.+\/config)$/,
  /^(?:[^/]+\/)?(?:stat|tele)\/(?:.+\/)?(?:RESULT|INFO\d|STATUS\d*|LOGGING|UPTIME|UPGRADE|MARGINS|TIMEDPOWER|ZBSEND)$/,
  /^[^/]+\/cmnd\/|^zigbee2mqtt\/.+\/[sg]et\/|^shellies\/[^/]+\/(?:status\/|.*(?:settings|mute|start_self_test)$)/,
  /^[^/]+\/(?:status\/(?:ble|cloud|mqtt|ws|eth|knx|matter|bthome|\w+_ui)|(?:event|update|text|date|time|datetime)\/[^/]+\/state)$/,
  /^rtl_433\/(?:[^/]+\/)?(?:availability|states)$/,
  /^v3\/[^/]+\/devices\/|^application\/[^/]+\/device\//,
  /^[^/]+\/[^/]+\/(?:\w+toMQTT|commands\/MQTTto\w+)(?:\/|$)|^home\/[^/]+\/version$/,
  /\/(?:set|get|command|rpc|debug|announce)$|\/command\/[^/]+$/,
];

export const isChatter = (topic: string): boolean => CHATTER.some((pattern) => pattern.test(topic));

/** Returns a test for topics that no rule or decoder reads, excluding those of `ignore` rules, disabled decoders and CHATTER. */
export function unreadTest(config: InputsConfig): (topic: string) => boolean {
  const rules = config.rules.map((rule) => (rule.format === 'ignore' ? { ...rule, format: 'json' as const } : rule));
  const routeOf = createInputRouter({ ...config, disabled: [], rules });
  const aliases = Object.entries(config.aliases);
  return (topic) => {
    if (topic.startsWith(`${MESH_ROOT}/`) || routeOf(topic) !== undefined) return false;
    const [custom, base] = aliases.find(([prefix]) => topic.startsWith(`${prefix}/`)) ?? ['', ''];
    return !isChatter(base + topic.slice(custom.length));
  };
}

export const unreadTopicSchema = z.object({
  topic: z.string(),
  account: z.string(),
  count: z.int().describe('Messages since the broker started.'),
  lastMs: z.number(),
  keys: z.array(z.string()).optional().describe('Set if discovery reads the topic, but does not announce these keys.'),
  sample: z.string().optional().describe('The start of a recent payload. For operators only.'),
  sampleBase64: z.string().optional().describe('Its bytes, if it is not text.'),
});
export type UnreadTopic = z.infer<typeof unreadTopicSchema>;
type Sample = Pick<UnreadTopic, 'sample' | 'sampleBase64'>;

/** Describes a payload, or its first `charsMax` characters. */
export function sampleOf(bytes: Buffer, charsMax = Infinity): Sample {
  const sample = bytes.toString().slice(0, charsMax);
  const isBinary = /\ufffd|(?![\t\n\r])\p{Cc}/u.test(sample);
  return { sample, ...(isBinary && { sampleBase64: bytes.toString('base64', 0, Math.min(bytes.length, charsMax)) }) };
}

/** The start of a sample for display: its text, or else its bytes in hex. */
export function sampleText({ sample = '', sampleBase64 }: Sample): string {
  const text = sampleBase64 === undefined ? sample : `(hex) ${Buffer.from(sampleBase64, 'base64').toString('hex')}`;
  return text.slice(0, UNREAD_LIMITS.sampleCharsMax);
}

export const unreadListSchema = z.object({ topics: z.array(unreadTopicSchema), omitted: z.int() });
export type UnreadList = z.infer<typeof unreadListSchema>;

type Test = (topic: string, account: string, sample: string) => boolean;

interface Entry {
  count: number;
  lastMs: number;
  /** The latest first. `raw` has one character for each byte. */
  samples: { atMs: number; raw: string }[];
  keys?: string[];
}

const bytesOf = ({ raw } = { raw: '' }): Buffer => Buffer.from(raw, 'latin1');

/** Counts, in memory, the messages that no rule or decoder reads. Topics beyond the limits are only counted in `omitted`. */
export class UnreadTopics {
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #isUnread: (topic: string) => boolean;
  readonly #isObsolete: Test;
  readonly #byAccount = new Map<string, Map<string, Entry>>();
  #size = 0;
  #sweptMs = Number.NEGATIVE_INFINITY;
  #omitted = { count: 0, lastMs: 0 };

  constructor(clock: Pick<Clock, 'wallMs'>, isUnread: (topic: string) => boolean, isObsolete: Test = () => false) {
    this.#isObsolete = isObsolete;
    this.#clock = clock;
    this.#isUnread = isUnread;
  }

  /** Counts a message and samples its payload, which is `bytes` from `start` up to `end`. */
  note(account: string, topic: string, bytes: Buffer, start = 0, end = bytes.length): void {
    if (start === end) return;
    const nowMs = this.#clock.wallMs();
    const entry = this.#byAccount.get(account)?.get(topic) ?? this.#add(account, topic, nowMs);
    const counter = entry ?? this.#omitted;
    counter.count++;
    counter.lastMs = nowMs;
    if (entry === undefined) return;
    if (entry.count > ALWAYS_SAMPLED && Math.abs(nowMs - entry.samples[0]!.atMs) < REFRESH_MS) return;
    let room: number = UNREAD_LIMITS.sampleBytesMax;
    const latest = bytes.toString('latin1', start, Math.min(end, start + room)).replace(PASSKEY, '$1hidden');
    entry.samples = [{ atMs: nowMs, raw: latest }]
      .concat(entry.samples.slice(0, UNREAD_LIMITS.samplesMax - 1))
      .filter(({ raw }) => {
        room -= raw.length;
        return room >= 0;
      });
  }

  /** Counts a partly decoded message, and records the `keys` of its payload that the decoder did not use. */
  noteKeys(account: string, topic: string, bytes: Buffer, keys: string[]): void {
    this.note(account, topic, bytes);
    const entry = this.#byAccount.get(account)?.get(topic);
    if (entry !== undefined) entry.keys = keys;
  }

  /**
   * Lists the topics, with full samples only for those that match `sampled`. A topic that now has a rule stays until its space is
   * needed, so that changing the rule can use its sample.
   */
  list(hasSamples: boolean, sampled?: string): UnreadList {
    const nowMs = this.#clock.wallMs();
    this.#sweep(nowMs, false);
    const topics = [...this.#byAccount].flatMap(([account, entries]) =>
      [...entries].map(([topic, { count, lastMs, samples, keys }]) => {
        const isWhole = sampled !== undefined && filterMatches(sampled, topic);
        const shown = hasSamples && sampleOf(bytesOf(samples[0]), isWhole ? Infinity : UNREAD_LIMITS.sampleCharsMax);
        return { topic, account, count, lastMs: Math.floor(lastMs), ...(keys && { keys }), ...shown };
      }),
    );
    const omitted = nowMs - this.#omitted.lastMs > UNREAD_LIMITS.ageMsMax ? 0 : this.#omitted.count;
    return { topics, omitted };
  }

  /** The samples before the latest, of the topics that match a filter. Their `count` is 0. */
  earlier(filter: string): UnreadTopic[] {
    return [...this.#byAccount].flatMap(([account, entries]) =>
      [...entries].flatMap(([topic, { samples }]) =>
        (filterMatches(filter, topic) ? samples.slice(1) : []).map((each) => {
          return { topic, account, count: 0, lastMs: Math.floor(each.atMs), ...sampleOf(bytesOf(each)) };
        }),
      ),
    );
  }

  /** Resets the count of messages on topics beyond the limits. Call when the rules have changed. */
  resetOmitted(): void {
    this.#omitted.count = 0;
    this.#sweptMs = Number.NEGATIVE_INFINITY;
  }

  #add(account: string, topic: string, nowMs: number): Entry | undefined {
    if (this.#isFull(account) && Math.abs(nowMs - this.#sweptMs) >= SWEEP_MS) this.#sweep(nowMs, true);
    if (this.#isFull(account)) return undefined;
    const entry = { count: 0, lastMs: nowMs, samples: [] };
    this.#byAccount.getOrInsertComputed(account, () => new Map<string, Entry>()).set(topic, entry);
    this.#size++;
    return entry;
  }

  #isFull(account: string): boolean {
    const { topicsMax, topicsPerAccountMax } = UNREAD_LIMITS;
    return this.#size >= topicsMax || (this.#byAccount.get(account)?.size ?? 0) >= topicsPerAccountMax;
  }

  #sweep(nowMs: number, needsRoom: boolean): void {
    if (needsRoom) this.#sweptMs = nowMs;
    for (const [account, entries] of this.#byAccount) {
      for (const [topic, { lastMs, samples }] of entries) {
        const sample = bytesOf(samples[0]).toString();
        const isGone = nowMs - lastMs > UNREAD_LIMITS.ageMsMax || this.#isObsolete(topic, account, sample);
        if ((isGone || (needsRoom && !this.#isUnread(topic))) && entries.delete(topic)) this.#size--;
      }
      if (entries.size === 0) this.#byAccount.delete(account);
    }
  }
}
