import { createHash } from 'node:crypto';
import { z } from 'zod';
import { Notes } from './notes.ts';
import type { FailoverParts } from './parts.ts';

/** The client's connection to a lost broker, made before `stampMs`, is over, and its will has been dealt with. */
const handoverSchema = z.object({ key: z.string(), stampMs: z.number(), hasSessionMoved: z.boolean() });
export type Handovers = Notes<z.infer<typeof handoverSchema>>;

/** Connections that ended while their broker was offline, so that it does not publish their wills again. It deletes each entry. */
export function openHandovers({ store, config }: FailoverParts): Handovers {
  return new Notes(store, config.site, 'handovers', handoverSchema);
}

export function handoverName(broker: string, key: string): string {
  return `${broker}/${createHash('sha256').update(key).digest('base64url').slice(0, 22)}`;
}
