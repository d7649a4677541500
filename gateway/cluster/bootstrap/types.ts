import type { Logger } from 'pino';
import type { AgreementStatus } from '../../../core/protocol/index.ts';
import type { Random } from '../../../core/random/index.ts';
import type { Clock } from '../../../core/time/index.ts';
import type { MemberChange } from '../consensus/index.ts';
import type { Coordinator } from '../coordination/index.ts';
import type { Transport } from '../transport/index.ts';

export interface AgreementOptions {
  site: string;
  /** Name of this gateway. */
  name: string;
  siteKey: string;
  /** Where the gateway keeps its data. */
  dataDir: string;
  /** The gateways among which the devices are divided. */
  members: readonly string[];
  clock: Clock;
  /** The time of the mesh, for the stamps that order what gateways tell each other. */
  stamps: { clock: Pick<Clock, 'wallMs' | 'monotonicMs'>; uncertaintyMs: () => number };
  random: Random;
  log: Logger;
}

/** How this gateway agrees with the others of its site. */
export interface Agreement {
  readonly driver: 'raft' | 'etcd';
  readonly coordinator: Coordinator;
  /** The connections with other gateways, for what they ask each other beside. */
  readonly transport: Transport;
  /** Where it listens for them. */
  readonly listen: { host: string; port: number };
  /** The error that keeps this gateway out of the group, if any. */
  readonly failure?: unknown;
  status(): Promise<AgreementStatus>;
  /**
   * Told when this gateway becomes the leader of its site, with a token that grows with each leader (the term), and, by undefined, when it is
   * the leader no more. At once, if it leads already. Returns how to stop listening.
   */
  onLeadership(listener: (fencingToken: number | undefined) => void): () => void;
  /** Told the names of the gateways that take part, now and whenever they change. Returns how to stop listening. */
  onMembers(listener: (names: string[]) => void): () => void;
  /** Rejects with MEMBER_CHANGE_REFUSED, also where the members are not ours to change (etcd). */
  changeMembers(changes: MemberChange[], timeoutMs: number): Promise<AgreementStatus['members']>;
  /** Hands the lead to another gateway. Rejects with MEMBER_CHANGE_REFUSED or COORDINATION_TIMEOUT. */
  transferTo(name: string, timeoutMs: number): Promise<void>;
  stop(): Promise<void>;
}
