/*
 * A datagram between two members:
 *
 *     "LSM", version 1
 *     sender, receiver: names, each a byte for its length; of no length: whoever gets it
 *     session: 8 bytes, by chance, one for each life of the sender
 *     counter: 6 bytes, greater with each packet of the session
 *     the content (content.ts)
 *     the first half of HMAC-SHA256 over all before it (RFC 2104, section 5)
 *
 * Numbers are big-endian. The key is of the site and of this use alone, so that nobody else's packets fit. What was sent in an
 * earlier life of the receiver it cannot tell from what is new; such a packet says nothing that a higher incarnation does not contradict.
 */
import { createHmac, createSecretKey, hkdfSync, type KeyObject, randomBytes, timingSafeEqual } from 'node:crypto';
import { isMeshName } from '../../../../core/protocol/index.ts';

const MAGIC = Buffer.from('LSM');
const VERSION = 1;
const SESSION_BYTES = 8;
const COUNTER_BYTES = 6;
const TAG_BYTES = 16;
const NAME_BYTES_MAX = 64;
const BYTES_MIN = MAGIC.length + 1 + 2 + 1 + SESSION_BYTES + COUNTER_BYTES + 1 + TAG_BYTES;
/** Less than what any network takes in one piece (IPv6: 1,280 with its head). */
export const PACKET_BYTES_MAX = 1_200;
const COUNTER_END = 2 ** (8 * COUNTER_BYTES);

export interface Packet {
  from: string;
  /** Empty: whoever gets it. */
  to: string;
  /** 8 bytes in hex. */
  session: string;
  counter: number;
  /** A view. */
  body: Buffer;
}

export type PacketFault = 'length' | 'magic' | 'version' | 'name' | 'tag';

/** A fault says who the packet claims to be from, when it came as far as that. */
export type Opened = { packet: Packet } | { fault: PacketFault; from?: string };

/** HKDF-SHA256 (RFC 5869) of the site key. A KeyObject, since an HMAC begins several times faster with it than with bytes. */
export function membershipKey(siteKey: string, site: string): KeyObject {
  return createSecretKey(new Uint8Array(hkdfSync('sha256', siteKey, '', `lattice/membership/v1/${site}`, 32)));
}

/** Seals what one life of a member sends. */
export class PacketSealer {
  readonly #key: KeyObject;
  readonly #from: string;
  readonly #session: Buffer;
  #counter = 0;

  /** `session` is 8 bytes that no other life has. */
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
    bytes[at++] = VERSION;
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

/** Never throws. Nothing but `from` may be believed of a packet with a fault, and that not much. */
export function openPacket(key: KeyObject, bytes: Buffer): Opened {
  if (bytes.length < BYTES_MIN || bytes.length > PACKET_BYTES_MAX) return { fault: 'length' };
  if (!MAGIC.equals(bytes.subarray(0, MAGIC.length))) return { fault: 'magic' };
  if (bytes[MAGIC.length] !== VERSION) return { fault: 'version' };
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
