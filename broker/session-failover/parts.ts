import type { Logger } from 'pino';
import type { AccountDirectory } from '../../core/auth/index.ts';
import type { Random } from '../../core/base/random/index.ts';
import type { Clock } from '../../core/base/time/index.ts';
import type { BrokerConfig } from '../config/config.ts';
import type { FederationPort, LinkFederation } from '../federation/index.ts';
import type { Ingress, MqttServer, OfflineSessions, Roaming } from '../mqtt/server/index.ts';
import type { BrokerStore } from '../persistence/journal/index.ts';
import type { Will } from '../persistence/state/index.ts';
import type { HeldCopies, PeerWatch } from '../replication/index.ts';
import type { LostSessions } from './lost-sessions.ts';

/** The rest of the broker. */
export interface RejoinParts {
  config: BrokerConfig;
  store: BrokerStore;
  federation: LinkFederation;
  roaming: Roaming;
  offline: OfflineSessions;
  ingress: Pick<Ingress, 'stamps'>;
  /** The traffic of network clients, excluding those in this process. */
  traffic: { readonly open: number; totals(): { bytesReceived: number } };
  clock: Clock;
  random: Random;
  stopped: AbortSignal;
}

/** The same, with `ack: replicated`. */
export interface FailoverParts extends RejoinParts {
  port: FederationPort;
  copies: HeldCopies;
  peers: PeerWatch;
  server: MqttServer;
  directory: AccountDirectory;
  lostSessions: LostSessions;
  /** Publishes a will without its connection, if its account may. */
  fireWill: (will: Will, stampMs: number) => Promise<void>;
  log: Logger;
}

/** The other brokers that replicate and can be asked now. */
export function livePeers({ peers, federation }: FailoverParts): string[] {
  return federation.reachable().filter((id) => peers.isHeard(id));
}
