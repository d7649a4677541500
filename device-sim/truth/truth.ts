import { z } from 'zod';
import type { FaultNote } from '../faults/index.ts';
import type { DevicePlan } from '../plan.ts';

/** A run's ground truth, one NDJSON line each: injected faults in true time, and clock errors. */
export const truthSchema = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('fault'),
    site: z.string(),
    device: z.string(),
    /** The scenario's fault kind, or `event` for a labelled event in a recording. */
    kind: z.string(),
    /** Absent if the fault affects no single metric. */
    metric: z.string().optional(),
    /** Wall time of the simulator's machine. */
    fromMs: z.number(),
    /** Null if the fault is permanent. */
    toMs: z.number().nullable(),
  }),
  z.object({
    type: z.literal('clock'),
    site: z.string(),
    device: z.string(),
    /** Wall time at which the clock was `offsetMs` ahead. */
    fromMs: z.number(),
    offsetMs: z.number(),
    ppm: z.number(),
    /** Clock steps; `atS` counts from `fromMs`. */
    jumps: z.array(z.object({ atS: z.number(), byMs: z.number() })).optional(),
  }),
]);
export type Truth = z.infer<typeof truthSchema>;
export type FaultTruth = Extract<Truth, { type: 'fault' }>;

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

export function truthOfClocks(site: string, plans: readonly DevicePlan[], startWallMs: number): Truth[] {
  return plans.flatMap(({ id: device, clockFault }) =>
    clockFault === undefined
      ? []
      : [{ type: 'clock', site, device, fromMs: Math.round(startWallMs), ...clockFault } as const],
  );
}
