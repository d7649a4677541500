import type { Logger } from 'pino';
import { type Clock, DAY_MS, type Timer } from '../../../core/base/time/index.ts';
import type { BrokerConfig } from '../../config/config.ts';
import type { BrokerStore } from '../../persistence/journal/index.ts';
import type { BrokerRecord, Session, SessionExpiry, Will } from '../../persistence/state/index.ts';
import type { Ingress } from './ingress.ts';

export interface OfflineSessionsOptions {
  config: BrokerConfig;
  store: BrokerStore;
  ingress: Ingress;
  clock: Clock;
  isClockSynced: () => boolean;
  log: Logger;
}

interface DelayedWill {
  connection: number | undefined;
  timer: Timer;
  publish: () => void;
}

/** A will whose connection has ended, and whose delay is over. */
export interface DueWill extends Pick<Will, 'clientId' | 'connection' | 'topic' | 'claimMs'> {
  /** `stampMs` orders a retained will; the default is now. A returned promise rejects if the will should be tried again. */
  publish(stampMs?: number): Promise<void> | undefined;
}

/** Longer delays are split into timers of this length: a timer overflows after 24 days, and an expiry interval can be 136 years. */
const TIMER_MS_MAX = DAY_MS;
/** An expired session is kept for this long after another broker last fetched a part of it during migration. */
const MIGRATION_GRACE_MS = 60_000;

/** Session expiry and will delay timers for offline persistent sessions. */
export class OfflineSessions {
  readonly #options: OfflineSessionsOptions;
  readonly #expiries = new Map<string, Timer>();
  readonly #wills = new Map<string, DelayedWill>();
  /** When another broker last fetched a part of the session. */
  readonly #fetchedMs = new WeakMap<Session, number>();
  /** The expiry that was set last, which the journal may not have reached yet. */
  readonly #latestExpiry = new WeakMap<Session, SessionExpiry>();
  #isStopped = false;
  /** Holds due wills until it is known that their clients have not connected to another broker. */
  heldWills: { hold(will: DueWill, afterMs?: number): boolean; reconnected(clientId: string): void } | undefined;
  /** Called before a session is discarded at a limit of the broker, rather than at its client's wish. */
  onDiscarding: (session: Session) => void = () => {};
  /** Whether a session's messages are being fetched from another broker. */
  isArriving: (session: Session) => boolean = ({ move }) => move !== undefined;

  constructor(options: OfflineSessionsOptions) {
    this.#options = options;
  }

  /** Restarts the timers of stored sessions. Downtime counts if the clock was and is synchronized. */
  start(): void {
    for (const clientId of this.#options.store.state.sessions.keys()) this.restore(clientId);
  }

  /**
   * Starts tracking a stored session as offline. `offlineMs` is how long its client has been offline; it is used only if the session has no
   * disconnect time or the clock is not synchronized.
   */
  restore(clientId: string, offlineMs = 0): void {
    const { store, clock, isClockSynced } = this.#options;
    const session = store.state.sessions.get(clientId);
    if (session === undefined) return;
    const sinceMs = isClockSynced() ? session.expiry?.sinceMs : undefined;
    session.offlineSinceMs =
      clock.monotonicMs() - (sinceMs === undefined ? offlineMs : Math.max(0, clock.wallMs() - sinceMs));
    this.#cancelExpiry(clientId);
    this.#scheduleExpiry(session, 0);
  }

  /** Delayed wills stay in the journal for the next start. */
  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#expiries.values()) timer.cancel();
    for (const { timer } of this.#wills.values()) timer.cancel();
  }

  grantExpiry(requestedS: number): number {
    return Math.min(requestedS, Math.floor(this.#options.config.limits.sessionExpiryMs / 1_000));
  }

  /** Changes the expiry in memory only. It is journalled when the connection ends. */
  setExpiry(session: Session, expiry: SessionExpiry): void {
    session.expiry = expiry;
    this.#latestExpiry.set(session, expiry);
  }

  /** Changes the expiry at once, and journals it with the next write. */
  deferExpiry(session: Session, expiry: SessionExpiry, onFailed: (error: unknown) => void): void {
    this.setExpiry(session, expiry);
    // The client may change its interval before the record is applied, which must not undo that change.
    this.#options.store.defer({ kind: 'expiry', clientId: session.clientId, expiry }, onFailed, () => {
      session.expiry = this.#latestExpiry.get(session);
    });
  }

  /** Call when the session's last connection ends. */
  disconnected(session: Session): void {
    if (session.offlineSinceMs !== undefined) return;
    const { ingress, clock, isClockSynced } = this.#options;
    const { expiry } = session;
    session.offlineSinceMs = clock.monotonicMs();
    if (expiry === undefined) return;
    const sinceMs = isClockSynced() ? Math.floor(clock.wallMs()) : undefined;
    this.deferExpiry(session, { intervalS: expiry.intervalS, sinceMs }, (error) => ingress.noteRefusal(error));
    this.#scheduleExpiry(session, 0);
  }

  resumed(session: Session): void {
    session.offlineSinceMs = undefined;
    this.#cancelExpiry(session.clientId);
    this.discardWill(session.clientId);
  }

  resumedElsewhere(clientId: string): void {
    const session = this.#options.store.state.sessions.get(clientId);
    this.discardWill(clientId);
    if (session !== undefined) this.#fetchedMs.set(session, this.#options.clock.monotonicMs());
    if (session?.offlineSinceMs !== undefined) this.#scheduleExpiry(session, MIGRATION_GRACE_MS);
  }

  /** Whether the session is following its client to another broker. */
  isLeaving(session: Session): boolean {
    const fetchedMs = this.#fetchedMs.get(session) ?? Number.NEGATIVE_INFINITY;
    return this.#options.clock.monotonicMs() - fetchedMs <= MIGRATION_GRACE_MS;
  }

  /** The account's session that has been offline for longest, except for those that are migrating. */
  oldestAbandoned(username: string): Session | undefined {
    const { store } = this.#options;
    let [oldest, oldestMs]: [Session | undefined, number] = [undefined, Number.POSITIVE_INFINITY];
    for (const session of store.state.sessions.values()) {
      const { offlineSinceMs = oldestMs, clientId, isGateway } = session;
      if (session.username !== username || offlineSinceMs >= oldestMs || isGateway || store.isEnding(clientId))
        continue;
      if (!this.isArriving(session) && !this.isLeaving(session)) [oldest, oldestMs] = [session, offlineSinceMs];
    }
    return oldest;
  }

  /** Publishes a delayed will [MQTT-3.1.2-8], and durably discards the session. */
  async end(clientId: string): Promise<void> {
    const { store } = this.#options;
    this.#cancelExpiry(clientId);
    this.#takeWill(clientId)?.publish();
    if (store.state.sessions.has(clientId)) await store.commit({ kind: 'end', clientId });
  }

  /** Calls `publish` after the delay or when the session ends. If the will is already due, returns false instead. */
  delayWill(
    { clientId, connection, delayS = 0 }: Pick<Will, 'clientId' | 'connection' | 'delayS'>,
    publish: () => void,
  ): boolean {
    const { store } = this.#options;
    const session = store.state.sessions.get(clientId);
    if (session === undefined || store.isEnding(clientId)) return false;
    const leftMs = delayS * 1_000 - this.offlineMs(session);
    if (leftMs <= 0) return false;
    this.#takeWill(clientId);
    const timer = this.#setTimer(leftMs, () => this.#takeWill(clientId)?.publish());
    this.#wills.set(clientId, { connection, timer, publish });
    return true;
  }

  discardWill(clientId: string): void {
    const will = this.#takeWill(clientId);
    if (will !== undefined) this.#commit({ kind: 'willGone', clientId, connection: will.connection });
  }

  /** Ends the sessions that have reached `limits.sessionExpiryMs`, and retries expiries that the journal refused. */
  async sweep(): Promise<void> {
    for (const session of this.#options.store.state.sessions.values()) {
      if (session.offlineSinceMs === undefined || this.#expiries.has(session.clientId)) continue;
      if (this.#leftMs(session) <= 0) await this.#expire(session);
    }
  }

  offlineMs({ offlineSinceMs }: Session): number {
    return offlineSinceMs === undefined ? 0 : this.#options.clock.monotonicMs() - offlineSinceMs;
  }

  #leftMs(session: Session): number {
    const { expiry } = session;
    const expiryMs = expiry ? this.grantExpiry(expiry.intervalS) * 1_000 : this.#options.config.limits.sessionExpiryMs;
    return expiryMs - this.offlineMs(session);
  }

  #scheduleExpiry(session: Session, delayMsMin: number): void {
    if (session.expiry === undefined) return;
    const { store, ingress } = this.#options;
    const { clientId } = session;
    const expire = (): void => {
      this.#expiries.delete(clientId);
      // Do nothing if the session is no longer here: it may have migrated to another broker.
      if (store.state.sessions.get(clientId) !== session) return;
      this.#expire(session).catch((error: unknown) => ingress.noteRefusal(error));
    };
    this.#cancelExpiry(clientId);
    const delayMs = Math.max(delayMsMin, this.#leftMs(session));
    if (delayMs === 0) expire();
    else this.#expiries.set(clientId, this.#setTimer(delayMs, expire));
  }

  #expire(session: Session): Promise<void> {
    const { clientId, expiry } = session;
    if (expiry === undefined || expiry.intervalS >= this.grantExpiry(Number.POSITIVE_INFINITY))
      this.onDiscarding(session);
    this.#options.log.info({ clientId }, 'persistent session expired');
    return this.end(clientId);
  }

  #cancelExpiry(clientId: string): void {
    this.#expiries.get(clientId)?.cancel();
    this.#expiries.delete(clientId);
  }

  #takeWill(clientId: string): DelayedWill | undefined {
    const will = this.#wills.get(clientId);
    will?.timer.cancel();
    this.#wills.delete(clientId);
    return will;
  }

  #setTimer(delayMs: number, fire: () => void): Timer {
    let timer: Timer | undefined;
    const arm = (leftMs: number): void => {
      const next = leftMs > TIMER_MS_MAX ? () => arm(leftMs - TIMER_MS_MAX) : fire;
      timer = this.#options.clock.setTimer(Math.min(leftMs, TIMER_MS_MAX), next);
    };
    if (!this.#isStopped) arm(delayMs);
    return { cancel: () => timer?.cancel() };
  }

  #commit(record: BrokerRecord): void {
    this.#options.store.commit(record).catch((error: unknown) => this.#options.ingress.noteRefusal(error));
  }
}
