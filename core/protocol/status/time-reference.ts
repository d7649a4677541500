import { z } from 'zod';

const rejected = z.record(z.string(), z.number()).describe('Rejected datagrams, by reason.');
const [text, number] = [z.string().exactOptional(), z.number().exactOptional()];

const serverSchema = z.object({
  /** host:port as configured. */
  name: z.string(),
  /** IP address and port, once known. */
  address: text,
  /**
   * `starting`: no response yet. `selected`: in use. `falseticker`: contradicts the majority. `undecided`: valid, but no source is
   * selected. `kiss`: last response was a kiss-o'-death. `refused`: last response was unusable. `unreachable`: no response.
   */
  status: z.enum(['starting', 'selected', 'falseticker', 'undecided', 'kiss', 'refused', 'unreachable']),
  /** The last eight polls, the latest in the lowest bit: 1 where the poll gave a sample. */
  reach: z.number(),
  stratum: number,
  refid: text,
  /** This server's time minus the selected time. */
  offsetMs: number,
  /** Round trip. */
  delayMs: number,
  /** NTP's root distance: the maximum error of the server's time, provided that it reports its own error correctly. */
  rootDistanceMs: number,
  kissCode: text,
  /** Why the server is unusable: a rejection reason or a system error message. */
  trouble: text,
  pollMs: z.number(),
  rejected,
});

const sampleSchema = z.object({
  atMonotonicMs: z.number(),
  /** Unix time at atMonotonicMs. */
  utcMs: z.number(),
  /** Maximum error of utcMs, provided that the reference is correct. */
  uncertaintyMs: z.number(),
  /** For display: the NTP servers, or the daemon that disciplines the system clock. */
  source: z.string(),
});

/** An external time reference's current fault, if any, and the state of each source. */
export const timeReferenceSchema = z.object({
  kind: z.enum(['ntp', 'system']),
  /** The latest sample, however old. */
  lastSample: sampleSchema.exactOptional(),
  /** Stratum of the selected source, if any. An NTP server that follows it adds one. */
  stratum: number,
  fault: z.object({ code: z.string(), detail: z.string() }).exactOptional(),
  /** NTP servers, in configuration order. */
  servers: z.array(serverSchema),
  rejected,
});
export type TimeReferenceStatus = z.infer<typeof timeReferenceSchema>;
