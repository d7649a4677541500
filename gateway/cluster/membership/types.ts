import type { Transport } from '../transport/index.ts';

export type Connections = Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'onPeerDown' | 'heardAtMs'>;

export interface ClusterMember {
  name: string;
  host?: string | undefined;
}
