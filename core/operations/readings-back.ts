import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { workSchema } from './recovery.ts';

/** The result of `lattice restore --readings`. A reading counts if any of its values comes back. */
const readingsBackSchema = z.object({
  dryRun: z.boolean(),
  readings: z.number(),
  otherPoints: z.number(),
  devices: z.array(z.object({ device: z.string(), readings: z.number(), firstMs: z.number(), lastMs: z.number() })),
  snapshots: z.array(z.number()),
  damage: z
    .object({ found: z.number(), left: z.number() })
    .optional()
    .describe('The number of losses from damage, and of those that remain. Absent for selected readings.'),
  warnings: z.array(z.string()),
});
export type ReadingsBack = z.output<typeof readingsBackSchema>;

/** A clock correction, which moved readings by `offsetMs` into this time range. */
const retimingSchema = z.object({ offsetMs: z.number(), fromMs: z.number(), toMs: z.number() });
export type Retiming = z.output<typeof retimingSchema>;

const line = z.string().regex(/^\P{Cc}{1,1024}$/u, 'must be one line');
const selection = z.strictObject({
  source: line.optional().describe("A folder of snapshots on the node. Default: the scheduled backups' destination."),
  device: z.array(line).min(1).max(1_000).optional().describe('Present names or `*` patterns.'),
  from: line.optional(),
  to: line.optional(),
});
const audited = { access: 'admin', isSelfAudited: true } as const;

export const READINGS_BACK = {
  start: operation(
    'POST /restore/readings',
    'Start to bring back the selected readings, or else those that damage took.',
    {
      ...audited,
      console: true,
      audit: 'restore.readings.start',
      body: selection.extend({ dryRun: z.boolean().default(false) }),
    },
  ),
  state: operation('GET /restore/readings', "That run's result, and the ids that this site's snapshots may have.", {
    access: 'admin',
    console: true,
    response: workSchema.extend({
      result: readingsBackSchema.exactOptional(),
      siteIds: z.array(z.string()),
      timeZone: z.string(),
      retimings: z.array(retimingSchema),
    }),
  }),
  audit: operation(
    'POST /restore/readings/audit',
    'Record that the caller is about to write readings from snapshots.',
    {
      ...audited,
      audit: 'restore.readings',
      body: selection.extend({ readings: z.int().min(0) }),
    },
  ),
};
