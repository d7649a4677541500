import { z } from 'zod';

/** When a fault occurs, and on what share of the devices. */
const common = {
  everyS: z.number().positive().optional().describe('Mean gap between occurrences (Poisson process).'),
  atS: z.number().min(0).optional().describe('Time of a single occurrence, instead of `everyS`.'),
  durationS: z.number().positive().describe('Length of each occurrence.'),
  share: z.number().min(0).max(1).default(1).describe('Fraction of the devices affected.'),
};

const valued = { ...common, metric: z.string().describe('Metric affected.') };

const faultSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('stuck').describe('The value freezes.'), ...valued }),
  z.strictObject({
    kind: z.literal('spike').describe('The value jumps up or down.'),
    ...valued,
    size: z.number().positive().describe("Height of the spike, in the metric's unit."),
  }),
  z.strictObject({
    kind: z.literal('drift').describe('The value drifts, then recovers.'),
    ...valued,
    perHour: z.number().describe("Drift per hour, in the metric's unit."),
  }),
  z.strictObject({ kind: z.literal('dropout').describe('No readings are produced; none count as lost.'), ...common }),
  z.strictObject({ kind: z.literal('outage').describe("A dropout that the fleet's devices share."), ...common }),
  z.strictObject({
    kind: z.literal('burst-loss').describe('Dropouts of a radio link. The defaults fit a lossy LoRaWAN link.'),
    chance: z.number().positive().max(1).default(0.33).describe('Probability that a burst follows a reading.'),
    tail: z.number().min(1).default(1.65).describe('A burst loses n or more readings with probability n^-tail.'),
    share: common.share,
  }),
  z.strictObject({
    kind: z.literal('error-value').describe('The probe fails to a fixed number.'),
    ...valued,
    value: z.number().describe('The number, such as -127 or 85.'),
  }),
  z.strictObject({
    kind: z.literal('battery-death').describe('`battery` falls to 0 and the device stops.'),
    ...common,
  }),
  z.strictObject({ kind: z.literal('duplicate').describe('Each reading is sent twice.'), ...common }),
  z.strictObject({ kind: z.literal('reorder').describe('Pairs of readings are swapped.'), ...common }),
]);
export type Fault = z.infer<typeof faultSchema>;

export const faultsSchema = z
  .array(faultSchema)
  .max(20)
  .default([])
  .superRefine((faults, context) => {
    faults.forEach((fault, index) => {
      if (fault.kind === 'burst-loss' || (fault.everyS === undefined) !== (fault.atS === undefined)) return;
      context.addIssue({
        code: 'custom',
        path: [index, 'everyS'],
        message: 'set exactly one of everyS and atS',
      });
    });
  });
