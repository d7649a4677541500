import { z } from 'zod';
import { chunksOf } from '../../core/base/structures/index.ts';
import { HLC_COUNTS, OnDemandTimer, waitAtMost } from '../../core/base/time/index.ts';
import type { DueWill } from '../mqtt/server/index.ts';
import { isUserKey, type SeenClaim } from '../session-migration/index.ts';
import type { RejoinParts } from './parts.ts';
import { Requests } from './requests.ts';

interface HeldWill extends DueWill {
  /** Monotonic time when it became due. */
  dueMs: number;
  /** For a retained will: just above every message on its topic that this broker had then. */
  stampMs: number;
  /** Its client may have been on another broker for some time: this one has restarted, or was frozen or cut off. */
  isOld: boolean;
}

const RETRY_MS = 500;
const CATCH_UP_MS_MAX = 5_000;
/** After a start or a freeze, the links take this long to come up. */
const RELINK_MS = 3_000;
const RETURN_MS = 5_000;
/** Session keys per request, which must fit in a datagram. */
const KEYS_PER_REQUEST = 32;
const REQUESTS_AT_ONCE = 32;

/**
 * Keeps this broker from acting for a client that has connected to another one since. A broker cannot tell whether it has missed a claim,
 * as after a freeze. So it asks its peers for the client's latest claim before it publishes a will. When a peer becomes reachable, it also
 * asks for the clean starts that it has missed, and discards those sessions.
 */
export class Rejoin {
  readonly #parts: RejoinParts;
  readonly #timer: OnDemandTimer;
  readonly #ask: (to: string, keys: string[]) => Promise<(SeenClaim | null)[]>;
  readonly #askCleanStarts: (to: string, none: null) => Promise<string[]>;
  /** The peers that have become reachable, and were not asked for their clean starts yet. */
  readonly #unasked = new Set<string>();
  /** The reachable peers that failed to respond, as a frozen one does. They are not asked again until the links change. */
  readonly #mute = new Set<string>();
  /** At most one for each stored will. */
  readonly #held = new Map<string, HeldWill>();
  /** Discarded wills that the journal still has, from where a stand-in or the next start would publish them. */
  readonly #undeleted: DueWill[] = [];
  /** Monotonic time when the reachable brokers last changed. */
  #changedMs: number;
  /** The clients' traffic when this broker had been alone for RELINK_MS. */
  #bytesAlone: number | undefined;
  /** Monotonic time when that traffic was first seen to have grown. */
  #heardMs: number | undefined;
  /** Monotonic time when this broker was last seen to refuse clients. */
  #refusedMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;
  #isDueAgain = false;
  #rejoining: PromiseWithResolvers<void> | undefined = Promise.withResolvers();
  /** Called once this broker has its peers' messages, before it publishes a will or resumes a session. */
  afterCatchUp: () => Promise<void> = async () => {};

  constructor(parts: RejoinParts) {
    const { clock, federation, roaming, stopped } = parts;
    this.#parts = parts;
    this.#changedMs = clock.monotonicMs();
    const requests = new Requests(parts, 'claims');
    this.#askCleanStarts = requests.define('clean-starts', z.null(), async (_, from) => roaming.cleanStarts.take(from));
    this.#ask = requests.define('latest', z.array(z.string()), async (keys) =>
      keys.map((key) => roaming.latestClaim(key) ?? null),
    );
    this.#timer = new OnDemandTimer(clock, RETRY_MS, () => this.run());
    this.#timer.arm();
    parts.offline.heldWills = this;
    roaming.isRejoining = () => this.#rejoining !== undefined;
    stopped.addEventListener('abort', () => this.#timer.cancel());
    federation.onReachableChanged((joined) => {
      if (joined.length > 0) this.#rejoining ??= Promise.withResolvers();
      this.#changedMs = clock.monotonicMs();
      for (const peer of joined) this.#unasked.add(peer);
      this.#mute.clear();
      [this.#bytesAlone, this.#heardMs] = [undefined, undefined];
      queueMicrotask(() => this.run());
    });
  }

  async rejoined(): Promise<void> {
    if (this.#rejoining !== undefined) await waitAtMost(this.#parts.clock, RELINK_MS, this.#rejoining.promise);
  }

  /**
   * Takes over a will that is due; false if the caller must publish it now. `afterMs` is the latest retained message that the will must
   * replace, by default the one on its topic.
   */
  hold(will: DueWill, afterMs?: number): boolean {
    const { store, roaming, federation, ingress, clock, config, stopped } = this.#parts;
    const { clientId, topic, claimMs = 0 } = will;
    // A broker that stops keeps its links only if it replicates. Without a link, the will stays stored until the next start.
    const isLastChance = stopped.aborted && config.ack === 'replicated' && federation.reachable().length > 0;
    if (!isUserKey(clientId) || !roaming.hasPeers || isLastChance) return false;
    const stampMs = Math.max(afterMs ?? store.state.retained.stampOf(topic), claimMs) + 1 / HLC_COUNTS;
    const isOld = afterMs !== undefined || ingress.stamps.wasFrozen(RELINK_MS);
    this.#held.set(clientId, { ...will, dueMs: clock.monotonicMs(), stampMs, isOld });
    if ((roaming.claimMsOf(clientId) ?? 0) > claimMs) this.reconnected(clientId);
    else queueMicrotask(() => this.run());
    return true;
  }

  /** The client has connected here again, so its will must not come later than its next messages. */
  reconnected(clientId: string): void {
    const will = this.#held.get(clientId);
    if (will?.isOld) this.discard(clientId);
    else if (will !== undefined) this.#release(will, undefined);
  }

  /** Drops a will that has not been published yet. */
  discard(clientId: string): void {
    const will = this.#held.get(clientId);
    if (will === undefined) return;
    this.#held.delete(clientId);
    this.#delete(will);
  }

  #delete(will: DueWill): void {
    const { store } = this.#parts;
    const { clientId, connection } = will;
    const stored = store.state.wills.get(clientId);
    // Connection numbers start over with the process, so a newer will may have the same one.
    if (stored !== undefined && stored.claimMs !== will.claimMs && stored.connection === connection) return;
    store.commit({ kind: 'willGone', clientId, connection }).catch(() => {
      if (store.state.wills.get(clientId)?.connection === connection) this.#undeleted.push(will);
      this.#timer.arm();
    });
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
    const { federation, store, clock, traffic, config, stopped } = this.#parts;
    const [held, changedMs, linked] = [[...this.#held.values()], this.#changedMs, federation.reachable()];
    for (const will of this.#undeleted.splice(0)) this.#delete(will);
    if (store.refusal !== undefined) {
      this.#refusedMs = clock.monotonicMs();
      for (const will of held) will.isOld = true;
    }
    const hasCaughtUp = linked.length === 0 || (await federation.caughtUp(federation.brokerId, CATCH_UP_MS_MAX));
    const claims = new Map<string, number>();
    const keys = held.map(({ clientId }) => clientId);
    await Promise.all(
      [federation.brokerId, ...linked.filter((peer) => !this.#mute.has(peer))].map((peer) =>
        this.#askPeer(peer, keys, claims).catch(() => this.#mute.add(peer)),
      ),
    );
    const isComplete = hasCaughtUp && this.#mute.size === 0;
    if (!hasCaughtUp || changedMs !== this.#changedMs) this.#mute.clear();
    if (stopped.aborted || changedMs !== this.#changedMs) return this.#timer.arm();
    // A full disk must not hold back the wills and the sessions.
    await this.afterCatchUp().catch(() => this.#timer.arm());
    for (const will of config.sessions.moveFiresWill ? [] : held) {
      const isReplaced = (claims.get(will.clientId) ?? 0) > (will.claimMs ?? 0);
      if (isReplaced && this.#held.get(will.clientId) === will) this.discard(will.clientId);
    }
    const isSplit = federation.unreachable().length > 0;
    const isRelinking = isSplit && clock.monotonicMs() - changedMs < RELINK_MS;
    const isAlone = isSplit && linked.length === 0;
    if (isAlone && isRelinking) return this.#timer.arm();
    if (isAlone) this.#bytesAlone ??= traffic.totals().bytesReceived;
    this.#rejoining?.resolve();
    this.#rejoining = undefined;
    // With no peer reachable and no data from clients, this broker has probably lost its network. Keep holding the wills then, since their
    // clients may be connected to another broker. When the network returns, the clients' data arrives before the links are up.
    if (isAlone && traffic.totals().bytesReceived !== this.#bytesAlone) this.#heardMs ??= clock.monotonicMs();
    const isCutOff = isAlone && (this.#heardMs === undefined || clock.monotonicMs() - this.#heardMs < RELINK_MS);
    // Clients that this broker has turned away get time to return.
    const hasRefused = store.refusal !== undefined || clock.monotonicMs() - this.#refusedMs < RETURN_MS;
    if ((isRelinking || isCutOff || hasRefused) && this.#held.size > 0) return this.#timer.arm();
    for (const will of held) {
      if (this.#held.get(will.clientId) !== will) continue;
      // Unless this broker was in touch with all others, a retained message that it has not seen may be newer, and must win.
      const wasInTouch = isComplete && !isSplit && will.dueMs - changedMs > RELINK_MS;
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

  /** Carries out the clean starts that this broker has missed, and adds to `claims` the latest ones that were made on other brokers. */
  async #askPeer(peer: string, keys: readonly string[], claims: Map<string, number>): Promise<void> {
    const { federation, store, roaming } = this.#parts;
    if (this.#unasked.delete(peer))
      for (const key of await this.#askCleanStarts(peer, null)) roaming.endIfReplaced(key, peer);
    const askAbout = async (some: string[]): Promise<void> => {
      for (const [at, claim] of (await this.#ask(peer, some)).entries()) {
        if (claim === null || claim.broker === federation.brokerId || !store.hlc.receive(claim.stampMs, peer)) continue;
        claims.set(some[at] as string, Math.max(claims.get(some[at] as string) ?? 0, claim.stampMs));
      }
    };
    for (const round of chunksOf(chunksOf(keys, KEYS_PER_REQUEST), REQUESTS_AT_ONCE))
      await Promise.all(round.map(askAbout));
  }
}
