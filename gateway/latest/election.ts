export interface Beat {
  isReady: boolean;
  isActing: boolean;
}

export interface Peer {
  id: string;
  isUp: boolean;
}

/** A gateway that has not been heard for this long no longer counts. */
export const SILENCE_MS = 3_000;
/**
 * How long a gateway waits to hear from its peers. After a start or a stall its state may be outdated, so it waits `unreachable`
 * for a connection and `connected` for a beat. After an idle time, it waits `woken` for a connected peer's beat.
 */
const LISTEN_MS = { unreachable: 5_000, connected: 15_000, woken: 2_000 };
/** A peer counts as able to take over from a stopping gateway only if its last heartbeat arrived within this time. */
export const READY_MS = 1_200;
/** A candidate waits this long before it acts, so that simultaneous candidates receive each other's heartbeats first. */
const CANDIDATE_MS = 300;

type Candidate = Beat & { name: string };

const rankOf = ({ isReady, isActing }: Beat): number => (isActing ? 2 : Number(isReady));

/**
 * The rule for who acts without a quorum: the gateway that already does, otherwise a ready one, and among equals the lowest name. Each side
 * of a partition chooses its own. When they meet, one must yield at once, or each would undo the other's changes.
 */
export function isOutranked(own: Candidate, peers: readonly Candidate[]): boolean {
  const rank = rankOf(own);
  return peers.some((peer) => rankOf(peer) > rank || (rank > 0 && rankOf(peer) === rank && peer.name < own.name));
}

/** Applies `isOutranked` to heartbeats, for a task that must not run before this gateway has listened to its peers. */
export class Election implements Beat {
  isReady = false;
  isActing = false;
  wokenMs: number;
  readonly #name: string;
  readonly #beats = new Map<string, Candidate & { atMs: number; transitMs: number }>();
  #startedMs: number;
  #readyMs = 0;

  constructor(name: string, nowMs: number) {
    this.#name = name;
    this.#startedMs = nowMs;
    this.wokenMs = nowMs;
  }

  /** Call after a pause in which this gateway did not listen. */
  reset(nowMs: number, hasStalled: boolean): void {
    [this.isReady, this.isActing, this.wokenMs] = [false, false, nowMs];
    if (!hasStalled) return;
    this.#startedMs = nowMs;
    this.#beats.clear();
  }

  hear(peer: string, { isReady, isActing }: Beat, atMs: number, transitMs = 0): void {
    this.#beats.set(peer, { name: peer, isReady, isActing, atMs, transitMs });
  }

  actor(nowMs: number): string | undefined {
    if (this.isActing) return this.#name;
    return [...this.#beats].find(([, { isActing, atMs }]) => isActing && nowMs - atMs < SILENCE_MS)?.[0];
  }

  hasHeard(peer: string): boolean {
    return this.#beats.has(peer);
  }

  /** Whether a peer could take over. A heartbeat ages from its sending, since it may arrive after the peer's death. */
  hasReadyPeer(nowMs: number): boolean {
    return [...this.#beats.values()].some(
      ({ isReady, atMs, transitMs }) => isReady && nowMs - atMs + transitMs < READY_MS,
    );
  }

  /**
   * Call instead of `update` while this gateway shuts down. It stops standing for election as the gateway that acts. It
   * keeps that role unless a lower name has it too, and takes it only if no peer has the role or is ready for it.
   */
  retire(canAct: boolean, nowMs: number): void {
    const isVacant = this.actor(nowMs) === undefined && !this.hasReadyPeer(nowMs);
    this.isReady = false;
    this.isActing = canAct && (this.isActing ? !this.#isOutranked(nowMs) : isVacant);
  }

  update(canAct: boolean, peers: readonly Peer[], nowMs: number): void {
    const isAwaited = ({ id, isUp }: Peer): boolean =>
      (this.#beats.get(id)?.atMs ?? Number.NEGATIVE_INFINITY) < this.wokenMs &&
      (nowMs - this.#startedMs < (isUp ? LISTEN_MS.connected : LISTEN_MS.unreachable) ||
        (isUp && nowMs - this.wokenMs < LISTEN_MS.woken));
    if (!this.isReady) this.#readyMs = nowMs;
    this.isReady = canAct && (this.isReady || !peers.some(isAwaited));
    const hasWaited = peers.length === 0 || nowMs - this.#readyMs >= CANDIDATE_MS;
    this.isActing = this.isReady && hasWaited && !this.#isOutranked(nowMs);
  }

  #isOutranked(nowMs: number): boolean {
    const heard = [...this.#beats.values()].filter(({ atMs }) => nowMs - atMs < SILENCE_MS);
    return isOutranked({ name: this.#name, isReady: this.isReady, isActing: this.isActing }, heard);
  }
}
