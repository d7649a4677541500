import { ReplayWindow } from '../../../../core/net/datagram/index.ts';

/** Lives of one sender whose counters are remembered, the latest ones. */
const SESSIONS_MAX = 8;
const SENDERS_MAX = 256;

/** Which packets have come before: a window over the counters of each life of each sender. */
export class Replays {
  readonly #bySender = new Map<string, Map<string, ReplayWindow>>();

  /** Takes the counter of an authentic packet; false when it came before, or is so old that nobody knows. */
  take(from: string, session: string, counter: number): boolean {
    const sessions = this.#bySender.get(from) ?? new Map<string, ReplayWindow>();
    this.#bySender.delete(from);
    this.#bySender.set(from, sessions);
    if (this.#bySender.size > SENDERS_MAX) drop(this.#bySender);
    const window = sessions.get(session) ?? new ReplayWindow();
    // Those that were heard last stand last.
    sessions.delete(session);
    sessions.set(session, window);
    if (sessions.size > SESSIONS_MAX) drop(sessions);
    return window.take(counter);
  }
}

/** The one that was silent longest. */
function drop<Key>(heard: Map<Key, unknown>): void {
  const [oldest] = heard.keys();
  if (oldest !== undefined) heard.delete(oldest);
}
