import { z } from 'zod';

/** A device's self-description, retained on its `meta` topic. */
export const deviceMetaSchema = z.object({
  name: z.string().min(1).max(128),
  /** `lattice-sim`, `lattice-shim`, or the hardware vendor. */
  manufacturer: z.string().max(128).default('unknown'),
  model: z.string().max(128).default('unknown'),
  software: z.string().max(64).optional(),
  source: z.enum(['simulated', 'replay', 'sensor', 'unknown']).default('unknown'),
  area: z.string().max(128).optional(),
});

export type DeviceMeta = z.infer<typeof deviceMetaSchema>;

/** The manufacturer of the devices of `lattice sim`, which marks them as simulated. */
export const SIMULATOR = 'lattice-sim';
