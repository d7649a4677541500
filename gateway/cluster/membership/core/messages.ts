import type { Claim, Update } from './claim.ts';

/** A message travels as a datagram or over the connection between two gateways. */
const PATHS = ['udp', 'tcp'] as const;
export type Path = (typeof PATHS)[number];

interface Common {
  /** The sender's incarnation. Every message implies that its sender is alive. */
  incarnation: number;
  /** Piggybacked gossip. */
  updates: Update[];
}

export type SwimMessage = Common &
  (
    | { type: 'ping'; sequence: number }
    /** Answers a ping, or a pingReq whose target has answered. */
    | { type: 'ack'; sequence: number }
    /** Asks a third member to ping the target. */
    | { type: 'pingReq'; sequence: number; target: string }
    /** Answers a pingReq whose target timed out, which shows the requester that it can at least reach its helpers (Lifeguard). */
    | { type: 'nack'; sequence: number }
    | { type: 'gossip' }
    /** The full member table, or part of it. With isAsking, the receiver replies with its own. */
    | { type: 'sync'; isAsking: boolean; members: Claim[] }
  );

export const SEQUENCE_END = 2 ** 32;
