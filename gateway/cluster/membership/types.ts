import type { Transport } from '../transport/index.ts';

export type Connections = Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'onPeerDown'>;

export interface ClusterMember {
  name: string;
  host?: string | undefined;
}
