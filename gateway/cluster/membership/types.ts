import type { Transport } from '../transport/index.ts';

/** The part of the gateway transport that membership needs. */
export type Connections = Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'onPeerDown'>;

/** A gateway in the cluster's member list. */
export interface ClusterMember {
  name: string;
  /** Host name or IP address, if known. */
  host?: string | undefined;
}
