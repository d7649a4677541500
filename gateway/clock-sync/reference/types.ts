import type { ErrorCode } from '../../../core/errors/index.ts';

export interface ReferenceSample {
  atMonotonicMs: number;
  /** Unix time at atMonotonicMs. */
  utcMs: number;
  /** Maximum error of utcMs, provided that the reference is correct. */
  uncertaintyMs: number;
  /** For display: the NTP servers, or the daemon that disciplines the system clock. */
  source: string;
}

export type Unsubscribe = () => void;

/** The site leader's source of UTC. */
export interface TimeReference {
  /** Starts polling without waiting for a response. Idempotent. */
  start(): Promise<void>;
  /** Idempotent. No sample is emitted afterwards. */
  stop(): Promise<void>;
  onSample(listener: (sample: ReferenceSample) => void): Unsubscribe;
  state(): ReferenceState;
}

/** The reference's current fault, if any, and the state of each source. JSON, for the status page. */
export interface ReferenceState {
  kind: 'ntp' | 'system';
  /** The latest sample, however old. */
  lastSample?: ReferenceSample;
  /** Stratum of the selected source, if any. An NTP server that follows it adds one. */
  stratum?: number;
  fault?: ReferenceFault;
  /** NTP servers, in configuration order. */
  servers: ServerState[];
  /** Rejected datagrams from all servers, by reason. */
  rejected: Record<string, number>;
}

export interface ReferenceFault {
  code: ErrorCode;
  detail: string;
}

/**
 * `starting`: no response yet. `selected`: in use. `falseticker`: contradicts the majority. `undecided`: valid, but no source is
 * selected. `kiss`: last response was a kiss-o'-death. `refused`: last response was unusable. `unreachable`: no response.
 */
export type ServerStatus = 'starting' | 'selected' | 'falseticker' | 'undecided' | 'kiss' | 'refused' | 'unreachable';

export interface ServerState {
  /** host:port as configured. */
  name: string;
  /** IP address and port, once known. */
  address?: string;
  status: ServerStatus;
  /** The last eight polls, the latest in the lowest bit: 1 where the poll gave a sample. */
  reach: number;
  stratum?: number;
  refid?: string;
  /** This server's time minus the selected time. */
  offsetMs?: number;
  /** Round trip. */
  delayMs?: number;
  /** Maximum error of the server's time, provided that it reports its own error correctly. */
  rootDistanceMs?: number;
  kissCode?: string;
  /** Why the server is unusable: a rejection reason or a system error message. */
  trouble?: string;
  pollMs: number;
  rejected: Record<string, number>;
}
