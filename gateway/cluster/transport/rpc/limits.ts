import type { BackoffBounds } from '../../../../core/base/time/index.ts';

export interface RpcLimits {
  /** Concurrent handlers per peer; further requests get `busy`. */
  runningPerPeerMax: number;
  /** Pending calls per peer; further calls are rejected with RPC_FAILED. */
  callsPerPeerMax: number;
  /**
   * Responses cached per peer for retries. When full, new requests get `busy`, since evicting a response early could run its
   * request twice.
   */
  answersPerPeerMax: number;
  /** Size limit for those cached responses. */
  answerBytesPerPeerMax: number;
  /** Maximum age of a cached response, and so the maximum deadline. */
  answerAgeMsMax: number;
  /** Delay between resends of a request. */
  backoff: BackoffBounds;
}

export const RPC_LIMITS: RpcLimits = {
  runningPerPeerMax: 256,
  callsPerPeerMax: 1_024,
  answersPerPeerMax: 4_096,
  answerBytesPerPeerMax: 16 * 1024 * 1024,
  answerAgeMsMax: 60_000,
  backoff: { firstMs: 100, lastMs: 2_000 },
};
