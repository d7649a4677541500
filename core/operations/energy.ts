import { z } from 'zod';
import { ROLES } from '../history/energy/meters.ts';
import { meshName } from './devices.ts';

const key = z.object({ device: meshName, metric: z.string().min(1, 'name a meter as DEVICE:METRIC').max(256) });
export const meterSchema = key.extend({
  role: z.enum(ROLES),
  parent: key.optional().describe('A meter of the same role that also counts what this one counts.'),
});
