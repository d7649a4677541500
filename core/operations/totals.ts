import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';

const counts = z.object({
  total: z.int().describe('Also counts the devices that are put away.'),
  online: z.int(),
  silent: z.int(),
  offline: z.int(),
  never: z.int().describe('Devices that have sent no reading.'),
  alarm: z.int().describe('Devices with a firing alert, whatever their state.'),
  urgent: z.int().describe('Those of them with a critical alert about a value, which is not silenced.'),
});
export type DeviceCounts = z.output<typeof counts>;

const totals = counts.extend({
  tests: z.int().describe('Simulated devices without a location.'),
  locationCount: z.int(),
  locations: z.array(counts.extend({ name: z.string().describe('Empty for the devices without a location.') })),
});
export type DeviceTotals = z.output<typeof totals>;

export const pageQuery = z.object({
  limit: z.coerce.number().int().min(0).max(1_000).default(100),
  offset: z.coerce.number().int().min(0).default(0),
});

export const TOTALS = {
  get: operation('GET /device-totals', 'Count the devices by state, in all and for each location, worst first.', {
    scope: 'filter',
    console: true,
    query: pageQuery,
    response: totals,
  }),
  locations: operation('GET /device-locations', 'The locations that devices were given, in each spelling.', {
    scope: 'filter',
    console: true,
    response: z.array(z.string()),
  }),
  alarms: operation('GET /device-alarms', 'The devices with a firing alert, most urgent first.', {
    scope: 'filter',
    console: true,
    response: z.object({ devices: z.array(z.string()) }),
  }),
};
