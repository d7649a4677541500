import type { Random } from '../../../../core/base/random/index.ts';

export interface SwimOptions {
  /** Name of this gateway. */
  name: string;
  random: Random;
  /** When non-SWIM traffic, such as a Raft heartbeat, last arrived from a member. The member then needs no probe for one probe period. */
  heardAtMs?: (name: string) => number | undefined;
  /** Interval between probes, each of one member. Smaller detects failures sooner and sends more traffic. */
  probePeriodMs: number;
  /** Time before indirect pings start, which get the rest of the period. Must exceed the network round trip. */
  pingTimeoutMs: number;
  /** Members asked to ping an unresponsive target (k in SWIM). */
  indirectPings: number;
  /** Minimum suspicion timeout in probe periods, multiplied by log10 of the member count (alpha in Lifeguard). */
  suspicionPeriods: number;
  /** Timeout of an unconfirmed suspicion, as a multiple of the minimum (beta in Lifeguard). */
  suspicionMaxFactor: number;
  /** Confirmations that reduce a suspicion's timeout to the minimum; fewer in a small site. */
  confirmationsMax: number;
  /** How many members, on average, probe a member on hearing that it is suspected. A probe prompts a refutation or confirms it. */
  checksPerSuspicion: number;
  /** Suspicion timeout after the suspect's port refused a connection, meaning that its process is dead or restarting. */
  refusedTimeoutMs: number;
  /** Maximum local health score; periods and timeouts are multiplied by score + 1 (S in Lifeguard). */
  localHealthMax: number;
  /** While updates are queued, they are sent to `gossipFanout` members at this interval. */
  gossipPeriodMs: number;
  gossipFanout: number;
  /** Transmissions per update, multiplied by the number of digits in the member count (lambda in SWIM). */
  retransmitFactor: number;
  /** Maximum queued updates. When full, the most often sent one is dropped. */
  queueUpdatesMax: number;
  /** Size limit for the updates in one message. */
  updatesBytesMax: number;
  /** Maximum pending indirect pings for other members; further requests get a nack. */
  relaysMax: number;
  /** Interval between full-state syncs, each with one member. */
  syncPeriodMs: number;
  /** Interval between full-state syncs until the first one is answered. */
  syncRetryMs: number;
  /** Interval between pings to dead members, which rediscover them after a partition. */
  deadPingPeriodMs: number;
  /** How long the state of a removed member is kept. */
  forgetMs: number;
  /** If a tick fires more than this late, the process is considered to have stalled. */
  lateMsMax: number;
}

export const SWIM_DEFAULTS: Omit<SwimOptions, 'name' | 'random'> = {
  probePeriodMs: 250,
  pingTimeoutMs: 100,
  indirectPings: 3,
  suspicionPeriods: 3,
  suspicionMaxFactor: 6,
  confirmationsMax: 3,
  checksPerSuspicion: 5,
  refusedTimeoutMs: 500,
  localHealthMax: 8,
  gossipPeriodMs: 100,
  gossipFanout: 3,
  retransmitFactor: 4,
  queueUpdatesMax: 1_024,
  updatesBytesMax: 860,
  relaysMax: 1_024,
  syncPeriodMs: 30_000,
  syncRetryMs: 500,
  deadPingPeriodMs: 1_000,
  forgetMs: 60_000,
  lateMsMax: 100,
};

/** Fraction of the ping timeout for which a member waits on an indirect ping, so that its nack still reaches the requester in time. */
export const RELAY_SHARE = 0.8;

/** Transmissions of an update by each member: lambda * ceil(log10(n + 1)). SWIM, section 4.1. */
export function retransmitLimit(members: number, factor: number): number {
  return factor * Math.ceil(Math.log10(members + 1));
}
