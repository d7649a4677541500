import { z } from 'zod';

/**
 * A device lock-out, retained on its `access` topic, which the device cannot write. Brokers accept only passwords issued at or
 * after this Unix second.
 */
export const deviceAccessSchema = z.object({ issuedSince: z.int().min(0) });
export type DeviceAccess = z.infer<typeof deviceAccessSchema>;
