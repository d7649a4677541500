import { z } from 'zod';
import { chunksOf } from '../../core/structures/index.ts';
import { HLC_COUNTS, OnDemandTimer, waitAtMost } from '../../core/time/index.ts';
import type { DueWill } from '../mqtt/server/index.ts';
import { isUserKey, type SeenClaim } from '../session-migration/index.ts';
import { userSessionKeys } from './notes.ts';
import type { RejoinParts } from './parts.ts';
import { Requests } from './requests.ts';

interface HeldWill extends DueWill {
  /** Monotonic time when it became due. */
  dueMs: number;
  /** For a retained will: just above every message on its topic that this broker had then. */
  stampMs: number;
}

const RETRY_MS = 500;
const CATCH_UP_MS_MAX = 5_000;
/** After a start or a freeze, the links take this long to come up. */
const RELINK_MS = 3_000;
/** Session keys per request, which must fit in a datagram. */
const KEYS_PER_REQUEST = 32;
const REQUESTS_AT_ONCE = 32;

/**
 * Keeps this broker from acting for a client that has connected to another one since. A broker cannot tell whether it has missed a claim,
 * as after a freeze. So it asks its peers for the client's latest claim before it publishes a will. When a peer becomes reachable, it also
 * asks about its stored sessions, and discards those whose clients have made a clean start.
 */
export class Rejoin {
  readonly #parts: RejoinParts;
  readonly #timer: OnDemandTimer;
  readonly #ask: (to: string, keys: string[]) => Promise<(SeenClaim | null)[]>;
  /** At most one for each stored will. */
  readonly #held = new Map<string, HeldWill>();
  /** Monotonic time when the reachable brokers last changed. */
  #changedMs: number;
  /** The same by the hybrid clock. */
  #changedStampMs = 0;
  /** The clients' traffic when this broker had been alone for RELINK_MS. */
  #bytesAlone: number | undefined;
  #isRunning = false;
  #isDueAgain = false;
  #rejoining: PromiseWithResolvers<void> | undefined = Promise.withResolvers();
  /** Called once this broker has its peers' messages, before it publishes a will or resumes a session. */
  afterCatchUp: () => Promise<void> = async () => {};

  constructor(parts: RejoinParts) {
    const { clock, federation, roaming, stopped } = parts;
    this.#parts = parts;
    this.#changedMs = clock.monotonicMs();
    this.#ask = new Requests(parts, 'claims').define('latest', z.array(z.string()), async (keys) =>
      keys.map((key) => roaming.latestClaim(key) ?? null),
    );
    this.#timer = new OnDemandTimer(clock, RETRY_MS, () => this.run());
    this.#timer.arm();
    parts.offline.heldWills = this;
    stopped.addEventListener('abort', () => this.#timer.cancel());
    federation.onReachableChanged((joined) => {
      if (joined.length > 0) this.#rejoining ??= Promise.withResolvers();
      this.#changedMs = clock.monotonicMs();
      this.#changedStampMs = parts.store.hlc.now();
      this.#bytesAlone = undefined;
      queueMicrotask(() => this.run());
    });
  }

  get isRejoining(): boolean {
    return this.#rejoining !== undefined;
  }

  async rejoined(): Promise<void> {
    if (this.#rejoining !== undefined) await waitAtMost(this.#parts.clock, RELINK_MS, this.#rejoining.promise);
  }

  /**
   * Takes over a will that is due; false if the caller must publish it now. `afterMs` is the latest retained message that the will must
   * replace, by default the one on its topic.
   */
  hold(will: DueWill, afterMs?: number): boolean {
    const { store, roaming, clock, config, stopped } = this.#parts;
    const { clientId, topic, claimMs = 0 } = will;
    if (!isUserKey(clientId) || !roaming.hasPeers) return false;
    // After a takeover on this broker, the will must precede the new connection's messages. It is dropped if the links have just changed
    // during its connection, as after a freeze, since the client may have been elsewhere in between.
    const isTakenOver = (roaming.claimMsOf(clientId) ?? 0) > claimMs;
    const isDoubtful = claimMs < this.#changedStampMs && clock.monotonicMs() - this.#changedMs < RELINK_MS;
    if (isTakenOver && !isDoubtful) return false;
    // A broker that stops still has its links only if it replicates. Otherwise the will stays stored until the next start.
    if (stopped.aborted && config.ack === 'replicated') return false;
    const stampMs = Math.max(afterMs ?? store.state.retained.stampOf(topic), claimMs) + 1 / HLC_COUNTS;
    this.#held.set(clientId, { ...will, dueMs: clock.monotonicMs(), stampMs });
    if (isTakenOver) this.discard(clientId);
    else queueMicrotask(() => this.run());
    return true;
  }

  /** Drops a will that has not been published yet. */
  discard(clientId: string): void {
    const will = this.#held.get(clientId);
    if (will === undefined) return;
    this.#held.delete(clientId);
    const { store } = this.#parts;
    const stored = store.state.wills.get(clientId);
    // Connection numbers start over with the process, so a newer will may have the same one.
    if (stored === undefined || stored.claimMs === will.claimMs || stored.connection !== will.connection)
      store.commit({ kind: 'willGone', clientId, connection: will.connection }).catch(() => {});
  }

  run(): void {
    this.#isDueAgain = this.#isRunning;
    if (this.#isRunning || this.#parts.stopped.aborted) return;
    this.#isRunning = true;
    void this.#run()
      .catch(() => this.#timer.arm())
      .then(() => {
        this.#isRunning = false;
        if (this.#isDueAgain) this.run();
      });
  }

  async #run(): Promise<void> {
    const { federation, store, clock, traffic, roaming, config, stopped } = this.#parts;
    const [held, changedMs, linked] = [[...this.#held.values()], this.#changedMs, federation.reachable()];
    const stored = this.#rejoining === undefined || linked.length === 0 ? [] : userSessionKeys(store.state);
    const hasCaughtUp = linked.length === 0 || (await federation.caughtUp(federation.brokerId, CATCH_UP_MS_MAX));
    const keys = [...held.map(({ clientId }) => clientId), ...stored];
    const { claims, isComplete } = await this.#latestClaims(keys, linked);
    if (stopped.aborted || changedMs !== this.#changedMs) return this.#timer.arm();
    await this.afterCatchUp();
    for (const key of stored) roaming.endIfReplaced(key, claims.get(key)?.cleanMs);
    for (const will of held) {
      const isReplaced = (claims.get(will.clientId)?.stampMs ?? 0) > (will.claimMs ?? 0);
      if (isReplaced && !config.sessions.moveFiresWill && this.#held.get(will.clientId) === will)
        this.discard(will.clientId);
    }
    const isSplit = federation.unreachable().length > 0;
    const isRelinking = isSplit && clock.monotonicMs() - changedMs < RELINK_MS;
    const isAlone = isSplit && linked.length === 0;
    if (isAlone && isRelinking) return this.#timer.arm();
    if (isAlone) this.#bytesAlone ??= traffic.totals().bytesReceived;
    this.#rejoining?.resolve();
    this.#rejoining = undefined;
    // With no peer reachable and no data from clients, this broker has probably lost its network. Keep holding the wills then, since their
    // clients may be connected to another broker.
    const isCutOff = store.refusal !== undefined || (isAlone && traffic.totals().bytesReceived === this.#bytesAlone);
    if ((isRelinking || isCutOff) && this.#held.size > 0) return this.#timer.arm();
    for (const will of held) {
      if (this.#held.get(will.clientId) !== will) continue;
      // Unless this broker was in touch with all others, a retained message that it has not seen may be newer, and must win.
      const wasInTouch = hasCaughtUp && isComplete && !isSplit && will.dueMs - changedMs > RELINK_MS;
      this.#release(will, wasInTouch ? undefined : will.stampMs);
    }
  }

  #release(will: HeldWill, stampMs: number | undefined): void {
    this.#held.delete(will.clientId);
    will.publish(stampMs)?.catch(() => {
      if (!this.#held.has(will.clientId) && !this.#parts.roaming.isClaimed(will.clientId))
        this.#held.set(will.clientId, will);
      this.#timer.arm();
    });
  }

  /** For each key, the latest claim at another broker and the latest clean start that this broker or the `peers` know of. */
  async #latestClaims(keys: readonly string[], peers: readonly string[]) {
    const { federation, store } = this.#parts;
    const claims = new Map<string, { stampMs: number; cleanMs: number }>();
    const askAbout = async (some: string[], peer: string): Promise<void> => {
      for (const [at, claim] of (await this.#ask(peer, some)).entries()) {
        if (claim === null || !store.hlc.receive(claim.stampMs, peer)) continue;
        const known = claims.get(some[at] as string);
        claims.set(some[at] as string, {
          stampMs: Math.max(known?.stampMs ?? 0, claim.broker === federation.brokerId ? 0 : claim.stampMs),
          cleanMs: Math.max(known?.cleanMs ?? 0, claim.cleanMs ?? 0),
        });
      }
    };
    const outcomes = await Promise.allSettled(
      [federation.brokerId, ...peers].map(async (peer) => {
        for (const round of chunksOf(chunksOf(keys, KEYS_PER_REQUEST), REQUESTS_AT_ONCE))
          await Promise.all(round.map((some) => askAbout(some, peer)));
      }),
    );
    return { claims, isComplete: outcomes.every(({ status }) => status === 'fulfilled') };
  }
}
