import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { QUANTITIES } from '../history/costs/prices.ts';
import { ROLES } from '../history/meters.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { meshName } from './devices.ts';
import { mayWait } from './limits.ts';

const key = z.object({ device: meshName, metric: z.string().min(1, 'name a meter as DEVICE:METRIC').max(256) });
const date = z.iso
  .date('must be a date such as 2026-01-01')
  .regex(/^2[01]/, 'must be from the years 2000 to 2199')
  .optional();
export const meterSchema = key.extend({
  role: z.enum(ROLES),
  parent: key.optional().describe('A meter of the same role that also counts what this one counts.'),
  retired: date.describe('The day of its last reading, if it was taken out.'),
});

const response = z.object({ meters: z.array(recordSchema('Meter', meterSchema.shape)) }).meta({ id: 'Meters' });
const read = { console: true, scope: 'filter' } as const;
const change = { access: 'admin', console: true, isSelfAudited: true, query: revisionQuery, response } as const;

const amount = z.number().nullable();
const line = key.partial().extend({
  kind: z.enum(['grid', 'solar', 'export', 'charge', 'discharge', 'used', 'metered', 'meter', 'rest']),
  depth: z.number().optional().describe('Of a meter or a rest: the number of meters above it.'),
  amount: amount.describe('Null if unknown. A rest is negative if submeters count more than their supply.'),
  notes: z.array(z.string()),
  bars: z.array(amount),
});
const charge = key.extend({
  kind: z.enum(['use', 'standing', 'credit']),
  amount: z.number().describe('In the unit `per`; of a standing charge, in days.'),
  per: z.string(),
  price: amount.describe('Null for a market price.'),
  cost: z.number(),
  currency: z.string(),
});
const section = z.object({
  quantity: z.enum(QUANTITIES),
  unit: z.string(),
  lines: z.array(line),
  costs: z
    .array(z.object({ currency: z.string(), total: z.number(), standing: z.number(), credit: z.number() }))
    .describe('Empty if the cost is unknown.'),
  costNotes: z.array(z.string()),
  bill: z.array(charge).default([]).describe('The lines that add up to `costs`.'),
  missing: z.array(key).default([]).describe('The grid, export, solar and battery meters that lack readings.'),
});
const balance = z
  .object({ startsMs: z.array(z.number()), untilMs: z.number(), sections: z.array(section) })
  .meta({ id: 'EnergyBalance' });
export type Line = z.output<typeof line>;
export type Section = z.output<typeof section>;
export type Balance = z.output<typeof balance>;

export const METERS = {
  list: operation('GET /meters', 'List the meters that have a role.', { ...read, response }),
  set: operation('POST /meters', "Set a meter's role and parent.", {
    ...change,
    audit: 'meter.set',
    body: meterSchema
      .extend({
        unit: z.string().min(1).max(32).optional().describe('Sets the unit of a metric that has none.'),
        mayWait,
      })
      .strict(),
  }),
  remove: operation('POST /meters/remove', "Remove a meter's role.", {
    ...change,
    audit: 'meter.remove',
    body: key.strict(),
  }),
  balance: operation('GET /energy', 'The [energy balance](../energy.md) of a period, and of the one before.', {
    ...read,
    query: z.strictObject({
      period: z.enum(['day', 'month', 'year']).optional().describe('Default: month.'),
      date: date.describe('Any day of the period. Default: today.'),
      from: date.describe('The first day of any other period, instead of `period` and `date`.'),
      to: date.describe('The day after its last. Default: tomorrow.'),
      through: date.describe('Its last day, instead of `to`.'),
    }),
    response: response.extend({
      timeZone: z.string(),
      toMs: z.number().describe('The end of the period. While it lasts, both balances stop at their `untilMs`.'),
      current: balance,
      previous: balance,
      warnings: z.array(z.string()),
    }),
  }),
};
