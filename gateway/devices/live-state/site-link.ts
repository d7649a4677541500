import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/errors/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import { packMessage, type SyncMessage, siteName, unpackMessage } from '../../cluster/crdt/index.ts';
import { Assembly } from './assembly.ts';
import { Transfer } from './transfer.ts';

/** Bytes of a message, in parts of what a broker takes at once. */
const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
const PART_BYTES = 48 * 1024;
/** What is larger is not deflated only to see whether it is one part then. */
const MAYBE_ONE_PART_BYTES_MAX = 256 * 1024;
const ID_BYTES = 8;
const HEAD_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export interface SiteLinkOptions {
  site: string;
  /** The other sites, each with the secret that the two share. */
  others: readonly { site: string; linkKey: string }[];
  publish: (topic: string, payload: Buffer) => void;
  clock: Clock;
  log: Logger;
}

interface Other {
  key: Buffer;
  topic: string;
  /** What it sends. */
  assembly: Assembly;
  /** What it is being sent in parts: one message at a time. */
  transfer: { id: Buffer; parts: Transfer } | undefined;
  /** It has asked meanwhile. Next in parts is what answers its next question: anything else might hang on what it lacks. */
  hasAsked: boolean;
  /** It was told of that a difference does not get there; it is asked for again and again. */
  isTooLargeTold: boolean;
}

type Listener = (from: string, message: SyncMessage) => void;

/**
 * The messages of the shared state between sites, on the links of their brokers: each part encrypted and signed with what the two sites share
 * (AES-256-GCM; a key for each direction). What is lost, late or doubled does no harm: deltas say what they hang on.
 *
 * A message of one part is sent once. Of a larger one each part is acknowledged, and only a few are under way (see Transfer): brokers drop what
 * waits for a slow line. Until it is there, another one of more than one part is left out, counted as `deferred`, and asked for again.
 *
 *   part:             nonce (12), then sealed: id of the message (8), number of the part (4), number of parts (4), bytes
 *   acknowledgement:  nonce (12), then sealed: id of the message (8), number of the part (4), 0 (4), number of parts that are there (4)
 */
export class SiteLink {
  readonly counters = { sent: 0, received: 0, refused: 0, dropped: 0, deferred: 0, givenUp: 0 };
  readonly #options: SiteLinkOptions;
  readonly #others = new Map<string, Other>();
  readonly #listeners = new Set<Listener>();

  constructor(options: SiteLinkOptions) {
    this.#options = options;
    for (const { site, linkKey } of options.others) {
      this.#others.set(siteName(site), {
        key: Buffer.from(hkdfSync('sha256', linkKey, '', 'lattice/state-between-sites/v1', 32)),
        topic: meshTopic(site, options.site, 'sync'),
        assembly: new Assembly(() => this.counters.dropped++),
        transfer: undefined,
        hasAsked: false,
        isTooLargeTold: false,
      });
    }
  }

  /** Topics on which the other sites speak to this one. */
  get topics(): string[] {
    return this.#options.others.map(({ site }) => meshTopic(this.#options.site, site, 'sync'));
  }

  /** Who listens speaks for the site: only then are parts taken and acknowledged. When nobody listens any more, what is under way ends. */
  onMessage(listener: Listener): () => void {
    this.#listeners.add(listener);
    return () => {
      this.#listeners.delete(listener);
      if (this.#listeners.size > 0) return;
      for (const other of this.#others.values()) {
        other.transfer?.parts.stop();
        other.transfer = undefined;
        other.hasAsked = false;
        other.assembly.clear();
      }
    };
  }

  send(to: string, message: SyncMessage): void {
    const other = this.#others.get(to);
    if (other === undefined) return;
    const isTaken = other.transfer !== undefined || other.hasAsked;
    const packed = packMessage(message, isTaken ? MAYBE_ONE_PART_BYTES_MAX : MESSAGE_BYTES_MAX);
    if (!Buffer.isBuffer(packed) && packed.large.length > MESSAGE_BYTES_MAX) {
      this.#tellTooLarge(to, other, packed.large.length);
      return;
    }
    if (!Buffer.isBuffer(packed) || (isTaken && packed.length > PART_BYTES)) {
      this.counters.deferred++;
      return;
    }
    this.counters.sent++;
    const id = randomBytes(ID_BYTES);
    if (packed.length <= PART_BYTES) this.#publish(to, other, id, [0, 1], packed);
    else this.#transfer(to, other, id, packed);
  }

  /** A payload of one of the topics. */
  deliver(fromSite: string, payload: Uint8Array): void {
    const from = siteName(fromSite);
    const other = this.#others.get(from);
    if (other === undefined) return;
    try {
      const part = unseal(other.key, `${fromSite}>${this.#options.site}`, Buffer.from(payload));
      const message = this.#take(from, other, part);
      if (message === undefined) return;
      this.counters.received++;
      if (this.#isTooEarly(other, message)) return;
      for (const listener of this.#listeners) listener(from, message);
    } catch (error) {
      this.counters.refused++;
      this.#options.log.warn({ site: fromSite, reason: messageOf(error) }, 'rejected CRDT state from another site');
    }
  }

  #tellTooLarge(to: string, other: Other, bytes: number): void {
    this.counters.dropped++;
    if (other.isTooLargeTold) return;
    other.isTooLargeTold = true;
    const message = 'CRDT delta for another site exceeds the link size limit; not sent';
    this.#options.log.error({ to, bytes, bytesMax: MESSAGE_BYTES_MAX }, message);
  }

  #transfer(to: string, other: Other, id: Buffer, packed: Buffer): void {
    const count = Math.ceil(packed.length / PART_BYTES);
    const parts = new Transfer({
      clock: this.#options.clock,
      parts: count,
      send: (part) => {
        const bytes = packed.subarray(part * PART_BYTES, (part + 1) * PART_BYTES);
        this.#publish(to, other, id, [part, count], bytes);
      },
      onEnd: (isThere) => {
        other.transfer = undefined;
        if (!isThere) this.counters.givenUp++;
      },
    });
    other.transfer = { id, parts };
    parts.start();
  }

  #publish(to: string, { topic, key }: Other, id: Buffer, [number, count]: [number, number], bytes: Buffer): void {
    const head = Buffer.alloc(HEAD_BYTES);
    id.copy(head);
    head.writeUInt32BE(number, 8);
    head.writeUInt32BE(count, 12);
    const direction = `${this.#options.site}>${to.slice('site/'.length)}`;
    this.#options.publish(topic, seal(key, direction, Buffer.concat([head, bytes])));
  }

  /** Whether it asks while a large message is on its way to it: the answer would be made, as large as that, only to be left out. */
  #isTooEarly(other: Other, message: SyncMessage): boolean {
    if (message.type !== 'digest' || !message.wantsReply) return false;
    other.hasAsked = other.transfer !== undefined;
    return other.hasAsked;
  }

  /** The message, once its last part is there. */
  #take(from: string, other: Other, part: Buffer): SyncMessage | undefined {
    const id = part.subarray(0, ID_BYTES);
    const number = part.readUInt32BE(8);
    const count = part.readUInt32BE(12);
    const bytes = part.subarray(HEAD_BYTES);
    if (count === 0) {
      if (other.transfer?.id.equals(id)) other.transfer.parts.acknowledge(number, bytes.readUInt32BE());
      return undefined;
    }
    if (number >= count || count * PART_BYTES > MESSAGE_BYTES_MAX + PART_BYTES) {
      throw new RangeError('Invalid message fragment.');
    }
    if (this.#listeners.size === 0) return undefined;
    if (count === 1) return unpackMessage(bytes);
    const { there, whole } = other.assembly.take(id.toString('hex'), number, count, bytes);
    const acknowledged = Buffer.alloc(4);
    acknowledged.writeUInt32BE(there);
    this.#publish(from, other, id, [number, 0], acknowledged);
    return whole && unpackMessage(whole);
  }
}

function seal(key: Buffer, direction: string, plain: Buffer): Buffer {
  const nonce = randomBytes(NONCE_BYTES);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  cipher.setAAD(Buffer.from(direction));
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

/** Throws when it is not what the other site sealed for this one. */
function unseal(key: Buffer, direction: string, sealed: Buffer): Buffer {
  if (sealed.length < NONCE_BYTES + HEAD_BYTES + TAG_BYTES) throw new RangeError('The message is too short.');
  const decipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, NONCE_BYTES));
  decipher.setAAD(Buffer.from(direction));
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
}
