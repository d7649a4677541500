import type { Unsubscribe } from '../../cluster/transport/index.ts';

/** The transports over which a peer's clock can be measured, most accurate first. */
export const PROBE_PATHS = ['udp', 'tcp', 'mqtt'] as const;
export type ProbePathName = (typeof PROBE_PATHS)[number];

/**
 * One probe and its reply, as NTP's four timestamps (RFC 5905, section 8), in ms of CLOCK_MONOTONIC: t1 (sent) and t4 (received)
 * on our clock, t2 (received) and t3 (sent) on the peer's.
 */
export interface Exchange {
  /** Name of a gateway in our site. */
  peer: string;
  /** Boot id of the peer's process. When it changes, earlier measurements of the peer's clock are invalid. */
  boot: string;
  path: ProbePathName;
  t1Ms: number;
  t2Ms: number;
  t3Ms: number;
  t4Ms: number;
}

/** The UDP probe address of a gateway in our site. The other paths need only the name. */
export interface ProbePeer {
  name: string;
  host: string;
  port: number;
}

export const REFUSAL_REASONS = [
  /** Not a valid probe packet; the detail names the invalid part. */
  'malformed',
  /** The HMAC does not match our site's key. */
  'forged',
  /** A duplicate probe or reply. */
  'replayed',
  /** A reply that matches none of our probes. */
  'unasked',
  /** A reply from the wrong peer, or a packet delivered by a peer other than its sender. */
  'wrongPeer',
  /** A reply after the timeout. */
  'late',
  /** A reply whose processing time is negative or longer than the round trip. */
  'impossible',
  /** The sender is not a configured peer. */
  'unknownPeer',
  /** Addressed to another gateway. */
  'misdirected',
  'tooMany',
] as const;
export type RefusalReason = (typeof REFUSAL_REASONS)[number];

/** Rejected packets with the same reason, address and claimed sender. */
export interface Refusal {
  reason: RefusalReason;
  detail: string;
  /** host:port, or the path's equivalent. */
  address: string;
  /** The claimed sender as `site/name`, if the packet names one. */
  claims: string | undefined;
  count: number;
  /** Monotonic time of the latest packet. */
  lastMs: number;
}

/** Probe totals since startup. */
export interface ProbeCounters {
  probesSent: number;
  /** Probes not sent: unknown peer, no address, no connection, or too many in flight. */
  notSent: number;
  /** Replies that yielded a clock measurement (an Exchange). */
  exchanges: number;
  unanswered: number;
  /** Incoming probes that were answered. */
  answered: number;
  /** Valid replies discarded because either end's event loop lagged when timestamping the receipt. */
  rejectedLag: number;
  refused: Record<RefusalReason, number>;
}

/** Probes that timed out or could not be sent. */
export interface Unanswered {
  peer: string;
  path: ProbePathName;
  probes: number;
}

/** Measures peers' clocks over one path and answers their probes. */
export interface ProbeSource {
  setPeers(peers: readonly ProbePeer[]): void;
  /** Sends `count` probes, spacingMs apart. The rest of an earlier burst to the same peer is cancelled and counted as notSent. */
  probe(peer: string, count: number, spacingMs: number): void;
  onExchange(listener: ExchangeListener): Unsubscribe;
  onUnanswered(listener: UnansweredListener): Unsubscribe;
}

export type ExchangeListener = (exchange: Exchange) => void;
export type UnansweredListener = (unanswered: Unanswered) => void;
