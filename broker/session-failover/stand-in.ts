import { z } from 'zod';
import { messageOf } from '../../core/base/errors/index.ts';
import { delay, HLC_COUNTS, OnDemandTimer } from '../../core/base/time/index.ts';
import { isForked, type Lineage, lineageSchema } from '../../core/protocol/index.ts';
import {
  accountOf,
  type BatchMessage,
  BrokerState,
  encodeMoved,
  type MovedDelivery,
  MovedReader,
  pagesOf,
  type Session,
  standbyFor,
  type Will,
} from '../persistence/state/index.ts';
import type { Copy } from '../replication/index.ts';
import { isUserKey, PAGE_BYTES } from '../session-migration/index.ts';
import type { ClaimLog, Departure } from './claim-log.ts';
import { type Handover, type Handovers, handoverName } from './handovers.ts';
import { Notes, userSessionKeys } from './notes.ts';
import { type FailoverParts, livePeers } from './parts.ts';
import { nameOf, type Undelivered } from './undelivered.ts';

/** `sinceMs`: the lost broker may have missed the claims after this timestamp. */
const adoptionSchema = lineageSchema.extend({
  by: z.string(),
  sinceMs: z.number(),
  hasWills: z.boolean(),
  /** Other histories of the lost broker's journal, which diverged after a restore, and whose sessions were already adopted. */
  forks: z.array(lineageSchema).optional(),
});
type Adoption = z.infer<typeof adoptionSchema>;

const USER = 'sessions';
const RETRY_MS = 250;
const POLL_MS = 25;
const SETTLE_TIMEOUT_MS = 2_000;
/** Time for the clients to reconnect, before their wills are published. */
const WILL_GRACE_MS = 5_000;
/** A claim this much older than a copy's latest retained message may not have taken effect in it. */
const CLAIM_DELAY_MS = 2_000;

/**
 * Adopts the sessions and publishes the wills of a lost broker, if this one holds its longest copy. An adopted session is on
 * standby: it queues messages, but is dropped if that broker returns first. Once its client connects, it replaces the original.
 */
export class StandIn {
  readonly #parts: FailoverParts;
  readonly #claims: ClaimLog;
  readonly #handovers: Handovers;
  readonly #undelivered: Undelivered;
  /** By `nameOf`. */
  readonly #adoptions: Notes<Adoption>;
  readonly #timer: OnDemandTimer;
  readonly #willsDueMs = new Map<string, number>();
  /**
   * Sessions adopted from a lost broker that returned before their clients did. They are deleted unless that broker has lost its journal.
   */
  readonly #superseded = new WeakSet<Session>();
  #adopting: string | undefined;

  constructor(parts: FailoverParts, claims: ClaimLog, handovers: Handovers, undelivered: Undelivered) {
    const { store, config, clock, copies, federation, roaming } = parts;
    this.#parts = parts;
    this.#claims = claims;
    this.#handovers = handovers;
    this.#undelivered = undelivered;
    this.#adoptions = new Notes(store, config.site, 'adoptions', adoptionSchema);
    this.#timer = new OnDemandTimer(clock, RETRY_MS, () => this.#run());
    copies.use(USER, () => this.#timer.arm());
    federation.onReachableChanged((joined) => {
      if (joined.length > 0) for (const key of store.state.sessions.keys()) this.settle(key);
      this.#timer.arm();
    });
    // Connected clients' brokers ask for the adopted sessions as for any others.
    this.#adoptions.onSet((name) => {
      queueMicrotask(() => roaming.claimAgain(this.#adoptions.get(name)?.by ?? ''));
      this.#timer.arm();
    });
    parts.stopped.addEventListener('abort', () => this.#timer.cancel());
  }

  /** Whether a session is about to be adopted from a copy here, supposing that the `silent` brokers are lost. */
  async willAdopt(key: string, silent: readonly string[]): Promise<boolean> {
    for (const copy of this.#parts.copies.list()) {
      const isUp = (): boolean => copy.state === 'live' && this.#isBack(nameOf(copy)) && !silent.includes(copy.origin);
      await this.#waitWhile(() => isUp() && !this.#isIntact(copy));
      if (isUp() || this.#adoptionOf(copy) !== undefined) continue;
      if (this.#isAdoptable(copy, (await copy.open()).state, key)) return true;
    }
    return false;
  }

  /**
   * Call before a client resumes an adopted session here. Waits to learn whether the session's original broker still has its own version.
   * If that stays unknown, the two sessions are merged.
   */
  async beforeResume(key: string): Promise<void> {
    const { sessions } = this.#parts.store.state;
    const session = sessions.get(key);
    if (session === undefined) return;
    await this.#waitWhile(() => sessions.get(key) === session && this.#superseded.has(session));
    this.#superseded.delete(session);
  }

  /**
   * Decides whether to keep a session that was provisionally adopted from a failed broker. The session is dropped if that broker returns
   * with the original before the client reconnects. It becomes permanent if the client reconnects first, or the original is gone for good.
   */
  settle(key: string): void {
    const { store, offline, roaming, copies, federation } = this.#parts;
    const session = store.state.sessions.get(key);
    if (session === undefined) return;
    for (const name of standbyFor(session)) {
      if (name === this.#adopting || store.isEnding(key)) continue;
      const origin = name.split('/')[0] as string;
      const copy = copies.list().find((each) => nameOf(each) === name);
      const isEnded = copy?.state === 'ended';
      const isBack = !isEnded && this.#isBack(name);
      // An interrupted adoption is repeated.
      if (!isBack && copy !== undefined && this.#adoptionOf(copy) === undefined) continue;
      const left = this.#claims.left(key, origin, this.#adoptions.get(name)?.sinceMs);
      if (!isBack) this.#superseded.delete(session);
      else if (left === undefined) this.#superseded.add(session);
      // A broker that is rejoining has yet to learn which of the session's messages its own stand-in has passed on.
      if (this.#superseded.has(session) && ((copy !== undefined && !this.#isIntact(copy)) || roaming.isRejoining())) {
        this.#timer.arm();
      } else if (this.#superseded.has(session)) {
        offline.discardWill(key);
        // The returning broker has the adopted messages. Those that a shared subscription has added exist only here.
        session.queue.removeQueued(({ identity }) => identity !== undefined);
        void this.#try(roaming.sessions.end(key));
      } else if (left !== undefined || isEnded || (!isBack && federation.reachable().includes(origin))) {
        if (left !== undefined && !isEnded && !isBack)
          void this.#try(this.#handOver(origin, key, left, copy && this.#adoptionOf(copy)?.end));
        void this.#try(roaming.endAdoption(key, name));
      }
    }
  }

  async #waitWhile(isPending: () => boolean): Promise<void> {
    for (let ms = 0; ms < SETTLE_TIMEOUT_MS && isPending(); ms += POLL_MS) await delay(this.#parts.clock, POLL_MS);
  }

  #isBack(name: string): boolean {
    const { federation } = this.#parts;
    return federation.reachable().some((id) => name === `${id}/${federation.incarnationOf?.(id)}`);
  }

  /**
   * Whether a broker that is back still has its journal. An unchanged incarnation is no proof, as it can outlast a wipe or a restore, so
   * the broker must confirm the copy. A broker that does not replicate cannot confirm it, and is assumed to be intact.
   */
  #isIntact(copy: Copy): boolean {
    const { peers } = this.#parts;
    return copy.isConfirmed || peers.isMute(copy.origin) || !peers.has(copy.origin);
  }

  /**
   * Whether a lost broker's session was itself on standby, for brokers that are back with their journals, and its client has not moved.
   * `survivors` are the peers that have got the lost broker's unsent messages.
   */
  #isOriginalBack(session: Session, survivors: readonly string[]): boolean {
    const { copies, port, store } = this.#parts;
    const names = standbyFor(session);
    const isBack = (name: string): boolean => {
      if (name === `${port.brokerId}/${port.incarnation}`) return store.state.sessions.has(session.clientId);
      const copy = copies.list().find((each) => nameOf(each) === name);
      return copy?.state === 'live' && this.#isBack(name) && copy.isConfirmed && survivors.includes(copy.origin);
    };
    const hasStayed = (name: string): boolean =>
      !this.#claims.wasElsewhere(session.clientId, name.split('/')[0] as string, this.#adoptions.get(name)?.sinceMs);
    return names.length > 0 && names.every((name) => isBack(name) && hasStayed(name));
  }

  #adoptionOf(copy: Copy): Adoption | undefined {
    const adoption = this.#adoptions.get(nameOf(copy));
    return branchesOf(adoption).some((each) => each.end >= copy.end && !isForked(each, copy)) ? adoption : undefined;
  }

  async #run(): Promise<void> {
    const { copies, port, store } = this.#parts;
    for (const [name, { by }] of this.#adoptions.list('#')) {
      const copy = copies.list().find((each) => nameOf(each) === name);
      if (by !== port.brokerId || copy?.state !== 'live' || !this.#isBack(name)) continue;
      if (this.#isIntact(copy)) await this.#try(this.#adoptions.set(name, undefined));
      else this.#timer.arm();
    }
    for (const copy of copies.list()) if (copy.state !== 'live') await this.#try(this.#standIn(copy));
    for (const key of store.state.sessions.keys()) this.settle(key);
  }

  async #standIn(copy: Copy): Promise<void> {
    const { port, clock, traffic, lostSessions } = this.#parts;
    const name = nameOf(copy);
    if (this.#adoptionOf(copy) === undefined && copy.isLongest) await this.#adopt(copy);
    const adoption = this.#adoptionOf(copy);
    if (adoption === undefined) return;
    if (adoption.hasWills && (adoption.by === port.brokerId || copy.isLongest)) {
      const dueMs = this.#willsDueMs.get(name) ?? clock.monotonicMs() + WILL_GRACE_MS;
      this.#willsDueMs.set(name, dueMs);
      // Without a peer or a client, it may be this broker that is cut off.
      const isInTouch = copy.state === 'ended' || livePeers(this.#parts).length + traffic.open > 0;
      if (clock.monotonicMs() < dueMs || !isInTouch || (copy.state !== 'ended' && this.#isBack(name)))
        return this.#timer.arm();
      await this.#publishWills(copy, adoption);
      await this.#adoptions.set(name, { ...adoption, hasWills: false });
    } else if (!adoption.hasWills && copy.state === 'ended') {
      if (lostSessions.lists.get(name) !== undefined) await lostSessions.lists.set(name, undefined);
      await Promise.all(this.#handovers.list(`${copy.origin}/+`).map(([each]) => this.#handovers.set(each, undefined)));
      copy.done(USER);
    }
  }

  async #adopt(copy: Copy): Promise<void> {
    const { store, port, federation, roaming, offline, lostSessions, log } = this.#parts;
    const { origin, end, runs } = copy;
    const name = nameOf(copy);
    // Deliver the lost broker's unsent messages before adopting its sessions, which would otherwise receive them twice.
    const survivors = await this.#undelivered.fromLost(copy);
    const { state } = await copy.open();
    const sinceMs = sinceMsOf(state);
    const keys = userSessionKeys(state).filter((key) => this.#isAdoptable(copy, state, key));
    const sessions = keys.map((key) => state.sessions.get(key) as Session);
    // A session that is already here is merged, and never dropped.
    const merged = new Set(
      keys.filter((key) => store.state.sessions.has(key) && !standbyFor(store.state.sessions.get(key)).includes(name)),
    );
    // Of a session whose original is back, only the messages that a shared subscription gave to the lost broker are needed.
    const redundant = new Set(
      keys.filter((key) => this.#isOriginalBack(state.sessions.get(key) as Session, survivors)),
    );
    const neededOf = (session: Session, deliveries: MovedDelivery[]): MovedDelivery[] => {
      if (!redundant.has(session.clientId)) return deliveries;
      const isOwn = [...session.queue.deliveries()].map(({ share, identity }) => share !== undefined && !identity);
      return deliveries.filter((_, index) => isOwn[index]);
    };
    const queue = async (key: string, deliveries: MovedDelivery[]): Promise<void> => {
      const reader = new MovedReader();
      for (const page of pagesOf(deliveries.map(encodeMoved), PAGE_BYTES)) {
        // The client may have started a clean session meanwhile.
        if (store.isEnding(key) || !standbyFor(store.state.sessions.get(key)).includes(name)) return;
        await roaming.sessions.adopt(key, name, reader.push(page));
      }
    };
    const install = async (session: Session): Promise<void> => {
      const { clientId, expiry } = session;
      // The client may have started a clean session meanwhile.
      if (!this.#isAdoptable(copy, state, clientId)) return;
      const isNew = !store.state.sessions.has(clientId);
      const { image, deliveries } = roaming.sessions.export(session, { name, state });
      await Promise.all([
        store.commit({ kind: 'session', clientId, username: accountOf(clientId) }),
        isNew && expiry !== undefined && store.commit({ kind: 'expiry', clientId, expiry }),
        roaming.sessions.install(clientId, name, image),
      ]);
      if (isNew && !roaming.isClaimed(clientId)) offline.restore(clientId);
      await queue(clientId, neededOf(session, deliveries()));
    };
    this.#adopting = name;
    try {
      // Pause message recovery while the sessions are installed. A journal restored from a backup reuses deduplication ids, so a recovered
      // message that arrived first could make a different message in a session's queue look like a duplicate.
      await this.#undelivered.exclusively(() => Promise.all(sessions.map(install)));
      if (keys.length > 0) {
        // From here on, new messages reach the sessions by their subscriptions.
        await federation.interestSettled(SETTLE_TIMEOUT_MS);
        const missed = await this.#missedBy(sessions, copy, state);
        await Promise.all(
          missed.map((each) => queue(each.clientId, neededOf(each, roaming.sessions.export(each).deliveries()))),
        );
        // A message may arrive both ways, which the sessions detect only while on standby.
        if (livePeers(this.#parts).length > 0) await federation.caughtUp(port.brokerId, SETTLE_TIMEOUT_MS);
      }
      const adopted = new Set(keys);
      const isAway = copy.state === 'unreachable' && !this.#isBack(name);
      await Promise.all(
        userSessionKeys(state).map(async (key) => {
          // The lost broker would pass on a standby session's messages again, after they were merged here.
          // A handover also cancels the will, so there is none for a client that was connected there.
          const hasWill = state.wills.get(key)?.brokerId === origin;
          const isTaken = standbyFor(state.sessions.get(key)).length > 0 && merged.has(key) && !hasWill;
          const left =
            this.#claims.left(key, origin, sinceMs) ??
            (isTaken ? { stampMs: Math.max(sinceMs, 1), isClean: false } : undefined);
          if (left?.isClean && standbyFor(store.state.sessions.get(key)).includes(name)) await offline.end(key);
          if (left !== undefined && isAway) await this.#handOver(origin, key, left, adopted.has(key) ? end : undefined);
        }),
      );
      await Promise.all([...merged].map((key) => roaming.endAdoption(key, name)));
      const hasWills = [...state.wills.keys()].some(isUserKey);
      this.#willsDueMs.delete(name);
      const forks = branchesOf(this.#adoptions.get(name)).filter((each) => isForked(each, copy));
      await this.#adoptions.set(name, { by: port.brokerId, end, runs, forks, sinceMs, hasWills });
      await lostSessions.lists.set(name, undefined);
      log.info({ broker: origin, sessions: keys.length }, 'adopted the persistent sessions of a lost broker');
    } finally {
      this.#adopting = undefined;
    }
  }

  /** Empty sessions with the same subscriptions, after they have received the survivors' backlog for the lost broker. */
  async #missedBy(sessions: readonly Session[], copy: Copy, lost: BrokerState): Promise<Session[]> {
    const { config, store } = this.#parts;
    const { sessionQueueMessagesMax: queueMessagesMax, sessionQueueBytesMax: queueBytesMax } = config.limits;
    const state = new BrokerState(copy.origin, { queueMessagesMax, queueBytesMax, messagesMax: 0, tombstonesMax: 0 });
    state.permissionsOf = store.state.permissionsOf;
    for (const { clientId, subscriptions } of sessions) {
      state.apply(0, { kind: 'session', clientId, username: accountOf(clientId) });
      state.apply(0, { kind: 'subscribe', clientId, subscriptions: [...subscriptions.values()] });
    }
    for await (const [all, { origin: peer, incarnation }] of this.#undelivered.toLost(copy, lost, state)) {
      const messages = all.map(({ stamp, shares, ...message }): BatchMessage => {
        const targets = shares?.map((share) => {
          const clientId = state.shares.get(share.filter)?.members[0]?.subscriber.clientId;
          return clientId === undefined ? share : { ...share, clientId };
        });
        const retained = stamp && { stampMs: stamp.ms, stampBroker: stamp.broker };
        return { ...message, payload: message.payload as Buffer, ...retained, ...(targets && { shares: targets }) };
      });
      const link = { peer, incarnation, position: 0, previous: -1 };
      state.apply(state.position + 1, { kind: 'batch', stampMs: 0, messages, link });
    }
    return [...state.sessions.values()];
  }

  #isAdoptable({ origin }: Copy, state: BrokerState, key: string): boolean {
    const session = state.sessions.get(key);
    if (session === undefined || session.isGateway || this.#isRemoved(key)) return false;
    const { intervalS = 1, sinceMs = Number.POSITIVE_INFINITY } = session.expiry ?? {};
    if (intervalS === 0 || sinceMs + intervalS * 1_000 < this.#parts.clock.wallMs()) return false;
    if (this.#handovers.get(handoverName(origin, key))?.hasSessionMoved) return false;
    return this.#claims.left(key, origin, sinceMsOf(state))?.isClean !== true;
  }

  #isRemoved(key: string): boolean {
    return this.#parts.directory.records.get(accountOf(key))?.isRemoved === true;
  }

  async #publishWills(copy: Copy, { sinceMs }: Adoption): Promise<void> {
    const { store, offline, fireWill } = this.#parts;
    const { state } = await copy.open();
    // Timestamp the will just after the lost broker's retained messages, so that a newer message from the client wins.
    const stampMs = state.retained.latestStampMs + 1 / HLC_COUNTS;
    const fire = async (will: Will): Promise<void> => {
      const left = this.#claims.left(will.clientId, copy.origin, sinceMs);
      const ended = { stampMs: store.hlc.now(), isClean: false, published: { claimMs: will.claimMs ?? 0, stampMs } };
      await Promise.all([
        left === undefined && !this.#isRemoved(will.clientId) && fireWill(will, stampMs),
        copy.state !== 'ended' && this.#handOver(copy.origin, will.clientId, left ?? ended),
      ]);
    };
    const wills = [...state.wills.values()].filter(
      ({ clientId }) => isUserKey(clientId) && this.#handovers.get(handoverName(copy.origin, clientId)) === undefined,
    );
    await Promise.all(
      wills.map(async (will) => {
        const { clientId, brokerId, connection, payload, appliedPosition: _, ...packet } = will;
        const hasLeft = this.#claims.left(clientId, copy.origin, sinceMs) !== undefined;
        if (hasLeft || !offline.delayWill(will, () => void this.#try(fire(will)))) await fire(will);
        else await store.commit({ kind: 'will', clientId, brokerId, connection, will: packet, payload });
      }),
    );
  }

  #handOver(
    origin: string,
    key: string,
    end: Departure & Pick<Handover, 'published'>,
    adoptedUntil?: number,
  ): Promise<void> {
    const { stampMs, isClean: hasSessionMoved, published } = end;
    return this.#handovers.set(handoverName(origin, key), { key, stampMs, hasSessionMoved, adoptedUntil, published });
  }

  /** Logs a failure, and runs again. */
  async #try(work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) => {
      this.#parts.log.debug({ reason: messageOf(error) }, 'cannot stand in for a lost broker yet');
      this.#timer.arm();
    });
  }
}

const branchesOf = (adoption: Adoption | undefined): Lineage[] =>
  adoption === undefined ? [] : [{ end: adoption.end, runs: adoption.runs }, ...(adoption.forks ?? [])];
const sinceMsOf = ({ retained }: BrokerState): number => retained.latestStampMs - CLAIM_DELAY_MS;
