import { z } from 'zod';

/**
 * What an operator asks of a device: JSON to `mesh/v1/{site}/{device}/cmd`. The answer comes under `mesh/v1/{site}/{device}/reply`.
 * Who gets none asks again with the same id, as often as need be: the device does once what was asked once.
 */
export const deviceCommandSchema = z.object({
  /** Chosen by who asks; the answer carries it. */
  id: z.string().min(1).max(64),
  method: z.string().min(1).max(64),
  /** What the method takes. */
  params: z.record(z.string(), z.unknown()).default({}),
  /** Epoch ms. It is not begun later: something on the way may have held it back. */
  notAfter: z.int().exactOptional(),
});
export type DeviceCommand = z.infer<typeof deviceCommandSchema>;

export const deviceReplySchema = z.union([
  z.object({ id: z.string(), result: z.unknown() }),
  /** The code is one of core/errors/codes.ts where the device is of ours. */
  z.object({ id: z.string(), code: z.string(), reason: z.string() }),
]);
export type DeviceReply = z.infer<typeof deviceReplySchema>;
