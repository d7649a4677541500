import type { Claim, Update } from './claim.ts';

/** A message travels as a datagram or over the connection between two gateways. */
const PATHS = ['udp', 'tcp'] as const;
export type Path = (typeof PATHS)[number];

interface Common {
  /** The sender's SWIM incarnation number. Every message implies that its sender is alive at that incarnation. */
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
    /** Answers a pingReq whose target timed out. It shows the requester that its own network still works (Lifeguard). */
    | { type: 'nack'; sequence: number }
    | { type: 'gossip' }
    /** The full member table, or part of it. With isAsking, the receiver replies with its own. */
    | { type: 'sync'; isAsking: boolean; members: Claim[] }
  );

export const SEQUENCE_END = 2 ** 32;
