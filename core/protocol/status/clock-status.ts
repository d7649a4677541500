import { z } from 'zod';
import { timeReferenceSchema } from './time-reference.ts';

/** A gateway's clock status: `GET /time`, and part of its status. Times are in ms. */
export const clockMemberStatusSchema = z.object({
  name: z.string(),
  /** `unmeasured`: no probe answered. `silent`: no clock report received. `joining`: not yet set. `apart`: disagrees with the others. */
  verdict: z.enum(['unmeasured', 'silent', 'joining', 'accepted', 'apart']),
  /** The transport of the last measurement. */
  path: z.enum(['udp', 'tcp', 'mqtt']).optional(),
  /** How far the member's clock is behind mesh time. */
  behindMs: z.number().optional(),
  uncertaintyMs: z.number().optional(),
  roundTripMsMin: z.number().optional(),
  /** The member's monotonic clock rate relative to the master's. */
  ratePpm: z.number().optional(),
  samples: z.number(),
  impossible: z.number(),
  contradictions: z.number(),
});
export type ClockMemberStatus = z.infer<typeof clockMemberStatusSchema>;

/** The averaging of one Berkeley round. Offsets are from the master's time before the round. */
const clockAverageSchema = z.object({
  round: z.number(),
  /** The mean of the clocks that are not outliers. Absent if no majority of them agreed. */
  averageMs: z.number().optional(),
  clocks: z.array(z.object({ name: z.string(), offsetMs: z.number(), isOutlier: z.boolean() })),
});
export type ClockAverage = z.infer<typeof clockAverageSchema>;

export const clockStatusSchema = z
  .object({
    /**
     * `none`: not synchronised. `relative`: synchronised with the other gateways only. `absolute`: with UTC from an external
     * reference.
     */
    kind: z.enum(['none', 'relative', 'absolute']),
    /** Mesh time at the request. The uncertainty is absent while unknown. */
    ms: z.number(),
    uncertaintyMs: z.number().optional(),
    /** Mesh time minus the system clock. */
    aheadOfWallMs: z.number(),
    /** Why mesh time may be wrong: `implausible`, `unsynchronized`, `behind` or `disagrees`. */
    doubt: z.string().optional(),
    /** An operator set mesh time, so it does not follow the system clocks. */
    isPinned: z.boolean(),
    master: z.string().optional(),
    term: z.number(),
    round: z.number(),
    frequencyPpm: z.number(),
    behindMs: z.number(),
    correctionMs: z.number().optional(),
    steps: z.number(),
    isSettled: z.boolean(),
    /** Whether the uncertainty exceeds `time.uncertaintyMsMax`. */
    isAlarmed: z.boolean(),
    uncertaintyMsMax: z.number(),
    /** Rounds in which no majority of the clocks agreed. */
    disagreements: z.number(),
    /** Rejected messages and probes, by reason. */
    refused: z.record(z.string(), z.number()),
    /** Empty except on the master. */
    members: z.array(clockMemberStatusSchema),
    /** Only on the master, and only if its last round averaged the clocks instead of following a reference. */
    lastAverage: clockAverageSchema.optional(),
    /** The status of this gateway's external time reference, if any. An unreadable one becomes null, so that the rest is still shown. */
    reference: timeReferenceSchema.nullable().catch(null).optional(),
  })
  .meta({ id: 'ClockStatus' });
export type ClockStatus = z.infer<typeof clockStatusSchema>;
