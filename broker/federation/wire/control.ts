import { z } from 'zod';
import { interestFrameSchema } from '../interest/index.ts';
import { advertisementSchema } from '../topology/index.ts';
import { encodeFrame } from './frames.ts';
import { linkProtocolError } from './protocol.ts';

const name = z.string().min(1).max(64);
const token = z.string().min(1).max(128);
const filterList = z.array(z.string().min(1).max(1_024)).max(1_000).readonly().optional();
/** Sent by both ends in the handshake. */
const abilities = {
  /** A leaf forwards no transit traffic. */
  isLeaf: z.boolean(),
  /** Supported codecs besides the mandatory `deflate`. */
  accepts: z.array(z.string().min(1).max(32)).max(16),
};

/** Validates only HELLO's protocol version, because other versions may have different fields. */
const helloSchema = z.looseObject({ type: z.literal('hello'), protocol: z.int() });
export const helloDetailsSchema = z.object({ node: name, incarnation: token, nonce: token, ...abilities });

const controlSchema = z.discriminatedUnion('type', [
  helloSchema,
  z.object({
    type: z.literal('challenge'),
    node: name,
    incarnation: token,
    nonce: token,
    proof: token,
    ...abilities,
  }),
  z.object({ type: z.literal('auth'), proof: token }),
  z.object({ type: z.literal('welcome') }),
  z.object({ type: z.literal('refuse'), code: z.enum(['LINK_REFUSED', 'LINK_PROTOCOL']), reason: z.string().max(500) }),
  /** A link-state advertisement, flooded to all brokers. */
  advertisementSchema.extend({ type: z.literal('advertisement') }),
  /** A change of a broker's subscription filters, flooded to all brokers. */
  interestFrameSchema,
  /** Requests a snapshot of a broker's filters. */
  z.object({ type: z.literal('interestPull'), node: name }),
  /** The sender's link filters. Sent first after the handshake, so that the retained comparison skips filtered topics. */
  z.object({ type: z.literal('filters'), exports: filterList, imports: filterList }),
  /** Keep-alive, with the sender's hybrid logical clock. PONG echoes the id. */
  z.object({ type: z.literal('ping'), id: z.int(), hlcMs: z.number() }),
  z.object({ type: z.literal('pong'), id: z.int(), hlcMs: z.number() }),
]);

export type ControlFrame = z.infer<typeof controlSchema>;

export function encodeControl(frame: ControlFrame): Buffer {
  return encodeFrame('control', Buffer.from(JSON.stringify(frame)));
}

/** Throws LINK_PROTOCOL. */
export function decodeControl(body: Buffer): ControlFrame {
  let json: unknown;
  try {
    json = JSON.parse(body.toString('utf8'));
  } catch (cause) {
    throw linkProtocolError('A control frame is not JSON.', cause);
  }
  const parsed = controlSchema.safeParse(json);
  if (parsed.success) return parsed.data;
  throw linkProtocolError(`Invalid control frame: ${z.prettifyError(parsed.error).slice(0, 300)}.`);
}

/** Grants the peer this many more bytes, 0 to 2^32 - 1. */
export function encodeCredit(bytes: number): Buffer {
  const body = Buffer.allocUnsafe(4);
  body.writeUInt32BE(bytes, 0);
  return encodeFrame('credit', body);
}

/** Throws LINK_PROTOCOL. */
export function decodeCredit(body: Buffer): number {
  if (body.length !== 4) throw linkProtocolError(`Invalid CREDIT length: ${body.length} bytes.`);
  return body.readUInt32BE(0);
}
