import { ReplayWindow } from '../../datagram/index.ts';

/** Most recent sessions tracked per sender. */
const SESSIONS_MAX = 8;
const SENDERS_MAX = 256;

/** Replay detection: a sliding counter window for each session of each sender. */
export class Replays {
  readonly #bySender = new Map<string, Map<string, ReplayWindow>>();

  /** Records an authenticated packet's counter. Returns false for a replay or a counter older than the window. */
  take(from: string, session: string, counter: number): boolean {
    const sessions = this.#bySender.get(from) ?? new Map<string, ReplayWindow>();
    this.#bySender.delete(from);
    this.#bySender.set(from, sessions);
    if (this.#bySender.size > SENDERS_MAX) drop(this.#bySender);
    const window = sessions.get(session) ?? new ReplayWindow();
    sessions.delete(session);
    sessions.set(session, window);
    if (sessions.size > SESSIONS_MAX) drop(sessions);
    return window.take(counter);
  }
}

/** Evicts the least recently used entry. */
function drop<Key>(heard: Map<Key, unknown>): void {
  const [oldest] = heard.keys();
  if (oldest !== undefined) heard.delete(oldest);
}
