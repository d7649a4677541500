import { z } from 'zod';

/**
 * Which passwords of a device still count, retained under its topic `access`, which the device itself may not write: those issued in this
 * second (since 1970) or later. Each broker goes by it.
 */
export const deviceAccessSchema = z.object({ issuedSince: z.int().min(0) });
export type DeviceAccess = z.infer<typeof deviceAccessSchema>;
