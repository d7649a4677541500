import { z } from 'zod';
import { anyJson } from '../any-json.ts';

/**
 * A call to a device: JSON on `mesh/v1/{site}/{device}/cmd`, answered on `…/reply`. Callers retry with the same id; the device
 * executes each id once.
 */
export const deviceCommandSchema = z.object({
  /** Chosen by the caller, and echoed in the reply. */
  id: z.string().min(1).max(64),
  method: z.string().min(1).max(64),
  params: z.record(z.string(), anyJson).default({}),
  /** The deadline for starting the call, in Unix ms, in case delivery was delayed. */
  notAfter: z.int().exactOptional(),
});
export type DeviceCommand = z.infer<typeof deviceCommandSchema>;

export const deviceReplySchema = z.union([
  z.object({ id: z.string(), result: anyJson }),
  /** Lattice devices use the codes in core/base/errors/codes.ts. */
  z.object({ id: z.string(), code: z.string(), reason: z.string() }),
]);
export type DeviceReply = z.infer<typeof deviceReplySchema>;
