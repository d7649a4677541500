import type { Claim, Update } from './claim.ts';

/** Over what a message goes: a datagram, or the connection between the two gateways. */
export const PATHS = ['udp', 'tcp'] as const;
export type Path = (typeof PATHS)[number];

interface Common {
  /** The sender's own incarnation: each message says that its sender is alive. */
  incarnation: number;
  /** What rides along. */
  updates: Update[];
}

export type SwimMessage = Common &
  (
    | { type: 'ping'; sequence: number }
    /** Answers a ping, or a pingReq whose target has answered. */
    | { type: 'ack'; sequence: number }
    /** Asks a third member to ping the target. */
    | { type: 'pingReq'; sequence: number; target: string }
    /** Answers a pingReq whose target has not answered in time: the one who asked hears at least its helpers (Lifeguard). */
    | { type: 'nack'; sequence: number }
    | { type: 'gossip' }
    /** All that is held, or a part of it; who is asked answers with its own. */
    | { type: 'sync'; isAsking: boolean; members: Claim[] }
  );

export const SEQUENCE_END = 2 ** 32;
