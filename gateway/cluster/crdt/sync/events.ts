import type { Random } from '../../../../core/random/index.ts';
import type { Delta, ReplicaId, State } from '../core/index.ts';
import type { SyncMessage, SyncRefusal } from './messages.ts';
import type { Sending } from './outgoing.ts';

/* What goes into a SyncNode and what comes out of it. */

export interface SyncConfig {
  site: string;
  /** The own name, as the gateways of the site know it. */
  name: string;
  /** Between two pulls, each from one peer, in ms; half of it random. */
  pullIntervalMs: number;
  /** How long a delta that came too early waits before what it lacks is asked for, in ms. */
  gapTimeoutMs: number;
  /** How long after its start a replica that writes waits for all others to say what they know of its writes, before it tells its own, in ms. */
  silenceMsMax: number;
  /** Deltas that wait for others; beyond, the oldest goes, and is asked for again. */
  heldMax: number;
  /** Entries that are joined in one step. */
  entriesPerStep: number;
}

export const SYNC_DEFAULTS = {
  pullIntervalMs: 2_000,
  gapTimeoutMs: 200,
  silenceMsMax: 2_000,
  heldMax: 64,
  entriesPerStep: 4_000,
};

export interface SyncDeps {
  state: State;
  random: Random;
  /** Takes the greatest stamp of a delta into account; false when it lies too far ahead. */
  believes: (stampMs: number, peer: string) => boolean;
  /** Whether a replica of that name may write: of a gateway that is agreed on. */
  isAgreed: (replica: ReplicaId) => boolean;
  /** A name for a new life of this replica. */
  newReplica: () => ReplicaId;
}

export type SyncEvent =
  /** `required`: who has to know of a removal before it is dropped; `peers`: who can be reached now. */
  | { type: 'peers'; peers: readonly string[]; required: readonly string[] }
  | { type: 'message'; from: string; message: SyncMessage }
  /** Time to write: what is new goes to the disk, and what waits for that to the peers. */
  | { type: 'flush' }
  | { type: 'persisted' }
  /** The disk did not take it; it is tried again with the next flush. */
  | { type: 'persistFailed' }
  | { type: 'tick' }
  /** Requests a digest from these peers, ahead of the next pull. */
  | { type: 'pull'; peers: readonly string[] }
  /** Goes on with a join that is done in steps. */
  | { type: 'continue' };

export type SyncEffect =
  | Sending
  /** Answered by `persisted` or `persistFailed`. */
  | { type: 'persist'; delta: Delta }
  /** Asks for a `continue`, when others had their turn. */
  | { type: 'continue' }
  /** It has lost writes that others know, and goes on in another name; that has to be on the disk before all else. */
  | { type: 'renamed'; from: ReplicaId; to: ReplicaId }
  | { type: 'refused'; peer: string; reason: SyncRefusal }
  /** Two replicas know the same and are not the same; it is mended by what is sent next. */
  | { type: 'diverged'; peer: string };
