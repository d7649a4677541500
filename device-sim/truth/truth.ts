import { z } from 'zod';
import type { FaultNote } from '../faults/index.ts';
import type { DevicePlan } from '../plan.ts';

/**
 * What was really so, a line of NDJSON each, written beside the data of a run: what went wrong and when, by the true time,
 * and how far clocks were off.
 */
export const truthSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('fault'),
    site: z.string(),
    device: z.string(),
    /** As in the scenario; `event` for what was recorded beside a real sensor. */
    kind: z.string(),
    /** Left out: it is no matter of one metric. */
    metric: z.string().optional(),
    /** Wall ms of the machine that ran the fleet. */
    fromMs: z.number(),
    /** Null: for good. */
    toMs: z.number().nullable(),
  }),
  z.object({
    type: z.literal('clock'),
    site: z.string(),
    device: z.string(),
    /** Wall ms at which its clock was offsetMs ahead. */
    fromMs: z.number(),
    offsetMs: z.number(),
    ppm: z.number(),
    /** Seconds after fromMs, and by how much it was set. */
    jumps: z.array(z.object({ atS: z.number(), byMs: z.number() })).optional(),
  }),
]);
export type Truth = z.infer<typeof truthSchema>;
export type FaultTruth = Extract<Truth, { type: 'fault' }>;

/** startWallMs: of the fleet. */
export function truthOfFault(site: string, device: string, note: FaultNote, startWallMs: number): Truth {
  const { kind, metric, fromMs, toMs } = note;
  const wallMs = (elapsedMs: number): number => Math.round(startWallMs + elapsedMs);
  return {
    type: 'fault',
    site,
    device,
    kind,
    ...(metric === undefined ? {} : { metric }),
    fromMs: wallMs(fromMs),
    toMs: Number.isFinite(toMs) ? wallMs(toMs) : null,
  };
}

/** Of the clocks that have a fault. */
export function truthOfClocks(site: string, plans: readonly DevicePlan[], startWallMs: number): Truth[] {
  return plans.flatMap(({ id: device, clockFault }) =>
    clockFault === undefined
      ? []
      : [{ type: 'clock', site, device, fromMs: Math.round(startWallMs), ...clockFault } as const],
  );
}
