import type { MessageProperties } from '../../properties/index.ts';
import { FRAME_BYTES_MAX } from './frames.ts';

export interface DataMessage {
  topic: string;
  payload: Uint8Array;
  properties?: MessageProperties | undefined;
  qos: 0 | 1 | 2;
  retain: boolean;
  /** Unsigned bitmask: bit i means that `destinations[i]` has an ordinary subscriber. 0 if only shared subscriptions receive it. */
  to: number;
  /** For a retained message: its last-writer-wins timestamp. */
  stamp?: { ms: number; broker: string };
  /** Sequence at the origin, ascending within a frame. All or none of a frame's messages have one. */
  sequence?: number;
  /** Set if gateways fetch the message from the origin broker's journal (its feed). */
  isFed?: true;
  /** Shared subscriptions, each with the index of the destination that delivers it. */
  shares?: { filter: string; to: number }[];
}

export interface Destination {
  node: string;
  /** The destination wants nothing between this position and the frame's start. */
  from: number;
}

/** The messages that the destinations want from [start, until) of the origin's journal. */
export interface DataFrame {
  /** The broker whose clients published the messages. */
  origin: string;
  incarnation: string;
  /** 0 to 255. */
  hopsLeft: number;
  /** True for QoS 0 messages that are not journalled and never resent; `start`, `until` and every `from` are then 0. */
  isVolatile: boolean;
  start: number;
  until: number;
  /** 1 to DESTINATIONS_MAX. */
  destinations: Destination[];
  /** At most DATA_MESSAGES_MAX; topics and payloads together at most DATA_BYTES_MAX. */
  messages: DataMessage[];
}

/** Limit on destinations per frame: the width of a message's `to` bitmask. */
export const DESTINATIONS_MAX = 32;
/** Limit on shared subscriptions per message. */
export const SHARES_MAX = 1_024;
/** Limits how far a small compressed frame can expand. */
export const DATA_MESSAGES_MAX = 65_536;
/** Uncompressed message bytes per frame, leaving room for 32 destination names. */
export const DATA_BYTES_MAX = FRAME_BYTES_MAX - 64 * 1024;

/**
 * Frame body. Numbers are LEB128 varints; names and topics are dictionary references.
 *
 *   u8 codec and flags, u8 hops left, origin, incarnation, u8 destinations, until and until - start (neither if volatile),
 *   per destination: node, start - from (not if volatile)
 *   message count, uncompressed size of the message section, then that section:
 *     per message: u8 flags, topic, payload size, then, if flagged: to, stamp (f64 ms, broker), shares (count, then filter
 *     and destination of each). All payloads follow the last header, which compresses better.
 *
 * Without FLAG_TO a message has the previous one's destinations; the first has all. With FLAG_SEQUENCES, sequences count up from
 * 0, and FLAG_JUMP adds the varint after the shares. MQTT 5 properties precede a message's flags; see writeProperties.
 */
export const CODEC_MASK = 0x03;
export const FLAG_DICTIONARY_RESET = 0x04;
export const FLAG_VOLATILE = 0x08;
export const FLAG_SEQUENCES = 0x10;
export const FRAME_FLAGS_KNOWN = 0x1f;

export const QOS_MASK = 0x03;
export const FLAG_RETAIN = 0x04;
export const FLAG_STAMP = 0x08;
export const FLAG_TO = 0x10;
export const FLAG_SHARES = 0x20;
export const FLAG_JUMP = 0x40;
export const FLAG_FED = 0x80;

export function allOf(destinations: number): number {
  return destinations >= 32 ? 0xffff_ffff : 2 ** destinations - 1;
}
