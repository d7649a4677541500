import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import type { Logger } from 'pino';
import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { meshTopic } from '../../../core/protocol/index.ts';
import { packMessage, type SyncMessage, siteName, unpackMessage } from '../../cluster/crdt/index.ts';
import { Assembly } from './assembly.ts';
import { Transfer } from './transfer.ts';

const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;
const PART_BYTES = 48 * 1024;
/** Larger messages are assumed to need several parts, without compressing them to check. */
const MAYBE_ONE_PART_BYTES_MAX = 256 * 1024;
const ID_BYTES = 8;
const HEAD_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

export interface SiteLinkOptions {
  site: string;
  /** The federated sites, each with its link key. */
  others: readonly { site: string; linkKey: string }[];
  publish: (topic: string, payload: Buffer) => void;
  clock: Clock;
  log: Logger;
}

interface Other {
  key: Buffer;
  topic: string;
  /** Incoming parts. */
  assembly: Assembly;
  /** The outgoing multi-part message; one at a time. */
  transfer: { id: Buffer; parts: Transfer } | undefined;
  /**
   * Whether the other site requested a sync during a multi-part transfer. If so, multi-part messages are withheld until its next
   * request, since they may depend on deltas that the site lacks.
   */
  hasAsked: boolean;
  /**
   * Whether it was already logged that a delta for this site exceeds the size limit. Logged once, since the site keeps requesting
   * it.
   */
  isTooLargeLogged: boolean;
}

type Listener = (from: string, message: SyncMessage) => void;

/**
 * Carries CRDT sync messages between sites over their brokers' links. Each part is encrypted with AES-256-GCM under the link key,
 * with the direction as associated data. Deltas name their dependencies, so loss, delay and duplication are harmless.
 *
 * A single-part message is sent once. Larger ones use acknowledgements and a small window (see Transfer), because brokers drop
 * the backlog of a slow link. During a transfer, other multi-part messages are skipped, counted as `deferred`, and requested
 * again.
 *
 *    part:             nonce (12), then encrypted: message id (8), part number (4), part count (4), bytes
 *    acknowledgement:  nonce (12), then encrypted: message id (8), part number (4), 0 (4), parts received (4)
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
        isTooLargeLogged: false,
      });
    }
  }

  /** Parts are accepted only while there is a listener, on the leader. Removing the last listener aborts all transfers. */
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
    if (other.isTooLargeLogged) return;
    other.isTooLargeLogged = true;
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

  /** Whether this sync request arrived during a transfer. It is then ignored, as its large response could not be sent yet. */
  #isTooEarly(other: Other, message: SyncMessage): boolean {
    if (message.type !== 'digest' || !message.wantsReply) return false;
    other.hasAsked = other.transfer !== undefined;
    return other.hasAsked;
  }

  /** Returns the message once its last part has arrived. */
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

/** Throws if authentication fails. */
function unseal(key: Buffer, direction: string, sealed: Buffer): Buffer {
  if (sealed.length < NONCE_BYTES + HEAD_BYTES + TAG_BYTES) throw new RangeError('The message is too short.');
  const decipher = createDecipheriv('aes-256-gcm', key, sealed.subarray(0, NONCE_BYTES));
  decipher.setAAD(Buffer.from(direction));
  decipher.setAuthTag(sealed.subarray(-TAG_BYTES));
  return Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]);
}
