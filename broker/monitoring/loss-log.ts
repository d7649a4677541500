import type { Logger } from 'pino';
import type { Clock } from '../../core/base/time/index.ts';
import type { DurableLog } from '../../core/base/wal/index.ts';
import type { Session } from '../persistence/state/index.ts';

const DROP_LOG_INTERVAL_MS = 5_000;
const GAPS_LOGGED_MAX = 20;

export class LossLog {
  readonly #journal: Pick<DurableLog, 'gaps'>;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #loggedMs = new WeakMap<Session, number>();
  #damageLogged = '';

  constructor({ journal, clock, log }: { journal: Pick<DurableLog, 'gaps'>; clock: Clock; log: Logger }) {
    this.#journal = journal;
    this.#clock = clock;
    this.#log = log;
  }

  /** Logs only when the set of corrupt ranges changes. */
  damage(): void {
    const damaged = this.#journal.gaps.filter(({ cause }) => cause === 'damaged');
    const found = JSON.stringify(damaged);
    if (damaged.length === 0 || found === this.#damageLogged) return;
    this.#damageLogged = found;
    const gaps = damaged.slice(-GAPS_LOGGED_MAX);
    const fields = { code: 'JOURNAL_DAMAGED', count: damaged.length, gaps };
    this.#log.error(fields, 'journal corrupt; the records at these positions are lost');
  }

  /** Logs a session's queue overflow, rate-limited per session. */
  dropped(session: Session, dropped: number): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - (this.#loggedMs.get(session) ?? Number.NEGATIVE_INFINITY) < DROP_LOG_INTERVAL_MS) return;
    this.#loggedMs.set(session, nowMs);
    const { clientId, username } = session;
    const fields = { code: 'SESSION_QUEUE_FULL', clientId, username, dropped };
    this.#log.warn(fields, 'session queue full; dropped messages');
  }
}
