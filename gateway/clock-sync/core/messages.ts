import { z } from 'zod';
import { tryParseJson } from '../../../core/base/bytes/index.ts';
import { STEP_CAUSES } from '../../../core/base/time/index.ts';

/*
 * Messages between master and members, sent over the gateway transport or, failing that, MQTT. Measurements use probes: see
 * ../probe.
 */

const finite = z.number();
const ppm = z.number().min(0).max(1e6);
/** Monotonic clocks count from boot, so about 300 years is a generous limit. */
const monotonic = z.number().min(-1e13).max(1e13);
const wall = z.number().min(-1e15).max(1e15);
const rate = z.number().min(0.99).max(1.01);
const kind = z.enum(['none', 'relative', 'absolute']);
const boot = z.string().min(1).max(64);
const term = z.number().min(0);
const round = z.int().min(0);
/** Identifies the origin of a mesh time. Times from different epochs are not comparable. */
const epoch = z.string().min(1).max(200);

const askSchema = z.object({ type: z.literal('ask'), term, round });

/** A member's report to the master: its mesh clock as a function of its monotonic clock (see SlewedClock.stretch). */
const reportSchema = z.object({
  type: z.literal('report'),
  term,
  round,
  boot,
  stretch: z.object({
    atMs: monotonic,
    shownMs: wall,
    rate,
    slew: finite.min(-0.01).max(0.01),
    slewUntilMs: monotonic,
  }),
  kind,
  epoch: epoch.optional(),
  /** Uncertainty of the member's clock at stretch.atMs or later; null if unknown. */
  uncertaintyMs: z.number().min(0).nullable(),
  /** The term of the master that the member follows; -1 if none. */
  followedTerm: z.number(),
  /** The member's system clock minus its monotonic clock, and whether it is evidently wrong. */
  system: z.object({ aheadMs: wall, isSuspect: z.boolean() }),
  /** Whether an operator set the member's time. */
  isPinned: z.boolean(),
});

/** The master's correction: mesh time as a function of the member's monotonic clock, so it may safely arrive late or twice. */
const adjustSchema = z.object({
  type: z.literal('adjust'),
  term,
  round,
  /** Boot id of the receiving member. */
  boot,
  target: z.object({ atMs: monotonic, shownMs: wall, rate }),
  quality: z.object({
    kind: z.enum(['relative', 'absolute']),
    uncertaintyMs: z.number().min(0),
    growthPpm: ppm,
    wanderPpmPerS: ppm,
  }),
  epoch,
  /** Whether the rate of mesh time has been averaged over the members long enough to be stable. */
  isSettled: z.boolean(),
  /** How far the member's clock was behind when it reported. For display only. */
  correctionMs: finite.optional(),
  /** How often mesh time has been stepped (set abruptly instead of slewed). */
  stepCount: z.int().min(0),
  /** Cause of the last step, if there was one. */
  stepCause: z.enum(STEP_CAUSES).optional(),
  /** Whether an operator set the time. If so, mesh time is not corrected towards the members' system clocks. */
  isPinned: z.boolean(),
  /** Why the members' system clocks do not confirm mesh time; absent if they do. */
  doubt: z.enum(['behind', 'disagrees']).optional(),
});

export const clockMessageSchema = z.discriminatedUnion('type', [askSchema, reportSchema, adjustSchema]);
export type ClockMessage = z.infer<typeof clockMessageSchema>;
export type Report = z.infer<typeof reportSchema>;
export type Adjust = z.infer<typeof adjustSchema>;

export function encodeClockMessage(message: ClockMessage): Buffer {
  return Buffer.from(JSON.stringify(message));
}

export function decodeClockMessage(bytes: Uint8Array): ClockMessage | undefined {
  return tryParseJson(bytes, clockMessageSchema);
}
