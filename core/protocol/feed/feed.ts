import { isUtf8 } from 'node:buffer';
import { z } from 'zod';
import { asBuffer, ByteReader, ByteWriter, tryParseJson } from '../../base/bytes/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { type ClientList, clientsQuerySchema } from '../mqtt/clients.ts';
import { type BrokerFindings, INSPECT_TOPICS_MAX, inquirySchema } from '../mqtt/trace.ts';
import { SHARD_COUNT } from '../shards/shards.ts';
import type { ClockEra } from './clock-era.ts';
import { FeedMessages } from './feed-messages.ts';
import { type Lineage, lineageSchema } from './lineage.ts';

/**
 * The feed: gateways read ingested messages from the journal of the broker that received them (the origin), much as Kafka
 * consumers read partitions. The origin numbers the messages of each shard from 0 (offsets) and keeps them until every
 * consuming site has committed them.
 *
 * A gateway publishes requests to its own broker at QoS 0, which relays them over the links. The response arrives on the same
 * connection without a subscription. Either may be lost; every request is idempotent. A gateway in its broker's process
 * makes the same requests by calls.
 */
export const FEED_REQUEST_TOPIC = '$feed/request';
export const FEED_RESPONSE_TOPIC = '$feed/response';
export const FEED_WAIT_MS_MAX = 60_000;
/** How often a second awaited readings may end a broker's wait for a sync, or a gateway's pause between fetches. */
export const AWAITED_PER_SECOND = 40;

const count = z.int().nonnegative();
const shard = count.max(SHARD_COUNT - 1);
const name = z.string().min(1).max(64);
const COUNTS_MAX = 64;

export const feedCursorSchema = z.object({
  shard,
  /** The consumer has finished processing every message below this offset. */
  offset: count,
  /** Cumulative outcomes of those messages, under names that the consumer chooses. */
  counts: z.record(name, count).refine((counts) => Object.keys(counts).length <= COUNTS_MAX, 'has too many names'),
});
export type FeedCursor = z.infer<typeof feedCursorSchema>;

const inputsQuerySchema = z.object({
  user: inquirySchema.shape.user,
  /** An MQTT filter. Topics that match it are listed with full payload samples, and others with truncated ones. */
  sampled: z.string().optional(),
  /** A rule's topic within `sampled`, whose recent messages are wanted. */
  pattern: z.string().optional(),
  /** Asks for the rules' codecs and .proto files, instead of their digests. */
  withSources: z.boolean().optional(),
  /** Adds or replaces the input rule for the filter, or removes it if `added` is absent. */
  change: z.object({ filter: z.string(), added: z.unknown().optional() }).optional(),
});
export type InputsQuery = z.infer<typeof inputsQuerySchema>;

/** Asks `origin` for its copy of a lost broker's journal, instead of its own journal; see broker/feed/stand-in.ts. */
const copy = z.object({ broker: name, epoch: name }).optional();
/**
 * The journal history that the consumer has learnt from earlier responses. It lets the broker detect that the consumer's offsets refer to
 * other records, as after a restore from a backup; see lineage.ts.
 */
const lineage = lineageSchema.optional();

export const feedRequestSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('origins'), id: count }),
  z.object({ type: z.literal('state'), id: count, origin: name, copy, lineage }),
  z.object({ type: z.literal('inputs'), id: count, origin: name, inputs: inputsQuerySchema }),
  z.object({ type: z.literal('clients'), id: count, origin: name, clients: clientsQuerySchema }),
  z.object({
    type: z.literal('fetch'),
    id: count,
    origin: name,
    epoch: name,
    from: z.array(z.tuple([shard, count])).max(SHARD_COUNT),
    /** How long the origin waits when it has nothing to send. */
    waitMs: count.max(FEED_WAIT_MS_MAX),
    /** The consumer's version of the origin's input rules. If it is outdated, the batch includes the rules. */
    rulesVersion: z.string().max(64).optional(),
    /** Shards that automations read. Their QoS 0 messages are journalled promptly, even if the broker delays writes to reduce flash wear. */
    urgent: z.array(shard).max(SHARD_COUNT).optional(),
    /** The `urgent` shards and those that subscribers of the readings stream wait for. Their messages are synced without delay. */
    awaited: z.array(shard).max(SHARD_COUNT).optional(),
    /** If set, only a message on an `awaited` shard ends the wait. */
    isPause: z.boolean().optional(),
    /** Set by a second reader that has skipped a backlog, whose offsets therefore say nothing about the gateway's progress. */
    skipsBacklog: z.boolean().optional(),
    /**
     * Also asks for the messages that the broker could not write to its journal; see broker/feed/refused.ts. `from` is the `refusedEnd` of
     * the last batch of such messages.
     */
    refused: z.object({ from: count, hasRules: z.boolean() }).optional(),
    copy,
    lineage,
  }),
  /** A cursor replaces the stored one only if its offset is greater, so repeated and competing commits count once. */
  z.object({
    type: z.literal('commit'),
    id: count,
    origin: name,
    epoch: name,
    cursors: z.array(feedCursorSchema).max(SHARD_COUNT),
    /** If set, the broker may delay saving the cursors to share another write's fsync, because the consumer is not waiting. */
    mayDefer: z.boolean().optional(),
    copy,
    lineage,
  }),
  /** Sent every second while a gateway holds messages for slow codecs. The broker pauses the publishers of the `crowded` topics. */
  z.object({
    type: z.literal('busy'),
    id: count,
    origin: name,
    shards: z.array(shard).max(SHARD_COUNT),
    /** Their number and size, how long the oldest has waited, and the topic that has the most. */
    held: z.object({ messages: count, bytes: count, ageMs: count, topic: z.string() }),
    crowded: z.array(z.string()),
  }),
  /** Asks a broker for a device's rejections and traces; it is a feed request to reuse the feed's route to the brokers. */
  z.object({
    type: z.literal('inspect'),
    id: count,
    origin: name,
    inquiry: inquirySchema,
    topics: z.array(z.string()).max(INSPECT_TOPICS_MAX),
  }),
]);
export type FeedRequest = z.infer<typeof feedRequestSchema>;

export interface FeedShardState extends FeedCursor {
  /** Messages journalled so far, which is the next offset. */
  received: number;
  /** Messages below this offset have left the journal. */
  oldest: number;
}

/** How far a batch advances a shard: next = requested offset + messages + lost + filtered. */
export interface FeedAdvance {
  shard: number;
  next: number;
  /** Dropped at the journal's disk limit, or corrupt. */
  lost: number;
  /** Withheld by a link filter between the origin and the consumer. */
  filtered: number;
}

/**
 * The consumer's own broker sets `isStreamed` while any client may subscribe to the readings stream. `streamed` has the names of the
 * devices that subscriptions on reachable brokers select, with `+` for all.
 */
export type FeedResult = { isStreamed?: true; streamed?: string[] } & (
  | { type: 'origins'; origins: { id: string; isReachable: boolean }[] }
  | {
      type: 'state';
      /** Identifies the offset numbering. It survives restarts and crashes, and changes when journal data was lost. */
      epoch: string;
      site: string;
      /** All shards, in order, with the cursors of the requesting site. */
      shards: FeedShardState[];
      eras?: ClockEra[];
      /** Present if this broker's journal is replicated: the lost journals whose copies here have uncommitted messages. */
      copies?: { broker: string; epoch: string; isEnded: boolean }[];
      /** For a copy: the brokers of which at least one has every acknowledged message. Absent if that is not certain. */
      holders?: readonly string[] | undefined;
      /** Identifies the journal's write history, to detect copies that have diverged. Present only if the journal is replicated. */
      lineage?: Lineage | undefined;
    }
  | {
      type: 'batch';
      advances: FeedAdvance[];
      messages: FeedMessages;
      hasMore: boolean;
      /**
       * Set if the batch holds messages that the broker could not write to its journal, which have no offsets and must not be stored. The
       * consumer sends this value as `refused.from` in its next request.
       */
      refusedEnd?: number;
      lineage?: Lineage | undefined;
      eras?: ClockEra[];
      /** The input rules added at run time, and when each was in force; see core/inputs/added-rules.ts. */
      rules?: { version: string; spans: unknown[] };
    }
  | { type: 'inputs'; rules: unknown[]; topics: unknown[]; omitted: number; recent?: unknown[] }
  | ({ type: 'clients' } & ClientList)
  | { type: 'committed' }
  | { type: 'findings'; findings: BrokerFindings }
  /** Refuses an `inputs`, `clients` or `inspect` request, which only a broker's own site may make. */
  | { type: 'otherSite' }
  /** `epoch`: request the state again. `unreachable` and `failed`: retry later. */
  | { type: 'error'; reason: 'epoch' | 'unreachable' | 'failed'; detail: string }
);
export type FeedResponse = FeedResult & { id: number };

const FLAG_CLOCK_SYNCED = 1;
const FLAG_PROPERTIES = 2;
const ERA_TAG_SHIFT = 2;
const MESSAGE_OVERHEAD_BYTES = 32;
const MESSAGE_BYTES_MIN = 15;

const malformed = (detail: string): Error => new LatticeError('PACKET_MALFORMED', `Invalid feed packet: ${detail}`);

export function encodeFeedRequest(request: FeedRequest): Buffer {
  return Buffer.from(JSON.stringify(request));
}

/** Throws PACKET_MALFORMED. */
export function decodeFeedRequest(bytes: Uint8Array): FeedRequest {
  const parsed = feedRequestSchema.safeParse(tryParseJson(asBuffer(bytes)));
  if (!parsed.success) throw malformed(z.prettifyError(parsed.error));
  return parsed.data;
}

/** A JSON header, then the messages of a batch. A topic or account is spelled once and then referred to by number. */
export function encodeFeedResponse(response: FeedResponse): Buffer {
  const messages = response.type === 'batch' ? response.messages : new FeedMessages(0);
  const writer = new ByteWriter(messages.bytes.length + messages.length * MESSAGE_OVERHEAD_BYTES + 256);
  writer.text(JSON.stringify({ ...response, messages: undefined }));
  const numbers = new Map<string, number>();
  const writeName = (text: string): void => {
    const known = numbers.get(text);
    writer.varint(known ?? numbers.size);
    if (known !== undefined) return;
    numbers.set(text, numbers.size);
    writer.text(text);
  };
  for (let index = 0; index < messages.length; index++) {
    const properties = messages.properties.get(index);
    const flags = (messages.isClockSynced[index] ? FLAG_CLOCK_SYNCED : 0) | (properties ? FLAG_PROPERTIES : 0);
    writer.byte(flags | (messages.eraTag[index]! << ERA_TAG_SHIFT));
    writer.byte(messages.shard[index]!);
    writer.varint(messages.offset[index]!);
    writer.varint(messages.sequence[index]!);
    writer.finite(messages.receivedMs[index]!);
    writeName(messages.accounts[messages.account[index]!]!);
    writeName(messages.topic(index));
    writer.sized(messages.payload(index));
    if (properties) writer.sized(properties);
  }
  return writer.written();
}

/** The messages refer to the given bytes. Throws PACKET_MALFORMED. */
export function decodeFeedResponse(bytes: Uint8Array): FeedResponse {
  const reader = new ByteReader(asBuffer(bytes), malformed);
  const response = tryParseJson<FeedResponse | null>(reader.sized());
  if (typeof response?.id !== 'number') throw malformed('The header has no id.');
  if (response.type === 'batch') response.messages = readMessages(reader, asBuffer(bytes));
  return response;
}

function readMessages(reader: ByteReader, bytes: Buffer): FeedMessages {
  const messages = new FeedMessages(Math.ceil((bytes.length - reader.at) / MESSAGE_BYTES_MIN));
  messages.bytes = bytes;
  const starts: number[] = [];
  const ends: number[] = [];
  const accountOfName = new Map<number, number>();
  const readName = (): number => {
    const number = reader.varint(starts.length);
    if (number < starts.length) return number;
    const name = reader.sized();
    if (!isUtf8(name)) throw malformed('A string is not valid UTF-8.');
    starts.push(reader.at - name.length);
    ends.push(reader.at);
    return number;
  };
  const addAccount = (name: number): number => {
    accountOfName.set(name, messages.accounts.length);
    return messages.accounts.push(bytes.toString('utf8', starts[name], ends[name])) - 1;
  };
  while (reader.hasMore) {
    const index = messages.length++;
    const flags = reader.byte();
    messages.isClockSynced[index] = flags & FLAG_CLOCK_SYNCED;
    messages.eraTag[index] = flags >> ERA_TAG_SHIFT;
    messages.shard[index] = reader.byte();
    messages.offset[index] = reader.varint();
    messages.sequence[index] = reader.varint();
    messages.receivedMs[index] = reader.finite();
    const account = readName();
    messages.account[index] = accountOfName.get(account) ?? addAccount(account);
    const topic = readName();
    messages.topicStart[index] = starts[topic]!;
    messages.topicEnd[index] = ends[topic]!;
    const payloadBytes = reader.varint();
    messages.payloadStart[index] = reader.at;
    reader.skip(payloadBytes);
    messages.payloadEnd[index] = reader.at;
    if ((flags & FLAG_PROPERTIES) !== 0) messages.properties.set(index, reader.sized());
  }
  return messages;
}
