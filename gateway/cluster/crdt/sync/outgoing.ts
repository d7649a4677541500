import { joinVectors, type ReplicaId, type State, type VersionVector } from '../core/index.ts';
import type { SyncMessage } from './messages.ts';
import type { Repair } from './repair.ts';
import { isSite } from './site-name.ts';

export interface PeerState {
  /** What it knows, as far as we have heard or told. */
  told: VersionVector;
  /** Whether it has said what it knows. Nothing is pushed to it before: it might know more than this replica. */
  hasSpoken: boolean;
  /** It has asked for what it lacks. */
  isOwed: boolean;
  /** When it was asked last for what is lacking here. */
  askedMs: number;
}

export interface Sending {
  type: 'send';
  to: string;
  message: SyncMessage;
}

export interface OutgoingOptions {
  site: string;
  state: State;
  repair: Repair;
  peers: ReadonlyMap<string, PeerState>;
  /** Intervals do not suffice for a peer. */
  onRepair: () => void;
}

/** What goes to the peers with a flush: taken out of the state in that moment, and sent once the flush is on the disk. */
export class Outgoing {
  readonly #options: OutgoingOptions;

  constructor(options: OutgoingOptions) {
    this.#options = options;
  }

  /** The own new writes; and those of other sites, where it is this gateway that hears from them. */
  pushes(to: VersionVector): Sending[] {
    const { state, peers } = this.#options;
    const pushes: Sending[] = [];
    const own = new Set([state.replica, ...this.#relayed(to)]);
    for (const [name, peer] of peers) {
      if (!peer.hasSpoken || peer.isOwed || !state.canTell(peer.told)) continue;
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
      if (!peer.isOwed) continue;
      peer.isOwed = false;
      if (state.canTell(peer.told)) {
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
