/** The defaults are for production; tests shorten the times. */
export interface LinkLimits {
  keepAliveMs: number;
  /** The link is closed after this much silence. Under 3 keep-alive periods, including timer granularity. */
  silenceMsMax: number;
  handshakeMsMax: number;
  /** Range of the exponential reconnect backoff, half of which is jitter. */
  reconnectMsMin: number;
  reconnectMsMax: number;
  /** How often the ends of a link compare their retained messages. */
  retainedCompareMs: number;
  /** How often a broker repeats its advertisement, in case one was lost. */
  refreshMs: number;
  /** After this long without progress, the sender queries a destination's position and resends from there. */
  resendMs: number;
  /** Unacknowledged bytes per destination. At the limit, journal reads for it pause. */
  windowBytesMax: number;
  /** Flow control: data bytes that one end may send before the other grants more. */
  creditBytes: number;
  /**
   * Queued data bytes per link. At the limit, journal reads pause and transit frames are dropped and counted; their origin
   * resends them.
   */
  queueBytesMax: number;
  /** Queued QoS 0 bytes for the links. At the limit, new messages are dropped and counted. */
  volatileBytesMax: number;
  batchBytes: number;
  /** Unacknowledged messages older than this are dropped and counted for a destination that was down this long. */
  backlogAgeMsMax: number;
  hopsMax: number;
}

export function linkLimits(given: Partial<LinkLimits> = {}): LinkLimits {
  const keepAliveMs = given.keepAliveMs ?? 2_000;
  return {
    keepAliveMs,
    silenceMsMax: 2.5 * keepAliveMs,
    handshakeMsMax: 5_000,
    reconnectMsMin: 100,
    reconnectMsMax: 5_000,
    retainedCompareMs: 30_000,
    refreshMs: 30_000,
    resendMs: 2_000,
    windowBytesMax: 1024 * 1024,
    creditBytes: 4 * 1024 * 1024,
    queueBytesMax: 8 * 1024 * 1024,
    volatileBytesMax: 4 * 1024 * 1024,
    batchBytes: 64 * 1024,
    backlogAgeMsMax: 7 * 24 * 3_600_000,
    hopsMax: 16,
    ...given,
  };
}

/** Totals since process start. */
export interface LinkCounters {
  /** Messages published at this broker. */
  sent: number;
  received: number;
  /** Messages relayed between two other brokers. */
  forwarded: number;
  duplicates: number;
  dropped: Record<DropCause, number>;
  bytesSent: number;
  bytesReceived: number;
  resends: number;
  /** Retained messages updated here by anti-entropy. */
  retainedHealed: number;
}

const DROP_CAUSES = [
  /** Evicted from the journal before the destination received it. */
  'journal-bound',
  /** Older than `backlogAgeMsMax`, or found unsent in a journal that was restored from an old copy. */
  'age',
  /** QoS 0 with a full queue or no route. */
  'volatile',
  /** In transit with a full link queue; the origin resends it. */
  'transit',
  /** Hop limit exceeded while routes changed; the origin resends it. */
  'hops',
  /** Excluded by a link's import or export filter. */
  'filtered',
  /** Withheld from a share group that was unknown at publication, because one batch could not name all such groups. */
  'shares',
] as const;
export type DropCause = (typeof DROP_CAUSES)[number];

export function linkCounters(): LinkCounters {
  const dropped = Object.fromEntries(DROP_CAUSES.map((cause) => [cause, 0])) as Record<DropCause, number>;
  return {
    sent: 0,
    received: 0,
    forwarded: 0,
    duplicates: 0,
    dropped,
    bytesSent: 0,
    bytesReceived: 0,
    resends: 0,
    retainedHealed: 0,
  };
}
