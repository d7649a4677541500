import type { Random } from '../../../../core/random/index.ts';

export interface SwimOptions {
  /** Of this gateway. */
  name: string;
  random: Random;
  /** Between two probes of this gateway, each of one other. Smaller finds the dead sooner, and sends more. */
  probePeriodMs: number;
  /** After which others are asked to ping the target. What is left of the period is for them; above the round trip of the network. */
  pingTimeoutMs: number;
  /** Others that are asked to ping a target that does not answer (k in SWIM). */
  indirectPings: number;
  /** The least time-out of a suspicion, in probe periods, times log10 of the number of members (alpha in Lifeguard). */
  suspicionPeriods: number;
  /** The time-out of a suspicion that nobody confirms, in least time-outs (beta in Lifeguard). */
  suspicionMaxFactor: number;
  /** Members that have to confirm a suspicion until its time-out is the least; fewer in a site of fewer. */
  confirmationsMax: number;
  /** Of those who hear of a suspicion so many, on average, probe the suspect next: it hears of it, or they confirm it. */
  checksPerSuspicion: number;
  /** From the moment at which the port of the suspect was seen to refuse: its process is dead, or starts again just now. */
  refusedTimeoutMs: number;
  /** The worst local health; periods and time-outs are stretched by one more than the local health (S in Lifeguard). */
  localHealthMax: number;
  /** Of a queue of updates that is not empty, to so many others. */
  gossipPeriodMs: number;
  gossipFanout: number;
  /** An update is sent so often, times the digits of the number of members (lambda in SWIM). */
  retransmitFactor: number;
  /** Updates that wait to be passed on. At the bound the one goes that was sent most often. */
  queueUpdatesMax: number;
  /** Updates of one message, in bytes. */
  updatesBytesMax: number;
  /** Pings of others' behalf that wait for an answer; one more is answered by a nack. */
  relaysMax: number;
  /** Between two exchanges of all that is held, each with one other. */
  syncPeriodMs: number;
  /** The same, until the first was answered. */
  syncRetryMs: number;
  /** Between two pings to members that are held for dead: whoever was cut off is found again. */
  deadPingPeriodMs: number;
  /** What is known of members that are not agreed any more is kept so long. */
  forgetMs: number;
  /** This process stood still when it is later than this. */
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

/** A relay gives up early enough for its nack to arrive in time. */
export const RELAY_SHARE = 0.8;

/** How often an update is sent by each member: lambda * ceil(log10(n + 1)). SWIM, section 4.1. */
export function retransmitLimit(members: number, factor: number): number {
  return factor * Math.ceil(Math.log10(members + 1));
}
