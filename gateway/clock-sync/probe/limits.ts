export interface ProbeLimits {
  /** Time to wait for a probe's reply; a later reply is discarded. */
  timeoutMs: number;
  /** Maximum probes awaiting a reply, across all peers; further probes are not sent. */
  outstandingMax: number;
  /** How many answered or timed-out probes to remember, so that a further reply can be classified as duplicate or late. */
  settledMax: number;
  /** Maximum probes per burst; the excess is not sent. */
  burstProbesMax: number;
  /** Maximum replay windows, one per peer boot; the least recently used is evicted. */
  replayWindowsMax: number;
  /** Rate limit for answering one peer's probes, and also the burst size. */
  probesPerSMax: number;
  /**
   * Maximum event loop lag before a packet is timestamped; a probe that waited longer is discarded. Handling a packet takes a few
   * tenths of a millisecond with cold code, so a limit of 1 rejects a few percent of probes sent 2 ms apart, and a third of those
   * sent 1 ms apart.
   */
  lagMsMax: number;
  /** How many distinct rejections (by reason, address and sender) are kept for the status page; the oldest is evicted. */
  refusalsKeptMax: number;
}

export const PROBE_LIMITS: ProbeLimits = {
  timeoutMs: 1_000,
  outstandingMax: 256,
  settledMax: 1_024,
  burstProbesMax: 64,
  replayWindowsMax: 64,
  probesPerSMax: 200,
  lagMsMax: 1,
  refusalsKeptMax: 32,
};
