import type { MessageProperties, TimeKind } from '../../properties/index.ts';
import { ADOPTED } from './adoption.ts';
import { type FeedImage, zeroPerShard } from './feed-state.ts';
import type { AcceptedPosition } from './intake.ts';
import type { Delivery, DeliveryId, Message, MessageMarks, Qos } from './message.ts';
import { createDelivery } from './message.ts';
import type { Sequences, SessionExpiry, StoredSubscription, WillPacket } from './records.ts';
import type { Retained } from './retained-store.ts';
import type { Session } from './session.ts';
import type { BrokerState } from './state.ts';

/**
 * A fuzzy checkpoint (ARIES, Mohan et al. 1992): the state as frames, written while it keeps changing. Each session records the
 * position at which it is consistent, and replay skips its earlier records. All other state is idempotent under replay.
 *
 * A message shared by several sessions is written once, before the first of them.
 */
export type SnapshotFrame =
  /** Version 2 adds the feed, exactly as of `fromPosition`. Without `retainedBytesMax`, there was no such limit. */
  | {
      kind: 'head';
      version: 1 | 2;
      brokerId: string;
      fromPosition: number;
      feed?: FeedImage;
      retainedBytesMax?: number;
    }
  | ({ kind: 'retained' } & Retained)
  | ({ kind: 'accepted'; peer: string } & AcceptedPosition)
  | {
      kind: 'will';
      clientId: string;
      brokerId: string;
      connection?: number | undefined;
      will: WillPacket;
      appliedPosition: number;
      payload: Buffer;
    }
  | {
      kind: 'message';
      index: number;
      position: number;
      topic: string;
      qos: Qos;
      retain: boolean;
      isText: boolean;
      source?: string | undefined;
      sequence?: number | undefined;
      marks?: MessageMarks | undefined;
      properties?: MessageProperties | undefined;
      publisher?: string | undefined;
      receivedMs?: number | undefined;
      timeKind?: TimeKind | undefined;
      payload: Buffer;
    }
  | {
      kind: 'session';
      clientId: string;
      username?: string | undefined;
      isGateway?: boolean | undefined;
      expiry?: SessionExpiry | undefined;
      appliedPosition: number;
      subscriptions: StoredSubscription[];
      adopted?: Sequences | undefined;
      removed?: [string, number][] | undefined;
      move?: { from: string[]; known: string[]; reserved: number[] } | undefined;
    }
  /** Belongs to the preceding session frame. */
  | { kind: 'incoming'; messageId: number; index: number }
  | {
      kind: 'delivery';
      index: number;
      id: DeliveryId;
      topic: string;
      qos: Qos;
      messageId?: number | undefined;
      phase: Delivery['phase'];
      share?: string | undefined;
      identity?: string | undefined;
      isAdopted?: boolean | undefined;
    }
  | { kind: 'tail'; frames: number };

export function* snapshotFrames(state: BrokerState): Generator<SnapshotFrame> {
  let frames = 0;
  for (const frame of framesOf(state)) {
    frames += 1;
    yield frame;
  }
  yield { kind: 'tail', frames };
}

function* framesOf(state: BrokerState): Generator<SnapshotFrame> {
  // Copy the retained messages synchronously, because whether a replayed one fits the limits depends on all the others.
  const entries = [...state.retained.entries()];
  const { bytesMax } = state.retained;
  yield {
    kind: 'head',
    version: 2,
    brokerId: state.brokerId,
    fromPosition: state.position + 1,
    feed: state.feed.image(),
    ...(Number.isFinite(bytesMax) && { retainedBytesMax: bytesMax }),
  };
  for (const retained of entries) yield { kind: 'retained', ...retained };
  for (const [peer, accepted] of state.accepted) yield { kind: 'accepted', peer, ...accepted };
  for (const { clientId, brokerId, connection, appliedPosition: _, payload, ...will } of state.wills.values()) {
    yield { kind: 'will', clientId, brokerId, connection, will, appliedPosition: state.position, payload };
  }
  const written = new Map<Message, number>();
  for (const session of state.sessions.values()) yield* sessionFrames(session, state.position, written);
}

function* sessionFrames(
  session: Session,
  appliedPosition: number,
  written: Map<Message, number>,
): Generator<SnapshotFrame> {
  // Copied synchronously, so that they reflect one position; their messages can be written later.
  const incoming = [...session.incoming];
  const deliveries = [...session.queue.deliveries()];
  const { move } = session;
  yield {
    kind: 'session',
    clientId: session.clientId,
    username: session.username,
    isGateway: session.isGateway,
    expiry: session.expiry,
    appliedPosition,
    subscriptions: [...session.subscriptions.values()],
    adopted: session.adopted,
    removed: session.removed && [...session.removed],
    move: move && { from: [...move.from], known: [...move.known], reserved: [...move.reserved] },
  };
  for (const [messageId, message] of incoming) {
    yield* messageFrames(message, written);
    yield { kind: 'incoming', messageId, index: written.get(message) as number };
  }
  for (const { message, ...delivery } of deliveries) {
    yield* messageFrames(message, written);
    const { id, topic, qos, messageId, phase, share, identity } = delivery;
    const index = written.get(message) as number;
    const isAdopted = delivery.order === ADOPTED || undefined;
    yield { kind: 'delivery', index, id, topic, qos, messageId, phase, share, identity, isAdopted };
  }
}

function* messageFrames(message: Message, written: Map<Message, number>): Generator<SnapshotFrame> {
  if (written.has(message)) return;
  const index = written.size;
  written.set(message, index);
  const { index: _, isView, payload, ...rest } = message;
  const isText = typeof payload === 'string';
  yield { kind: 'message', index, ...rest, isText, payload: Buffer.from(payload as string) };
}

export class SnapshotLoader {
  readonly #state: BrokerState;
  readonly #messages: Message[] = [];
  #session: Session | undefined;
  #frames = 0;
  #isComplete = false;

  constructor(state: BrokerState) {
    this.#state = state;
  }

  /** Whether the tail frame was read and its frame count matches. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  add(frame: SnapshotFrame): void {
    if (frame.kind === 'tail') {
      this.#finishSession();
      this.#isComplete = frame.frames === this.#frames;
      return;
    }
    this.#frames += 1;
    switch (frame.kind) {
      case 'head':
        this.#state.position = frame.fromPosition - 1;
        this.#state.retained.bytesMax = frame.retainedBytesMax ?? Number.POSITIVE_INFINITY;
        if (frame.feed === undefined)
          this.#state.feed.marks = [{ position: frame.fromPosition, offsets: zeroPerShard() }];
        else this.#state.feed.restore(frame.feed);
        return;
      case 'retained': {
        const { kind, ...retained } = frame;
        this.#state.retained.restore(retained);
        return;
      }
      case 'accepted':
        this.#state.accepted.set(frame.peer, { incarnation: frame.incarnation, position: frame.position });
        return;
      case 'will': {
        const { clientId, brokerId, connection, appliedPosition, payload } = frame;
        this.#state.wills.set(clientId, { ...frame.will, clientId, brokerId, connection, appliedPosition, payload });
        return;
      }
      case 'message': {
        const { kind, index, isText, payload, ...message } = frame;
        this.#messages[index] = { ...message, payload: isText ? payload.toString('utf8') : payload };
        return;
      }
      case 'session': {
        this.#finishSession();
        const session = this.#state.createSession(frame.clientId);
        session.username = frame.username;
        session.isGateway = frame.isGateway;
        session.expiry = frame.expiry;
        session.appliedPosition = frame.appliedPosition;
        session.adopted = frame.adopted;
        session.removed = frame.removed && new Map(frame.removed);
        const { move } = frame;
        session.move = move && {
          from: new Set(move.from),
          known: new Set(move.known),
          reserved: new Set(move.reserved),
        };
        for (const subscription of frame.subscriptions) session.subscriptions.set(subscription.topic, subscription);
        this.#session = session;
        return;
      }
      case 'incoming':
        this.#session?.incoming.set(frame.messageId, this.#message(frame.index));
        return;
      case 'delivery': {
        const { id, topic, qos, messageId, phase } = frame;
        const queue = this.#session?.queue;
        const delivery = createDelivery(id, this.#message(frame.index), topic, qos);
        delivery.share = frame.share;
        delivery.identity = frame.identity;
        if (frame.isAdopted) queue?.restoreAdopted(delivery);
        else queue?.push(delivery);
        if (phase === 'queued') return;
        queue?.markSent((delivery) => delivery.id === id, messageId);
        if (phase === 'released' && messageId !== undefined) queue?.release(messageId);
        return;
      }
      default:
        frame satisfies never;
    }
  }

  #message(index: number): Message {
    return this.#messages[index] as Message;
  }

  #finishSession(): void {
    if (this.#session !== undefined) this.#state.restoreSession(this.#session);
    this.#session = undefined;
  }
}
