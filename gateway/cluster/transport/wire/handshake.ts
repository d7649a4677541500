import { z } from 'zod';
import { LatticeError } from '../../../../core/base/errors/index.ts';
import { PROTOCOL_VERSION, versionMismatch } from '../../../../core/protocol/index.ts';
import type { GatewayIdentity } from '../types.ts';
import { frameFault } from './protocol.ts';

/*
 * The first exchange inside TLS: the dialer sends HELLO with its name, the gateway it wants and its protocol version, and
 * the listener responds with WELCOME or REFUSE. TLS has already authenticated both ends, and protects these frames.
 */

const REASON_CHARS_MAX = 500;
const name = z.string().min(1).max(64);
const identity = { site: name, name };

/** Only HELLO's version is parsed at first, because another protocol version may have other fields. */
const helloSchema = z.looseObject({ type: z.literal('hello'), version: z.int() });
const helloDetailsSchema = z.object({ ...identity, to: z.object(identity) });
const handshakeSchema = z.discriminatedUnion('type', [
  helloSchema,
  z.object({ type: z.literal('welcome') }),
  z.object({ type: z.literal('refuse'), reason: z.string().max(REASON_CHARS_MAX) }),
]);
export type HandshakeFrame = z.infer<typeof handshakeSchema>;

/** The outcome for one end, with the frame that reports it to the other. */
export type HandshakeResult = { reply?: HandshakeFrame } & ({ peer: GatewayIdentity } | { refused: LatticeError });

export function encodeHandshake(frame: HandshakeFrame): Buffer {
  return Buffer.from(JSON.stringify(frame));
}

/** Throws PEER_FRAME_INVALID. */
export function decodeHandshake(content: Buffer): HandshakeFrame {
  let json: unknown;
  try {
    json = JSON.parse(content.toString('utf8'));
  } catch (cause) {
    throw frameFault('A handshake frame is not JSON.', cause);
  }
  const parsed = handshakeSchema.safeParse(json);
  if (!parsed.success) throw frameFault('Invalid handshake frame.', parsed.error);
  return parsed.data;
}

export function hello(own: GatewayIdentity, to: GatewayIdentity): HandshakeFrame {
  return { type: 'hello', version: PROTOCOL_VERSION, ...own, to };
}

/** Validates HELLO at the accepting end. `objection` returns why the peer may not use the identity that it claims, if it may not. */
export function onHello(
  frame: HandshakeFrame,
  own: GatewayIdentity,
  objection: (peer: GatewayIdentity) => string | undefined,
): HandshakeResult {
  if (frame.type !== 'hello') return unexpected(frame);
  const mismatch = versionMismatch('gateway', frame.version);
  if (mismatch !== undefined) return refusal(mismatch);
  const details = helloDetailsSchema.safeParse(frame);
  if (!details.success) return refusal('HELLO lacks a valid sender or recipient.');
  const { to, ...peer } = details.data;
  // Check the recipient: all gateways share one pre-shared key, so TLS alone would accept a redirected or reflected connection.
  if (to.site !== own.site || to.name !== own.name) {
    return refusal(`This is ${own.name} of site ${own.site}, not ${to.name} of site ${to.site}.`);
  }
  const reason = objection(peer);
  return reason === undefined ? { reply: { type: 'welcome' }, peer } : refusal(reason);
}

/** Handles the server's reply to HELLO at the connecting end. */
export function onHelloReply(frame: HandshakeFrame, peer: GatewayIdentity): HandshakeResult {
  if (frame.type === 'refuse')
    return { refused: new LatticeError('PEER_REFUSED', `${peer.name} refused: ${frame.reason}`) };
  return frame.type === 'welcome' ? { peer } : unexpected(frame);
}

function unexpected(frame: HandshakeFrame): HandshakeResult {
  return refusal(`Unexpected "${frame.type}" frame in the handshake.`);
}

function refusal(reason: string): HandshakeResult {
  return {
    reply: { type: 'refuse', reason: reason.slice(0, REASON_CHARS_MAX) },
    refused: new LatticeError('PEER_REFUSED', reason),
  };
}
