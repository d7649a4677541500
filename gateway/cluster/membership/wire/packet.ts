/*
 * A datagram between two members:
 *
 *     "LSM", PROTOCOL_VERSION
 *     sender, receiver: names, each with a length byte; an empty receiver means anyone
 *     session: 8 random bytes, new for each run of the sender
 *     counter: 6 bytes, increasing within the session
 *     the content (content.ts)
 *     first half of the HMAC-SHA256 of the preceding bytes (RFC 2104, section 5)
 *
 * Numbers are big-endian. The key is specific to the site and to this protocol. After a restart, a receiver cannot detect replays
 * of earlier packets, but a higher incarnation overrides anything they claim.
 */
import { createHmac, createSecretKey, hkdfSync, type KeyObject, randomBytes, timingSafeEqual } from 'node:crypto';
import { isMeshName, PROTOCOL_VERSION } from '../../../../core/protocol/index.ts';

const MAGIC = Buffer.from('LSM');
const SESSION_BYTES = 8;
const COUNTER_BYTES = 6;
const TAG_BYTES = 16;
const NAME_BYTES_MAX = 64;
const BYTES_MIN = MAGIC.length + 1 + 2 + 1 + SESSION_BYTES + COUNTER_BYTES + 1 + TAG_BYTES;
/** Maximum packet size, below any network's MTU (IPv6: 1,280 including headers). */
export const PACKET_BYTES_MAX = 1_200;
const COUNTER_END = 2 ** (8 * COUNTER_BYTES);

interface Packet {
  from: string;
  /** The receiver's name; empty means any gateway. */
  to: string;
  /** Random id of the sender's current run: 8 bytes in hex. */
  session: string;
  counter: number;
  /** A view of the packet's bytes. */
  body: Buffer;
}

type PacketFault = 'length' | 'magic' | 'version' | 'name' | 'tag';

/** A parsed packet, or the reason it is invalid, with its claimed sender if parsing got that far. */
export type Opened = { packet: Packet } | { fault: PacketFault; from?: string };

/** HKDF-SHA256 (RFC 5869) of the site key. Returns a KeyObject, with which an HMAC initialises several times faster than with bytes. */
export function membershipKey(siteKey: string, site: string): KeyObject {
  return createSecretKey(new Uint8Array(hkdfSync('sha256', siteKey, '', `lattice/membership/v1/${site}`, 32)));
}

/** Frames and authenticates the packets of one session. */
export class PacketSealer {
  readonly #key: KeyObject;
  readonly #from: string;
  readonly #session: Buffer;
  #counter = 0;

  /** `session` is 8 bytes, unique per run. */
  constructor(key: KeyObject, from: string, session: Buffer = randomBytes(SESSION_BYTES)) {
    this.#key = key;
    this.#from = from;
    this.#session = session;
  }

  seal(to: string, body: Uint8Array): Buffer {
    const names = [this.#from, to].map((name) => Buffer.from(name, 'latin1'));
    const headBytes = MAGIC.length + 1 + names.reduce((sum, name) => sum + 1 + name.length, 0);
    const bytes = Buffer.alloc(headBytes + SESSION_BYTES + COUNTER_BYTES + body.length + TAG_BYTES);
    let at = MAGIC.copy(bytes);
    bytes[at++] = PROTOCOL_VERSION;
    for (const name of names) {
      bytes[at++] = name.length;
      at += name.copy(bytes, at);
    }
    at += this.#session.copy(bytes, at);
    bytes.writeUIntBE(this.#counter, at, COUNTER_BYTES);
    this.#counter = (this.#counter + 1) % COUNTER_END;
    bytes.set(body, at + COUNTER_BYTES);
    tagOf(this.#key, bytes.subarray(0, bytes.length - TAG_BYTES)).copy(bytes, bytes.length - TAG_BYTES);
    return bytes;
  }
}

/** Parses and authenticates a packet. Never throws. The `from` of an invalid packet is unauthenticated. */
export function openPacket(key: KeyObject, bytes: Buffer): Opened {
  if (bytes.length < BYTES_MIN || bytes.length > PACKET_BYTES_MAX) return { fault: 'length' };
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) return { fault: 'magic' };
  if (bytes[MAGIC.length] !== PROTOCOL_VERSION) return { fault: 'version' };
  const from = readName(bytes, MAGIC.length + 1);
  const to = from && readName(bytes, from.end);
  if (from === undefined || from.name === '' || to === undefined) return { fault: 'name' };
  const end = bytes.length - TAG_BYTES;
  const bodyAt = to.end + SESSION_BYTES + COUNTER_BYTES;
  if (bodyAt > end) return { fault: 'length', from: from.name };
  if (!timingSafeEqual(tagOf(key, bytes.subarray(0, end)), bytes.subarray(end)))
    return { fault: 'tag', from: from.name };
  return {
    packet: {
      from: from.name,
      to: to.name,
      session: bytes.toString('hex', to.end, to.end + SESSION_BYTES),
      counter: bytes.readUIntBE(to.end + SESSION_BYTES, COUNTER_BYTES),
      body: bytes.subarray(bodyAt, end),
    },
  };
}

function readName(bytes: Buffer, at: number): { name: string; end: number } | undefined {
  const length = bytes[at] ?? 0;
  const end = at + 1 + length;
  if (length > NAME_BYTES_MAX || end > bytes.length - TAG_BYTES) return undefined;
  const name = bytes.toString('latin1', at + 1, end);
  return length === 0 || isMeshName(name) ? { name, end } : undefined;
}

function tagOf(key: KeyObject, bytes: Uint8Array): Buffer {
  return createHmac('sha256', key).update(bytes).digest().subarray(0, TAG_BYTES);
}
