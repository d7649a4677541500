import { z } from 'zod';

const serverSchema = z.object({
  /** host:port as configured. */
  name: z.string(),
  /** `selected`, `falseticker`, `unreachable` and so on. */
  status: z.string(),
  stratum: z.number().optional(),
  /** This server's time minus the selected time. */
  offsetMs: z.number().optional(),
  /** Round trip. */
  delayMs: z.number().optional(),
  /** NTP's root distance: the server's maximum error. */
  rootDistanceMs: z.number().optional(),
  /** Why the server is unusable. */
  trouble: z.string().optional(),
});

/** The displayed fields of `reference` in a ClockStatus. */
export const timeReferenceSchema = z.object({
  kind: z.string(),
  stratum: z.number().optional(),
  lastSample: z.object({ source: z.string(), uncertaintyMs: z.number() }).optional(),
  fault: z.object({ code: z.string(), detail: z.string() }).optional(),
  servers: z.array(serverSchema).default([]),
});
export type TimeReferenceStatus = z.infer<typeof timeReferenceSchema>;
