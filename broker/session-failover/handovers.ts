import { createHash } from 'node:crypto';
import { z } from 'zod';
import { Notes } from './notes.ts';
import type { FailoverParts } from './parts.ts';

/** The client's connection to a lost broker, made before `stampMs`, is over, and its will has been dealt with. */
const handoverSchema = z.object({
  key: z.string(),
  stampMs: z.number(),
  /** The broker must discard its session, as after a clean start. */
  hasSessionMoved: z.boolean(),
  /** The stand-in has the session as of this position of the broker's journal. */
  adoptedUntil: z.number().optional(),
  /** Set if the client has not moved: the claim of the connection whose will the stand-in has published, and that will's timestamp. */
  published: z.object({ claimMs: z.number(), stampMs: z.number() }).optional(),
});
export type Handover = z.infer<typeof handoverSchema>;
export type Handovers = Notes<Handover>;

/**
 * Opens the list of connections that ended while their broker was offline. When that broker returns, it reads the list so as not to publish
 * their wills again, and deletes its entries.
 */
export function openHandovers({ store, config }: FailoverParts): Handovers {
  return new Notes(store, config.site, 'handovers', handoverSchema);
}

export function handoverName(broker: string, key: string): string {
  return `${broker}/${createHash('sha256').update(key).digest('base64url').slice(0, 22)}`;
}
