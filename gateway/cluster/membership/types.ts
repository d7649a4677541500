import type { Transport } from '../transport/index.ts';

/** The connections between gateways, as far as this needs them. */
export type Connections = Pick<Transport, 'send' | 'onFrame' | 'onPeerUp' | 'onPeerDown'>;

/** A gateway that is agreed on. */
export interface AgreedMember {
  name: string;
  /** A name that DNS knows, or an address; undefined when nobody knows (yet). */
  host?: string | undefined;
}
