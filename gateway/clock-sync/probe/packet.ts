/*
 * PROBE and REPLY packets have the same size, so a reply cannot amplify traffic:
 *
 *     at   bytes
 *      0       3  "LCP"
 *      3       1  PROTOCOL_VERSION
 *      4       1  kind: 1 PROBE, 2 REPLY
 *      5       1  flags: 1, the probe may have waited for the peer's event loop; 0 in a PROBE
 *      6     130  sender: site and name, each a length byte and 64 zero-padded bytes
 *    136     130  receiver, same layout
 *    266       8  boot id of the sender
 *    274       8  nonce of the probe
 *    282       6  sequence of the probe
 *    288       8  t2, float64; 0 in a PROBE
 *    296       8  t3, float64; 0 in a PROBE
 *    304      16  first half of the HMAC-SHA256 of the preceding bytes (RFC 2104, section 5)
 *
 * Numbers are big-endian. t3 comes last so that the rest can be hashed before t3 is read from the clock.
 */

import {
  createHmac,
  createSecretKey,
  type Hmac,
  hkdfSync,
  type KeyObject,
  randomBytes,
  timingSafeEqual,
} from 'node:crypto';
import { PROTOCOL_VERSION } from '../../../core/protocol/versions.ts';
import type { GatewayIdentity } from '../../cluster/transport/index.ts';

const MAGIC = Buffer.from('LCP');
const KINDS = { probe: 1, reply: 2 } as const;
const NAME_BYTES_MAX = 64;
const TOKEN_BYTES = 8;
const PRINTABLE = /^[\x21-\x7e]+$/;
const ZEROS = Buffer.alloc(NAME_BYTES_MAX);
const AT = {
  version: 3,
  kind: 4,
  flags: 5,
  sender: 6,
  receiver: 136,
  boot: 266,
  nonce: 274,
  sequence: 282,
  t2: 288,
  t3: 296,
  tag: 304,
} as const;
export const PACKET_BYTES = 320;
/** Exclusive upper bound of sequence numbers. */
export const SEQUENCE_END = 2 ** 48;

interface Head {
  sender: GatewayIdentity;
  receiver: GatewayIdentity;
  /** Random id of the sender's current process run: 8 bytes in hex. */
  boot: string;
  /** 8 bytes in hex, unique per probe. */
  nonce: string;
  sequence: number;
}

export interface Probe extends Head {
  kind: 'probe';
}

export interface Reply extends Head {
  kind: 'reply';
  t2Ms: number;
  t3Ms: number;
  /** Whether the probe may have waited for the responder's event loop before its receive time, t2, was taken. */
  isLate: boolean;
}

type PacketFault = 'length' | 'magic' | 'version' | 'kind' | 'flags' | 'identity' | 'stamp' | 'tag';

/** A decoded packet, or the reason it is invalid, with its claimed sender if decoding got that far. */
export type Decoded = { packet: Probe | Reply } | { fault: PacketFault; sender?: GatewayIdentity };

/**
 * Derives the site's probe key with HKDF-SHA256 (RFC 5869), to keep it separate from other uses of the site key. Returns a
 * KeyObject, with which an HMAC initialises several times faster than with bytes.
 */
export function probeKey(siteKey: string): KeyObject {
  return createSecretKey(new Uint8Array(hkdfSync('sha256', siteKey, '', 'lattice/clock-probe/v1', 32)));
}

export function randomToken(): string {
  return randomBytes(TOKEN_BYTES).toString('hex');
}

export function encodeProbe(probe: Probe, key: KeyObject): Buffer {
  const bytes = Buffer.alloc(PACKET_BYTES);
  writeHead(bytes, probe);
  return finish(bytes, hmacOf(bytes, key, AT.tag));
}

/** Prepares a reply except for its send time, to minimise the delay between reading the clock and sending. */
export function draftReply(reply: Omit<Reply, 't3Ms'>, key: KeyObject): (t3Ms: number) => Buffer {
  const bytes = Buffer.alloc(PACKET_BYTES);
  writeHead(bytes, reply);
  bytes[AT.flags] = reply.isLate ? 1 : 0;
  bytes.writeDoubleBE(reply.t2Ms, AT.t2);
  const hmac = hmacOf(bytes, key, AT.t3);
  return (t3Ms) => {
    bytes.writeDoubleBE(t3Ms, AT.t3);
    return finish(bytes, hmac.update(bytes.subarray(AT.t3, AT.tag)));
  };
}

/** Never throws. The `sender` of a faulty packet is not to be trusted. */
export function decodePacket(bytes: Buffer, key: KeyObject): Decoded {
  if (bytes.length !== PACKET_BYTES) return { fault: 'length' };
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) return { fault: 'magic' };
  if (bytes[AT.version] !== PROTOCOL_VERSION) return { fault: 'version' };
  const sender = readIdentity(bytes, AT.sender);
  const receiver = readIdentity(bytes, AT.receiver);
  if (sender === undefined || receiver === undefined) return { fault: 'identity' };
  const tag = hmacOf(bytes, key, AT.tag)
    .digest()
    .subarray(0, PACKET_BYTES - AT.tag);
  if (!timingSafeEqual(tag, bytes.subarray(AT.tag))) return { fault: 'tag', sender };
  const head: Head = {
    sender,
    receiver,
    boot: bytes.toString('hex', AT.boot, AT.boot + TOKEN_BYTES),
    nonce: bytes.toString('hex', AT.nonce, AT.nonce + TOKEN_BYTES),
    sequence: bytes.readUIntBE(AT.sequence, 6),
  };
  const kind = bytes[AT.kind];
  const flags = bytes[AT.flags] as number;
  if (kind === KINDS.probe) {
    if (flags !== 0) return { fault: 'flags', sender };
    if (!isZero(bytes, AT.t2, AT.tag)) return { fault: 'stamp', sender };
    return { packet: { kind: 'probe', ...head } };
  }
  if (kind !== KINDS.reply) return { fault: 'kind', sender };
  if (flags > 1) return { fault: 'flags', sender };
  const t2Ms = bytes.readDoubleBE(AT.t2);
  const t3Ms = bytes.readDoubleBE(AT.t3);
  if (!Number.isFinite(t2Ms) || !Number.isFinite(t3Ms)) return { fault: 'stamp', sender };
  return { packet: { kind: 'reply', ...head, t2Ms, t3Ms, isLate: flags === 1 } };
}

function writeHead(bytes: Buffer, head: Head & { kind: keyof typeof KINDS }): void {
  MAGIC.copy(bytes);
  bytes[AT.version] = PROTOCOL_VERSION;
  bytes[AT.kind] = KINDS[head.kind];
  writeIdentity(bytes, AT.sender, head.sender);
  writeIdentity(bytes, AT.receiver, head.receiver);
  bytes.write(head.boot, AT.boot, TOKEN_BYTES, 'hex');
  bytes.write(head.nonce, AT.nonce, TOKEN_BYTES, 'hex');
  bytes.writeUIntBE(head.sequence, AT.sequence, 6);
}

function writeIdentity(bytes: Buffer, at: number, { site, name }: GatewayIdentity): void {
  for (const text of [site, name]) {
    bytes[at] = text.length;
    bytes.write(text, at + 1, NAME_BYTES_MAX, 'latin1');
    at += 1 + NAME_BYTES_MAX;
  }
}

function readIdentity(bytes: Buffer, at: number): GatewayIdentity | undefined {
  const site = readName(bytes, at);
  const name = readName(bytes, at + 1 + NAME_BYTES_MAX);
  return site === undefined || name === undefined ? undefined : { site, name };
}

/** Accepts only printable ASCII without spaces, like mesh names, so that the result is safe to display. */
function readName(bytes: Buffer, at: number): string | undefined {
  const length = bytes[at] as number;
  const start = at + 1;
  if (length === 0 || length > NAME_BYTES_MAX || !isZero(bytes, start + length, start + NAME_BYTES_MAX))
    return undefined;
  const text = bytes.toString('latin1', start, start + length);
  return PRINTABLE.test(text) ? text : undefined;
}

function isZero(bytes: Buffer, start: number, end: number): boolean {
  return bytes.compare(ZEROS, 0, end - start, start, end) === 0;
}

function hmacOf(bytes: Buffer, key: KeyObject, end: number): Hmac {
  return createHmac('sha256', key).update(bytes.subarray(0, end));
}

function finish(bytes: Buffer, hmac: Hmac): Buffer {
  hmac.digest().copy(bytes, AT.tag, 0, PACKET_BYTES - AT.tag);
  return bytes;
}
