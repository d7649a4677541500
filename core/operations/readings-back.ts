import { z } from 'zod';
import { objectOf, operation } from '../gateway-client/index.ts';
import type { Work } from './recovery.ts';

/** The result of `lattice restore --readings`. A reading counts if any of its values comes back. */
export interface ReadingsBack {
  dryRun: boolean;
  readings: number;
  otherPoints: number;
  devices: { device: string; readings: number; firstMs: number; lastMs: number }[];
  snapshots: number[];
  /** The number of losses from damage, and of those that remain. Absent for selected readings. */
  damage: { found: number; left: number } | undefined;
  warnings: string[];
}

/** A clock correction, which moved readings by `offsetMs` into this time range. */
export type Retiming = { offsetMs: number; fromMs: number; toMs: number };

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
    response: objectOf<Work & { result?: ReadingsBack; siteIds: string[]; timeZone: string; retimings: Retiming[] }>(),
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
