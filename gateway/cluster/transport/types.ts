import type { HlcClock } from '../../../core/base/time/index.ts';

/*
 * The transport between gateways. Frames are one-way and may be lost, as Raft expects; streams arrive complete or fail; rpc/
 * builds on frames. Frames to one peer stay in order within a connection.
 *
 * Frames and streams carry the sender's hybrid logical clock timestamp. One too far in the future is rejected (HLC_STAMP_FUTURE)
 * and counted, and does not advance our clock. The payload is still delivered, without a timestamp: Raft and RPC need no clock,
 * and gateways that start without a time source must be able to elect a time master. Code that orders by timestamp must skip
 * payloads without one.
 */

/** Maximum size of a frame's payload or a stream's metadata. */
export const MESSAGE_BYTES_MAX = 8 * 1024 * 1024;

/** A peer's name, prefixed with `site/` if it belongs to another site. */
export type PeerId = string;

/** A gateway's identity. Names are unique within a site. */
export interface GatewayIdentity {
  site: string;
  name: string;
}

export interface Peer {
  name: string;
  /** Default: our own site. */
  site?: string;
  host: string;
  port: number;
  /** The secret that both ends authenticate with. Default: our site key. For another site, a key that the two sites share. */
  siteKey?: string;
}

export interface PeerDown {
  /** The peer closed the connection and now refuses new ones, so its process is dead rather than partitioned. */
  refused: boolean;
}

export interface PeerState {
  id: PeerId;
  /** Whether frames can be sent. */
  isUp: boolean;
  /** Smoothed round trip, in ms (RFC 6298, 2.3: a gain of 1/8); undefined until one was measured on this connection. */
  roundTripMs: number | undefined;
  roundTripMsMin: number | undefined;
  /** Why the connection is down, if known. */
  lastError: string | undefined;
}

/** Transport totals since startup. */
export interface TransportCounters {
  framesSent: number;
  framesReceived: number;
  /** Bytes of frames sent, including their headers but not TLS overhead. */
  bytesSent: number;
  bytesReceived: number;
  /** Frames that send() dropped, by reason. */
  droppedNotConnected: number;
  droppedQueueFull: number;
  droppedTooLarge: number;
  /** Frames and streams for a channel without a listener. */
  droppedNoListener: number;
  streamsSent: number;
  streamsReceived: number;
  /** Streams, in either direction, that were cut off or rejected. */
  streamsFailed: number;
  connectionsOpened: number;
  connectionsLost: number;
  /** Sockets closed because of the limit on unauthenticated connections. */
  strangersTurnedAway: number;
  /** Handshakes that failed, from either end. */
  handshakesFailed: number;
  /** Malformed frames; each closes its connection. */
  framesInvalid: number;
  /** Frame or stream timestamps that were too far ahead of the local clock. */
  stampsRefused: number;
}

/** `stampMs` is the send time on the hybrid logical clock; undefined if that timestamp was rejected. */
export type FrameListener = (peer: PeerId, bytes: Buffer, stampMs: number | undefined) => void;
/** Receives a stream; `chunks` throws if it is cut off. A rejection fails the sender's promise. `stampMs` is as for FrameListener. */
export type StreamListener = (
  peer: PeerId,
  meta: Buffer,
  chunks: AsyncIterable<Buffer>,
  stampMs: number | undefined,
) => Promise<void>;
export type Unsubscribe = () => void;

export interface Transport {
  /** Timestamps outgoing frames, and stays ahead of all accepted incoming timestamps. */
  readonly hlc: HlcClock;
  /** Idempotent. Rejects with PORT_TAKEN or PORT_UNUSABLE. */
  start(): Promise<void>;
  /** Ends all connections and streams; no events fire afterwards. Idempotent. */
  stop(): Promise<void>;
  /** Adds a peer, or reconnects to it with a changed address or key. */
  setPeer(peer: Peer): PeerId;
  /** Closes the peer's connections in both directions, without an event. */
  removePeer(peer: PeerId): void;
  peers(): PeerState[];
  isUp(peer: PeerId): boolean;
  /** The monotonic time at which the peer's data last arrived; undefined unless it is connected in both directions. */
  heardAtMs?(peer: PeerId): number | undefined;
  /** Never blocks. Returns false if the frame was dropped, which is counted; true does not guarantee delivery. */
  send(peer: PeerId, channel: string, bytes: Uint8Array): boolean;
  /**
   * Sends data of any length, interleaved with frames and paced by the receiver. Resolves once the receiver's listener has read
   * it all. Rejects with RPC_UNREACHABLE if the connection is down or ends, RPC_FAILED if the receiver rejects it, or the
   * source's error.
   */
  sendStream(peer: PeerId, channel: string, meta: Uint8Array, source: ByteSource): Promise<void>;
  /** Registers a channel's frame listener. A channel may have only one; a second throws INTERNAL. */
  onFrame(channel: string, listener: FrameListener): Unsubscribe;
  onStream(channel: string, listener: StreamListener): Unsubscribe;
  /** Called each time an outgoing connection is established. */
  onPeerUp(listener: (peer: PeerId) => void): Unsubscribe;
  /** Called once when an outgoing connection that onPeerUp reported has ended. */
  onPeerDown(listener: (peer: PeerId, down: PeerDown) => void): Unsubscribe;
  counters(): TransportCounters;
}

export type ByteSource = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** The RPC channel (rpc/). Each handler authorises its own callers. */
export const CALLS_CHANNEL = 'rpc';
/** Channels for requesting and receiving chunks of OTA release files. Other sites may read these files but cannot write them. */
export const ARTIFACT_CHANNELS = { calls: 'artifact calls', chunks: 'artifact chunks' } as const;

/** The channels that other sites may use. The rest carry consensus, clock sync and replication among a site's own, trusted gateways. */
const OPEN_TO_OTHER_SITES: ReadonlySet<string> = new Set([CALLS_CHANNEL, ...Object.values(ARTIFACT_CHANNELS)]);

export function mayUse(peer: PeerId, channel: string): boolean {
  return OPEN_TO_OTHER_SITES.has(channel) || !peer.includes('/');
}

export function peerIdOf({ site, name }: GatewayIdentity, ownSite: string): PeerId {
  return site === ownSite ? name : `${site}/${name}`;
}
