import { TRANSIT_MS_MAX, takeReceiveTime } from '../../properties/index.ts';
import { isIngestedMeshTopic } from '../../topic-filters/index.ts';
import { type Applied, isApplied } from './applied.ts';
import type { BatchRecord, LinkOrigin } from './batch.ts';
import type { Distribution } from './distribution.ts';
import { fingerprintOf } from './fingerprint.ts';
import type { LastMessage, LastMessages } from './last-messages.ts';
import { BATCH_MESSAGES_MAX, type Message, type MessageMarks, ownBytes } from './message.ts';
import { type BrokerRecord, type PublishRecord, receivedMsOf } from './records.ts';
import type { RetainedStore } from './retained-store.ts';
import type { Session } from './session.ts';
import type { Wills } from './wills.ts';

export interface AcceptedPosition {
  incarnation: string;
  position: number;
}

/** The name under which the stream of a peer's previous incarnation can be completed from a copy. */
export const formerPeer = (peer: string): string => (peer.endsWith('~') ? peer : `${peer}~`);

export interface IntakeOptions {
  sessions: ReadonlyMap<string, Session>;
  retained: RetainedStore;
  wills: Wills;
  accepted: Map<string, AcceptedPosition>;
  distribution: Distribution;
  last: LastMessages;
}

/** Applies message records: local publishes, link batches and retained messages from anti-entropy. */
export class Intake {
  readonly #options: IntakeOptions;
  /** The receive time of the latest reading from each other broker. */
  readonly #linkedMs = new Map<string, number>();

  constructor(options: IntakeOptions) {
    this.#options = options;
  }

  publish(position: number, record: PublishRecord, applied: Applied): void {
    if (record.link !== undefined && !this.#acceptFrom(record.link)) {
      applied.taken = false;
      return;
    }
    const { topic, payload, qos, clientId, messageId, properties } = record;
    const marks = marksOf(record);
    const [publisher, receivedMs] = [clientId, receivedMsOf(record)];
    const message: Message = { position, topic, payload, qos, retain: false, marks, properties, publisher, receivedMs };
    const { stampMs, origin: stampBroker } = record;
    // A retained will with an early timestamp can lose to the client's birth message on another broker, which subscribers already have.
    const isOutdated = record.will && record.retain && this.#options.retained.stampOf(topic) > stampMs;
    if (record.retain && record.link === undefined) {
      this.#options.retained.merge({
        topic,
        payload,
        qos,
        stampMs,
        stampBroker,
        via: marks?.via,
        properties,
        publisher,
      });
    }
    if (clientId !== undefined && record.will) this.#options.wills.spend(position, clientId, record.connection);
    if (clientId !== undefined && messageId !== undefined) {
      const session = this.#options.sessions.get(clientId);
      if (session !== undefined && !isApplied(position, session))
        session.incoming.set(messageId, fingerprintOf(position, record));
    }
    if (!isOutdated) {
      this.#options.distribution.route(message, applied, record.receipt !== undefined);
      this.#options.last.note(message, record.receipt !== undefined);
    }
    this.#options.distribution.share(message, record.shares, applied);
  }

  /**
   * A link's batch is applied atomically. A replay may merge the retained messages of a batch that was out of order at the time,
   * which is harmless because the peer resends them.
   */
  takeBatch(position: number, { messages, link, stampMs: closedMs }: BatchRecord, applied: Applied): void {
    if (link !== undefined && !this.#acceptFrom(link)) {
      applied.taken = false;
      return;
    }
    // Messages recovered from a replica of a lost broker arrive under that broker's name plus `~`. Removing the `~` gives them their
    // original deduplication id, so that a session taken over from that broker does not get them twice.
    const origin = link?.peer.replace(/~$/, '');
    const source = link === undefined ? undefined : `${origin}/${link.incarnation}`;
    const plain: MessageMarks | undefined = origin === undefined ? undefined : { origin };
    const repeats = new Map<string, LastMessage>();
    for (const [index, { topic, payload, qos, stampMs, stampBroker, ...rest }] of messages.entries()) {
      const arrivedMs = rest.receivedMs ?? (closedMs || undefined);
      const taken = link && rest.properties && takeReceiveTime(rest.properties, arrivedMs);
      const { properties, receivedMs: ownMs = arrivedMs } = taken ?? rest;
      const receivedMs =
        link && rest.isFed && ownMs && !taken?.timeKind ? this.#inOrder(link.peer, ownMs, closedMs) : ownMs;
      let marks = plain;
      let isLatest = true;
      if (stampMs !== undefined && stampBroker !== undefined) {
        const { retained } = this.#options;
        const entry = { topic, payload: ownBytes(payload), qos, stampMs, stampBroker, properties };
        isLatest = retained.wins(entry);
        // Ignore the result: a message that the full retained store refuses is still delivered, like a local one.
        retained.merge(entry);
        marks = { ...plain, retained: true };
      }
      const { sequence, shares, isForShareOnly } = rest;
      const place = { position, index, source, sequence, receivedMs, timeKind: taken?.timeKind };
      const message: Message = { ...place, topic, payload, qos, retain: false, isView: true, marks, properties };
      // Route a superseded retained message only to shared subscriptions: ordinary subscribers already have it or a newer one.
      if (isLatest && isForShareOnly !== true) {
        this.#options.distribution.route(message, applied, rest.isFed === true);
        const hasWaited = properties !== rest.properties;
        const newer = hasWaited ? this.#options.last.newerThan(message) : undefined;
        if (newer === undefined) {
          this.#options.last.note(message, rest.isFed === true);
          repeats.delete(topic);
        } else if (newer.qos === 1) repeats.set(topic, newer);
      }
      this.#options.distribution.share(message, shares, applied);
    }
    if (repeats.size > 0) this.#repeat(repeats.values(), position, messages.length, applied);
  }

  /** Routes these messages again, as if they were the batch's entries from `from` on. */
  #repeat(repeats: IteratorObject<LastMessage>, position: number, from: number, applied: Applied): void {
    let index = from;
    for (const { isFed, marks: { retained, ...marks } = {}, ...last } of repeats.take(BATCH_MESSAGES_MAX - from)) {
      const payload = Buffer.from(last.payload, 'latin1');
      const message = { ...last, position, index: index++, payload, retain: false };
      this.#options.distribution.route({ ...message, marks: { ...marks, isRepeatedReading: isFed } }, applied, isFed);
    }
  }

  mergeRetained(position: number, record: BrokerRecord & { kind: 'retained' }, applied: Applied): void {
    const { topic, payload, qos, stampMs, stampBroker, properties } = record;
    applied.taken = this.#options.retained.merge({ topic, payload, qos, stampMs, stampBroker, properties });
    if (!applied.taken) return;
    const marks: MessageMarks = { retained: true, origin: stampBroker };
    this.#options.distribution.route(
      { position, topic, payload, qos, retain: false, marks, properties, receivedMs: stampMs, timeKind: 'retained' },
      applied,
      isIngestedMeshTopic(topic),
    );
  }

  /**
   * Returns `receivedMs`, raised to the time of the peer's previous reading if necessary, since network delay may have dated that reading
   * too late. A difference above TRANSIT_MS_MAX cannot be network delay, and is left uncorrected.
   */
  #inOrder(peer: string, receivedMs: number, arrivedMs: number): number {
    const latestMs = Math.min(this.#linkedMs.get(peer) ?? 0, arrivedMs);
    const orderedMs = latestMs - receivedMs > TRANSIT_MS_MAX ? receivedMs : Math.max(latestMs, receivedMs);
    this.#linkedMs.set(peer, orderedMs);
    return orderedMs;
  }

  /**
   * Whether a link record continues its peer's stream. After a failed write, accepting a later record would make the resent
   * earlier one look like a duplicate.
   */
  #acceptFrom({ peer, incarnation, position, previous }: LinkOrigin): boolean {
    const known = this.#options.accepted.get(peer);
    const at = known?.incarnation === incarnation ? known.position : -1;
    if (previous > at) return false;
    const { accepted } = this.#options;
    if (known && known.incarnation !== incarnation && accepted.get(formerPeer(peer))?.incarnation !== known.incarnation)
      accepted.set(formerPeer(peer), known);
    this.#options.accepted.set(peer, { incarnation, position: Math.max(at, position) });
    return true;
  }
}

function marksOf({ retain, path, clientId, link, origin }: PublishRecord): MessageMarks | undefined {
  if (!retain && path === undefined && link === undefined) return undefined;
  return {
    ...(retain ? { retained: true } : {}),
    ...(path !== undefined && clientId !== undefined ? { via: clientId, path } : {}),
    ...(link === undefined ? {} : { origin }),
  };
}
