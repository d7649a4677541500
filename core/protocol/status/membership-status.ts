import { z } from 'zod';

const count = z.number();

/** `suspect`: not responding. `dead`: not responding for a long time. `left`: announced its shutdown. */
export const memberStateSchema = z.enum(['alive', 'suspect', 'dead', 'left']);

export const foundGatewaySchema = z.object({
  name: z.string(),
  /** host:port. */
  address: z.string(),
  by: z.enum(['mdns', 'seed']),
  seenAgoMs: count,
});

/** The failure detector's view, as part of a gateway's status. */
export const membershipStatusSchema = z.object({
  /** The UDP port. */
  port: z.int().optional(),
  /** This gateway's incarnation; roughly how often it has refuted a suspicion. */
  incarnation: count,
  /** The local health multiplier for timeouts, from 0 (healthy) to 8. */
  localHealth: count,
  /** The cluster's members, including this gateway. */
  members: z.array(
    z.object({
      name: z.string(),
      state: memberStateSchema,
      incarnation: count,
      /** Time in this state, or since the member was added. */
      forMs: count,
      /** Time since the last packet directly from the member. */
      heardAgoMs: count.optional(),
    }),
  ),
  /** Discovered gateways that are not members. */
  found: z.array(foundGatewaySchema),
  counters: z.record(z.string(), count),
  /** Rejected packets, by reason. */
  refused: z.record(z.string(), count),
});
export type MembershipStatus = z.infer<typeof membershipStatusSchema>;
