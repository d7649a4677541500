import type { Needs, Running } from '../../wiring/index.ts';

export interface Outgoing {
  body: Uint8Array;
  /**
   * Set if more data is waiting. The next request then follows without the usual send interval, but within the `backlogBytesPerS` limit.
   */
  hasMore?: boolean;
  /** Called with the hub's response to `body`, and awaited before the next call of `Source.next`. */
  onAck(ack: Uint8Array): unknown;
  /** Called if the request to the hub failed, or the hub's handler for `body` threw. The hub may have applied `body` anyway. */
  onFailure?(error?: unknown): void;
}

/**
 * Produces one kind of data, such as readings or device state, for a node's requests to the hub. At most one `Outgoing` from each source is
 * in flight at a time.
 */
export interface Source extends Pick<Running, 'observe' | 'findings' | 'status' | 'stop'> {
  kind: number;
  /** `bytesMax` is what is left of the request, before compression. Exceed it only for an item that cannot be split. */
  next(bytesMax: number): Promise<Outgoing | undefined>;
}

export interface SourceContext {
  /**
   * The id of the site's registration at the hub. It changes when the site registers again, after which the hub may have none of its data.
   */
  id: string;
  /** The site's name at the hub. */
  name: string;
  connectedMs: number;
  /** Rises with each restore of the site. Undefined until the hub has responded. */
  branch?: number | undefined;
  /** Sends without waiting for the interval. */
  wake(): void;
  source<S extends Source>(kind: number): S | undefined;
}

/** The services of all sources together. */
export const UPLINK_NEEDS = [
  'admin',
  'alerts',
  'authenticator',
  'cluster',
  'collections',
  'connected',
  'decoding',
  'deps',
  'devices',
  'fleet',
  'livenessOf',
  'readings',
  'settings',
  'shards',
  'state',
  'status',
  'store',
] as const;
export type UplinkServices = Needs<(typeof UPLINK_NEEDS)[number]>;

export type SourceFactory = (
  site: UplinkServices,
  context: SourceContext,
) => Source | Source[] | Promise<Source | Source[]>;
