import type { Logger } from 'pino';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { ConsensusStatus } from '../../../core/protocol/index.ts';
import type { Finding } from '../../../core/protocol/status/finding.ts';
import type { MemberChange } from '../consensus/index.ts';
import type { Coordinator } from '../coordination/index.ts';
import type { Transport } from '../transport/index.ts';

export interface ConsensusOptions {
  site: string;
  /** Name of this gateway. */
  name: string;
  siteKey: string;
  dataDir: string;
  /** The gateways among which the devices are divided. */
  members: readonly string[];
  clock: Clock;
  /** Mesh time, for the hybrid logical clock that orders messages between gateways. */
  stamps: { clock: Pick<Clock, 'wallMs' | 'monotonicMs'>; uncertaintyMs: () => number };
  random: Random;
  log: Logger;
  /** With etcd or ZooKeeper: prefixes of the keys to copy to this gateway's disk, besides those listed in saved-settings.ts. */
  savedPrefixes?: readonly string[];
  /** Called when etcd or ZooKeeper has lost changes. Any key last written up to the revision may be outdated. */
  onRollback?(engine: Coordinator, revision: number): Promise<void>;
}

/** This gateway's part in the site's consensus: KV store, leadership and membership. */
export interface Consensus {
  readonly driver: ConsensusStatus['driver'];
  readonly coordinator: Coordinator;
  /** The connections to other gateways, also used for RPC. */
  readonly transport: Transport;
  readonly listen: { host: string; port: number };
  /** The error that keeps this gateway out of the group, if any. */
  readonly failure?: unknown;
  /** One problem for each etcd or ZooKeeper server that is down. */
  readonly problems?: Finding[];
  status(): Promise<ConsensusStatus>;
  /**
   * Calls the listener with a fencing token (the term, which grows with each leader) when this gateway becomes leader, and with
   * undefined when it stops leading. Calls it immediately if it already leads. Returns an unsubscribe function.
   */
  onLeadership(listener: (fencingToken: number | undefined) => void): () => void;
  /** Calls the listener with the member names, now and on every change. Returns an unsubscribe function. */
  onMembers(listener: (names: string[]) => void): () => void;
  /** Changes the group's membership. Rejects with MEMBER_CHANGE_REFUSED if the change is refused, as it always is with an external engine. */
  changeMembers(changes: MemberChange[], timeoutMs: number): Promise<ConsensusStatus['members']>;
  /** Transfers leadership to another gateway. Rejects with MEMBER_CHANGE_REFUSED or COORDINATION_TIMEOUT. */
  transferTo(name: string, timeoutMs: number): Promise<void>;
  stop(): Promise<void>;
}
