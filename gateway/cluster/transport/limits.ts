import type { BackoffBounds } from '../../../core/base/time/index.ts';

export interface TransportLimits {
  /** Send queue limit per peer; a frame that does not fit is dropped and counted. */
  queueBytesMax: number;
  /** Maximum unauthenticated connections; a new one evicts an older one, which is counted. */
  unauthenticatedMax: number;
  /** Time allowed from a connection's first packet to the end of its handshake. */
  handshakeTimeoutMs: number;
  pingIntervalMs: number;
  /** A connection is considered dead after this long without incoming data. */
  silenceTimeoutMs: number;
  /** After a connection is lost, how long onPeerDown waits for a redial to show whether the peer's process is dead. */
  verdictTimeoutMs: number;
  /** Maximum concurrent incoming streams per peer; further ones are rejected. */
  streamsPerPeerMax: number;
  /** Delay between connection attempts. */
  backoff: BackoffBounds;
}

export const TRANSPORT_LIMITS: TransportLimits = {
  queueBytesMax: 8 * 1024 * 1024,
  unauthenticatedMax: 64,
  handshakeTimeoutMs: 3_000,
  pingIntervalMs: 1_000,
  silenceTimeoutMs: 5_000,
  verdictTimeoutMs: 100,
  streamsPerPeerMax: 4,
  backoff: { firstMs: 50, lastMs: 2_000 },
};
