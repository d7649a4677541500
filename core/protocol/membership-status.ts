import { z } from 'zod';

const count = z.number();

/** How a gateway sees another: `suspect` has not answered, `dead` has not answered for long, `left` has said that it stops. */
export const memberStateSchema = z.enum(['alive', 'suspect', 'dead', 'left']);

export const foundGatewaySchema = z.object({
  name: z.string(),
  /** Where it could be connected to, host:port. */
  address: z.string(),
  by: z.enum(['mdns', 'seed']),
  seenAgoMs: count,
});

/** What a gateway knows of who is there: a part of its status. */
export const membershipStatusSchema = z.object({
  /** Where it takes datagrams, UDP. */
  port: z.int().optional(),
  /** Of this gateway: how often it had to contradict, more or less. */
  incarnation: count,
  /** How well this gateway itself does: 0 is well, 8 is worst, and it waits so many times longer. */
  localHealth: count,
  /** Those that are agreed on, this one among them. */
  members: z.array(
    z.object({
      name: z.string(),
      state: memberStateSchema,
      incarnation: count,
      /** Since when it is in that state, or agreed on. */
      forMs: count,
      /** Since something came from itself. */
      heardAgoMs: count.optional(),
    }),
  ),
  /** Gateways that were found and are not agreed on. */
  found: z.array(foundGatewaySchema),
  counters: z.record(z.string(), count),
  /** Packets that were refused, by reason. */
  refused: z.record(z.string(), count),
});
export type MembershipStatus = z.infer<typeof membershipStatusSchema>;
