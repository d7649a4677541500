import { joinVectors, type ReplicaId, type State, type VersionVector } from '../core/index.ts';
import type { Sending } from './messages.ts';
import type { Repair } from './repair.ts';
import { isSite } from './site-name.ts';

export interface PeerState {
  /** The version vector that we assume the peer has, from what it reported and what we have sent it. */
  told: VersionVector;
  /** Whether the peer has reported its version. No writes are pushed until then, since it may have writes that this replica lost. */
  hasReported: boolean;
  /** The peer has requested the writes that it lacks. */
  isReplyDue: boolean;
  /** When we last requested missing writes from the peer. */
  askedMs: number;
  /** When a delta from the peer was last merged. */
  joinedMs?: number;
}

export interface OutgoingOptions {
  site: string;
  state: State;
  repair: Repair;
  peers: ReadonlyMap<string, PeerState>;
  /** Called when a peer cannot catch up from deltas and needs a hash tree repair. */
  onRepair: () => void;
}

/**
 * Builds the sync messages that accompany a flush to disk. They capture the state when the flush begins and are sent once it is
 * durable.
 */
export class Outgoing {
  readonly #options: OutgoingOptions;

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  /** Pushes our new writes, and those of remote sites for which this gateway is the relay. */
  pushes(to: VersionVector): Sending[] {
    const { state, peers } = this.#options;
    const pushes: Sending[] = [];
    const own = new Set([state.replica, ...this.#relayed(to)]);
    for (const [name, peer] of peers) {
      if (!peer.hasReported || peer.isReplyDue || !state.canSyncByDelta(peer.told)) continue;
      const isNew = [...own].some((replica) => (to.get(replica) ?? 0) > (peer.told.get(replica) ?? 0));
      if (!isNew) continue;
      const delta = state.since(peer.told, isSite(name) ? undefined : own);
      peer.told = joinVectors(peer.told, isSite(name) ? to : only(to, own));
      pushes.push({ type: 'send', to: name, message: { type: 'delta', delta } });
    }
    return pushes;
  }

  #relayed(to: VersionVector): ReplicaId[] {
    if (![...this.#options.peers.keys()].some(isSite)) return [];
    return [...to.keys()].filter((replica) => !replica.startsWith(`${this.#options.site}/`));
  }

  replies(to: VersionVector): Sending[] {
    const { state, peers } = this.#options;
    const replies: Sending[] = [];
    for (const [name, peer] of peers) {
      if (!peer.isReplyDue) continue;
      peer.isReplyDue = false;
      if (state.canSyncByDelta(peer.told)) {
        const delta = state.since(peer.told);
        peer.told = joinVectors(peer.told, to);
        replies.push({ type: 'send', to: name, message: { type: 'delta', delta } });
      } else {
        this.#options.onRepair();
        replies.push({ type: 'send', to: name, message: this.#options.repair.offer('missed') });
      }
    }
    return [...replies, ...this.#options.repair.takeAnswers()];
  }
}

function only(vector: VersionVector, replicas: ReadonlySet<ReplicaId>): VersionVector {
  return new Map([...vector].filter(([replica]) => replicas.has(replica)));
}
