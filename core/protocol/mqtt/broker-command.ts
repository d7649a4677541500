import { z } from 'zod';

/**
 * An operator's command to one broker: JSON on `mesh/v1/{site}/{broker}/cmd`, answered on `…/reply`. It must be published at that
 * broker, because forwarding loses the publisher's identity. All methods are idempotent.
 */
export const brokerCommandSchema = z.object({
  /** Chosen by the caller, and echoed in the reply. */
  id: z.string().min(1).max(64),
  /** `drain` refuses new clients and moves existing ones; `undrain` reverses that. */
  method: z.enum(['drain', 'undrain']),
});
export type BrokerCommand = z.infer<typeof brokerCommandSchema>;

/** A draining broker's progress in moving its sessions to other brokers. The fields are absent if the broker is not draining. */
const sessionsLeftSchema = z.object({
  /** How many persistent sessions of offline clients this draining broker has yet to move to other brokers. */
  sessionsLeft: z.int().min(0).optional(),
  sessionsConnected: z.int().min(0).optional(),
  /** Why none of the sessions counted in `sessionsLeft` can move. Absent if any can. */
  obstacle: z.string().optional(),
});
export type SessionsLeft = z.infer<typeof sessionsLeftSchema>;

export const brokerReplySchema = z.union([
  z.object({
    id: z.string(),
    isDraining: z.boolean(),
    /** Clients that still have to leave, excluding links, operators and consoles. */
    clientsLeft: z.int().min(0),
    ...sessionsLeftSchema.shape,
  }),
  z.object({ id: z.string(), code: z.string(), reason: z.string() }),
]);
export type BrokerReply = z.infer<typeof brokerReplySchema>;
