import { hash } from 'node:crypto';
import { z } from 'zod';
import { recordDamage } from '../../core/base/files/index.ts';
import { isStreamFilter, MISSED_TOPIC, type Missed } from '../../core/protocol/index.ts';
import type { Finding } from '../../core/protocol/status/finding.ts';
import type { MessageRouter } from '../mqtt/server/index.ts';
import { accountOf, clientIdOf, type Session, volatileMessage } from '../persistence/state/index.ts';
import type { LostSessions, LostSessionsOptions } from './lost-sessions.ts';
import { Notes } from './notes.ts';

/** `told` is how many of `dropped` the client has been sent. `isLost`: the session was lost with a node, and the client does not know. */
const noteSchema = z.object({ dropped: z.number(), told: z.number(), isLost: z.boolean().optional() });
type Note = z.infer<typeof noteSchema>;

const ADVICE = 'The store has them, and a named consumer would get them.';
const isStreamed = (session: Session): boolean => session.subscriptions.keys().some(isStreamFilter);
const nameOf = (key: string): string => `${JSON.stringify(clientIdOf(key))} of ${accountOf(key)}`;

/** Reports the readings that persistent subscribers of the readings stream do not get: to `status`, and to the subscriber on any broker. */
export class MissedReadings {
  readonly #options: Omit<LostSessionsOptions, 'graceMs'> & { messageRouter: MessageRouter };
  readonly #lists: LostSessions['lists'];
  /** By a hash of the session's key. */
  readonly #notes: Notes<Note>;
  /** How many of a queue's drops are in its note. */
  readonly #counted = new WeakMap<Session, number>();
  /** The connections that know that a part of their queue is on an unreachable broker. */
  readonly #warned = new WeakSet<object>();
  /** The notes whose write is in flight. */
  readonly #pending = new Map<string, Note>();

  constructor(options: Omit<LostSessionsOptions, 'graceMs'> & { messageRouter: MessageRouter }, lost: LostSessions) {
    this.#options = options;
    this.#lists = lost.lists;
    this.#notes = new Notes(options.store, options.config.site, 'missed-readings', noteSchema);
    lost.onLost = (key) => this.#save(key, { ...this.#noteOf(key), isLost: true });
    options.messageRouter.onListening = (session) => this.#check(session);
  }

  /** Replaying the journal has repeated drops that were counted before. */
  start(): void {
    for (const session of this.#options.store.state.sessions.values())
      if (session.queue.dropped > 0 && this.#noteOf(session.clientId).dropped > 0)
        this.#counted.set(session, session.queue.dropped);
  }

  /** Call periodically. Returns the problems that end by themselves; losses are recorded until an operator accepts them. */
  check(): Finding[] {
    return [...this.#options.store.state.sessions.values()].flatMap((session) => this.#check(session) ?? []);
  }

  /** Call before a session is discarded with its queue. */
  discarding(session: Session): void {
    if (isStreamed(session)) this.#count(session, session.queue.size);
  }

  #check(session: Session): Finding | undefined {
    const { messageRouter, store } = this.#options;
    const key = session.clientId;
    if (store.state.sessions.get(key) !== session || !isStreamed(session)) return undefined;
    this.#count(session);
    const [note, holder] = [this.#noteOf(key), this.#holderOf(session)];
    const sender = session.subscriptions.has(MISSED_TOPIC) ? messageRouter.senderOf(session) : undefined;
    const tell = (missed: Missed): void =>
      sender?.notify?.(volatileMessage(MISSED_TOPIC, Buffer.from(JSON.stringify(missed))));
    if (sender && (note.dropped > note.told || note.isLost)) {
      const count = note.dropped - note.told;
      if (count > 0)
        tell({ code: 'SESSION_QUEUE_FULL', message: `The session dropped ${count} readings. ${ADVICE}`, count });
      if (note.isLost)
        tell({ code: 'SESSIONS_LOST', message: `The session's readings were lost with a node. ${ADVICE}` });
      this.#save(key, { dropped: note.dropped, told: note.dropped });
    }
    if (holder === undefined) return undefined;
    const reason = `The session ${nameOf(key)} lacks the readings that are queued at ${holder}, until that node returns. ${ADVICE}`;
    if (sender && !this.#warned.has(sender)) tell({ code: 'SESSION_INCOMPLETE', message: reason });
    if (sender) this.#warned.add(sender);
    return { code: 'SESSION_INCOMPLETE', reason, subject: { session: nameOf(key) } };
  }

  #count(session: Session, discarded = 0): void {
    const { clientId: key, queue } = session;
    const added = queue.dropped - (this.#counted.get(session) ?? 0) + discarded;
    if (added === 0) return;
    this.#counted.set(session, queue.dropped);
    const note = this.#noteOf(key);
    const dropped = note.dropped + added;
    this.#save(key, { ...note, dropped });
    const lost = `The session ${nameOf(key)} dropped ${dropped} readings before its subscriber got them. ${ADVICE}`;
    void recordDamage(this.#options.config.dataDir, { code: 'SESSION_QUEUE_FULL', file: '', lost, id: nameOf(key) });
  }

  /** An unreachable broker that has a copy of the session, which nobody has adopted. */
  #holderOf({ clientId, move }: Session): string | undefined {
    if (move === undefined) return undefined;
    const reachable = this.#options.cluster.reachable();
    return this.#lists
      .list('#')
      .flatMap(([name, { count, keys }]) => (keys.includes(clientId) || count > keys.length ? name.split('/', 1) : []))
      .find((broker) => move.from.has(broker) && !reachable.includes(broker));
  }

  #noteOf(key: string): Note {
    return this.#pending.get(key) ?? this.#notes.get(hash('sha256', key)) ?? { dropped: 0, told: 0 };
  }

  /** A note that the journal refuses stays in memory. */
  #save(key: string, note: Note): void {
    this.#pending.set(key, note);
    this.#notes.set(hash('sha256', key), note).then(
      () => this.#pending.get(key) === note && this.#pending.delete(key),
      () => {},
    );
  }
}
