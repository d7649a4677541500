import { HLC_COUNTS } from '../../../core/base/time/index.ts';
import { takeReceiveTime } from '../../properties/index.ts';
import { originOf } from './adoption.ts';
import { createDelivery, type Delivery, type DeliveryId, identityOf, type Message, ownBytes } from './message.ts';
import { MovedReader } from './moved.ts';
import type { BrokerRecord, Sequences, StoredSubscription } from './records.ts';
import type { Session, SessionMove } from './session.ts';

/*
 * Merges the copies that several brokers have of one session. A session has a `move` from the moment that another copy may exist until every
 * other copy is deleted. Meanwhile it records what was queued, so that no other copy can repeat that.
 */

/** Limit on deduplication ids per migrating session. At the limit, the oldest quarter is forgotten, and may be delivered twice. */
const KNOWN_MAX = 262_144;
/** Limit on the removed filters that a session remembers. */
const REMOVED_MAX = 1_024;

/** Changes a session's subscriptions, and the broker's index of them. */
export interface SubscriptionEdits {
  set(subscription: StoredSubscription): void;
  delete(filter: string): void;
}

/** Starts a migration, and merges the other copy's state except its queue. May be called several times for one migration. */
export function beginMove(
  session: Session,
  position: number,
  record: BrokerRecord & { kind: 'moveBegin' },
  edits: SubscriptionEdits,
): void {
  session.move ??= { from: new Set(), known: knownOf(session), reserved: new Set() };
  const { move, queue, subscriptions, incoming } = session;
  const { removed = [], digests = [] } = record;
  move.from.add(record.from);
  for (const packetId of record.inflight) move.reserved.add(packetId);
  for (const [at, packetId] of record.incoming.entries()) {
    // The source broker published the message; only its packet id and digest are needed, for deduplication.
    const payload = Buffer.from(digests[at] ?? '', 'base64');
    if (!incoming.has(packetId)) incoming.set(packetId, { position, topic: '', payload, qos: 2, retain: false });
  }
  // For each filter, the client's latest SUBSCRIBE or UNSUBSCRIBE wins. A merged subscription sends no retained messages.
  for (const theirs of record.subscriptions) {
    const own = subscriptions.get(theirs.topic);
    const isLater = (theirs.stampMs ?? 0) > changedMsOf(session, theirs.topic);
    if (own === undefined && !isLater) continue;
    const isProvisional = theirs.isProvisional ?? (own?.qos ? own.isProvisional : true);
    edits.set({
      ...(isLater || own === undefined ? theirs : own),
      isProvisional,
      from: latest(own?.from, theirs.from),
    });
    session.removed?.delete(theirs.topic);
  }
  for (const [filter, stampMs] of removed) {
    if (stampMs <= changedMsOf(session, filter)) continue;
    edits.delete(filter);
    noteRemoved(session, filter, stampMs);
  }
  if (removed.length > 0) queue.removeQueued((delivery) => isUnsubscribed(session, delivery));
  if (record.subscriptions.some(({ from }) => from !== undefined)) {
    // An older copy has had these messages. It supplies those that it has not delivered, so their ids are forgotten too.
    // A delivery with an `identity` was handed over by some copy, which no longer has it.
    for (const gone of queue.removeQueued((delivery) => delivery.identity === undefined && isFenced(session, delivery)))
      move.known.delete(identityOf(gone));
  }
  if (record.known.length === 0) return;
  const had = new Set(record.known);
  for (const identity of had) noteKnown(move, identity);
  const obsolete = obsoleteOf([...queue.deliveries()], (delivery) => had.has(identityOf(delivery)));
  queue.removeQueued((delivery) => obsolete.has(delivery));
}

export function endMove(session: Session, from: string): void {
  session.move?.from.delete(from);
  if (session.move?.from.size !== 0) return;
  session.move = undefined;
  // The original of a session that was adopted from a lost broker's journal may still exist.
  if (from.includes('/')) return;
  for (const { isProvisional, ...settled } of session.subscriptions.values())
    if (isProvisional) session.subscriptions.set(settled.topic, settled);
}

/** The timestamp of the filter's last SUBSCRIBE or UNSUBSCRIBE; -1 if that is unknown. */
function changedMsOf({ subscriptions, removed }: Session, filter: string): number {
  const subscription = subscriptions.get(filter);
  return subscription === undefined ? (removed?.get(filter) ?? -1) : (subscription.stampMs ?? 0);
}

/** The timestamp for a client's change of a filter. It exceeds that of the last change, which may be of the same connection. */
export function stampAfter(session: Session, filter: string, stampMs: number): number {
  return Math.max(stampMs, changedMsOf(session, filter) + 1 / HLC_COUNTS);
}

/** A client's subscription as it is stored. A repeated one continues the earlier one, unless that had QoS 0 and so queued nothing. */
export function stamped(session: Session, subscription: StoredSubscription): StoredSubscription {
  if (subscription.stampMs === undefined) return subscription;
  const before = session.subscriptions.get(subscription.topic);
  const stampMs = stampAfter(session, subscription.topic, subscription.stampMs);
  const isProvisional = before?.qos ? before.isProvisional : subscription.isProvisional || session.move !== undefined;
  return { ...subscription, stampMs, isProvisional, from: before?.from };
}

export function noteRemoved(session: Session, filter: string, stampMs: number): void {
  session.removed ??= new Map();
  const { removed } = session;
  removed.delete(filter);
  removed.set(filter, stampMs);
  if (removed.size > REMOVED_MAX) removed.delete(removed.keys().next().value as string);
}

/** Removes deliveries that another broker has taken over, along with their deduplication ids. */
export function removeExported({ queue, move }: Session, ids: readonly DeliveryId[]): void {
  const given = new Set(ids);
  for (const delivery of [...queue.deliveries()]) {
    if (!given.has(delivery.id)) continue;
    queue.remove(delivery.id);
    move?.known.delete(identityOf(delivery));
  }
}

/** Whether a message from another broker is below the `from` of every subscription that it matches. */
export function isFenced(
  { subscriptions }: Session,
  { message, topic, qos, share }: Pick<Delivery, 'message' | 'topic' | 'qos' | 'share'>,
): boolean {
  const { source, sequence } = message;
  if (source === undefined || sequence === undefined || share !== undefined) return false;
  // The older copy did not queue QoS 0, so the client may lack the topic's retained value.
  if (qos === 0 && message.marks?.retained) return false;
  return subscriptions.isBelowStart(topic, source, sequence);
}

/** Adds the delivery to the migration's deduplication set; false if it was already there. */
export function isNewToMove(move: SessionMove, delivery: Delivery): boolean {
  const identity = identityOf(delivery);
  if (move.known.has(identity)) return false;
  noteKnown(move, identity);
  return true;
}

/** Queues a `moved` record's new deliveries at the front, restoring those that were in flight. */
export function adoptMoved(
  session: Session,
  position: number,
  payload: Buffer,
): { inflight: Delivery[]; dropped: number } {
  const { queue } = session;
  const offered = new MovedReader().push(payload).map((moved, index) => {
    const { retained, filter } = moved;
    const message: Message = {
      position,
      topic: moved.messageTopic ?? moved.topic,
      // A copy, so that one small payload does not keep the whole page in memory.
      payload: moved.isText ? moved.payload.toString('utf8') : ownBytes(moved.payload),
      qos: moved.messageQos,
      retain: moved.retain,
      ...takeReceiveTime(moved.properties),
      marks: filter === undefined ? retained && { retained } : { filter },
    };
    const delivery = createDelivery(`${position}#${index}`, message, moved.topic, moved.qos);
    delivery.identity = moved.identity;
    delivery.share = moved.share;
    delivery.messageId = moved.messageId;
    if (moved.messageId !== undefined) delivery.phase = moved.phase;
    return delivery;
  });
  const { adopted, repeated } = neededOf(session, offered);
  const inflight = adopted.filter(({ messageId }) => messageId !== undefined);
  let dropped = queue.adopt(adopted);
  if (repeated.length > 0) {
    // A repeat goes last, unless a message that was queued here already follows the late ones.
    const lasts = new Map([...queue.deliveries()].map((delivery) => [delivery.topic, delivery]));
    for (const delivery of repeated)
      if (lasts.get(delivery.topic)?.message.position === position) dropped += queue.push(delivery);
  }
  for (const delivery of inflight) {
    const { messageId, phase } = delivery;
    queue.markSent((each) => each === delivery, messageId as number);
    if (phase === 'released') queue.release(messageId as number);
  }
  return { inflight, dropped };
}

/** The deliveries of another copy that are new to this one, and those to repeat (see obsoleteOf). Records all of them as known. */
function neededOf(session: Session, offered: Delivery[]): Record<'adopted' | 'repeated', Delivery[]> {
  const { move } = session;
  const until: Sequences = {};
  for (const delivery of offered) {
    const origin = originOf(identityOf(delivery));
    if (origin) until[origin.source] = Math.max(until[origin.source] ?? 0, origin.sequence + 1);
  }
  session.adopted = latest(session.adopted, until);
  if (move === undefined) return { adopted: offered, repeated: [] };
  // The client may hold a QoS 2 message that was sent, and wait for its PUBREL.
  const wanted = offered.filter(
    (each) => (each.qos === 2 && each.phase !== 'queued') || !isUnsubscribed(session, each),
  );
  const fresh = new Set(wanted.filter((delivery) => isNewToMove(move, delivery)));
  if (fresh.size === wanted.length) return { adopted: wanted, repeated: [] };
  const held = new Map([...session.queue.deliveries()].map((delivery) => [identityOf(delivery), delivery]));
  for (const { identity = '' } of wanted) {
    const own = held.get(identity);
    if (own !== undefined) own.identity = identity;
  }
  if (fresh.size === 0) return { adopted: [], repeated: [] };
  const isDelivered = (delivery: Delivery): boolean => !fresh.has(delivery) && !held.has(identityOf(delivery));
  const obsolete = obsoleteOf(wanted, isDelivered);
  const needed = wanted.filter((delivery) => !obsolete.has(delivery));
  return {
    adopted: needed.filter((each) => fresh.has(each)),
    repeated: needed.filter((each) => isDelivered(each) && each.phase === 'queued'),
  };
}

/**
 * The deliveries of a queue that must not be sent, given those that the client already has. A late message must not leave the client with
 * an outdated value, such as an `ON` after its `OFF`. So a topic's latest message is repeated if both have QoS 1. Otherwise, if it is
 * retained, it replaces the earlier retained ones.
 */
function obsoleteOf(deliveries: readonly Delivery[], isDelivered: (delivery: Delivery) => boolean): Set<Delivery> {
  const obsolete = new Set(deliveries.filter(isDelivered));
  if (obsolete.size === 0) return obsolete;
  for (const onTopic of Map.groupBy(deliveries, ({ topic }) => topic).values()) {
    const last = onTopic.at(-1) as Delivery;
    const late = obsolete.has(last) ? onTopic.filter((each) => !obsolete.has(each) && each.phase === 'queued') : [];
    if (last.qos === 1 && late.some(({ qos }) => qos === 1)) obsolete.delete(last);
    else if (last.message.marks?.retained)
      for (const each of late) if (each.message.marks?.retained) obsolete.add(each);
  }
  return obsolete;
}

/** A shared subscription's message is kept, since no other member gets it. */
function isUnsubscribed({ removed, subscriptions }: Session, { topic, share }: Delivery): boolean {
  return Boolean(removed?.size) && share === undefined && subscriptions.matching(topic).length === 0;
}

/** Limit on the journals that a subscription's `from` lists. A broker's journal gets a new name after a power cut. */
const SOURCES_MAX = 32;

/** The higher sequence for each source. */
export function latest(one: Sequences | undefined, other: Sequences | undefined): Sequences | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  const older = Object.entries(one).filter(([source]) => !(source in other));
  const newer = Object.entries(other).map(([source, until]) => [source, Math.max(until, one[source] ?? 0)]);
  return Object.fromEntries([...older, ...newer].slice(-SOURCES_MAX));
}

/** Shares KNOWN_MAX among the sessions, which may wait for another broker for months. Returns how many ids they forgot. */
export function trimKnown(sessions: readonly Session[]): number {
  const moves = sessions.flatMap(({ move }) => move ?? []).sort((a, b) => a.known.size - b.known.size);
  let [room, forgotten] = [KNOWN_MAX, 0];
  for (const [at, move] of moves.entries()) {
    const excess = move.known.size - Math.floor(room / (moves.length - at));
    if (excess > 0) move.known = new Set([...move.known].slice(excess));
    forgotten += Math.max(0, excess);
    room -= move.known.size;
  }
  return forgotten;
}

function noteKnown(move: SessionMove, identity: string): void {
  if (move.known.size >= KNOWN_MAX) move.known = new Set([...move.known].slice(KNOWN_MAX / 4));
  move.known.add(identity);
}

function knownOf({ queue }: Session): Set<string> {
  return new Set([...queue.deliveries()].map(identityOf));
}
