import { z } from 'zod';
import { tryParseJson } from '../../../core/bytes/index.ts';
import { STEP_CAUSES } from '../../../core/time/index.ts';

/*
 * What master and members tell each other, on the gateways' transport or, where there is none, by MQTT. What is measured goes another
 * way: by probes, see ../probe.
 */

const finite = z.number();
const ppm = z.number().min(0).max(1e6);
/** Monotonic clocks count from the start of a machine: a thousand years are too many. */
const monotonic = z.number().min(-1e13).max(1e13);
const wall = z.number().min(-1e15).max(1e15);
const rate = z.number().min(0.99).max(1.01);
const kind = z.enum(['none', 'relative', 'absolute']);
const boot = z.string().min(1).max(64);
const term = z.number().min(0);
const round = z.int().min(0);
/** Names the beginning of a mesh's time: times of two beginnings have nothing to do with each other. */
const epoch = z.string().min(1).max(200);

/** The master wants to know how a member's clock goes. */
const askSchema = z.object({ type: z.literal('ask'), term, round });

/** How a member's clock goes, over its own monotonic clock: see SlewedClock.stretch. */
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
  /** Of its clock at stretch.atMs or later; null while nothing is known. */
  uncertaintyMs: z.number().min(0).nullable(),
  /** The term of the master that it follows; -1 while it follows none. */
  followedTerm: z.number(),
  /** Its system clock minus its monotonic clock, and whether that time is evidently wrong. Absent in 0.2.0, like `isPinned`. */
  system: z.object({ aheadMs: wall, isSuspect: z.boolean() }).optional(),
  /** Whether an operator set the time that it shows. */
  isPinned: z.boolean().optional(),
});

/** The master tells a member the mesh's time, in terms of that member's monotonic clock, so that it may arrive late or twice. */
const adjustSchema = z.object({
  type: z.literal('adjust'),
  term,
  round,
  /** Of the member that it was made for. */
  boot,
  target: z.object({ atMs: monotonic, shownMs: wall, rate }),
  quality: z.object({
    kind: z.enum(['relative', 'absolute']),
    uncertaintyMs: z.number().min(0),
    growthPpm: ppm,
    wanderPpmPerS: ppm,
  }),
  epoch,
  /** Whether the rate of the mesh's time has been averaged over the members for long enough to stay. */
  isSettled: z.boolean(),
  /** What the member's clock was behind when it reported; what it is corrected by. For people. */
  correctionMs: finite.optional(),
  /** Counts the steps of mesh time. */
  stepCount: z.int().min(0),
  /** Of the last step. Absent in 0.2.0, like the fields below. */
  stepCause: z.enum(STEP_CAUSES).optional().catch(undefined),
  /** Whether an operator set the time, which the system clocks then do not move. */
  isPinned: z.boolean().optional(),
  /** Why the system clocks do not confirm the time. */
  doubt: z.enum(['behind', 'disagrees']).optional().catch(undefined),
});

export const clockMessageSchema = z.discriminatedUnion('type', [askSchema, reportSchema, adjustSchema]);
export type ClockMessage = z.infer<typeof clockMessageSchema>;
export type Ask = z.infer<typeof askSchema>;
export type Report = z.infer<typeof reportSchema>;
export type Adjust = z.infer<typeof adjustSchema>;

export function encodeClockMessage(message: ClockMessage): Buffer {
  return Buffer.from(JSON.stringify(message));
}

/** Undefined when it is no such message. */
export function decodeClockMessage(bytes: Uint8Array): ClockMessage | undefined {
  return tryParseJson(bytes, clockMessageSchema);
}
