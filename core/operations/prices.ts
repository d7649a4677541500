import { z } from 'zod';
import { operation } from '../gateway-client/index.ts';
import { isDuring, QUANTITIES, RATES_MAX } from '../history/costs/prices.ts';
import { meshName } from './devices.ts';

const amount = z.number().min(-1e9).max(1e9);
const time = z.iso.time({ precision: -1, error: 'must be a time such as 06:30' });
const rate = z
  .object({ from: time, to: time, amount })
  .refine(({ from, to }) => from !== to, 'must not start and end at the same time');

const keySchema = z.strictObject({
  quantity: z.enum(QUANTITIES, 'must be electricity, water or gas; or name a counter as DEVICE:METRIC').optional(),
  device: meshName.optional(),
  metric: z.string().min(1).max(256).optional(),
  from: z.iso.date('must be a date such as 2026-01-01').regex(/^2[01]/, 'must be from the years 2000 to 2199'),
});

export const priceSchema = z.object({
  ...keySchema.shape,
  amount,
  currency: z
    .string()
    .toUpperCase()
    .regex(/^[A-Z]{3}$/, 'must be three letters, such as EUR or USD'),
  per: z.string().min(1).max(32).describe('The unit that `amount` buys.'),
  rates: z
    .array(rate)
    .max(RATES_MAX)
    .refine((all) => all.every((a) => all.every((b) => a === b || !isDuring(a.from, b))), 'must not overlap')
    .default([]),
});

const response = z.object({ prices: z.array(priceSchema) });
const change = { access: 'admin', console: true, isSelfAudited: true, response } as const;

export const PRICES = {
  list: operation('GET /prices', 'List the prices of counters and quantities.', {
    console: true,
    scope: 'filter',
    response,
  }),
  set: operation('POST /prices', 'Add a price, or replace the one with the same start date.', {
    ...change,
    audit: 'price.set',
    body: priceSchema.partial({ per: true }).strict(),
  }),
  remove: operation('POST /prices/remove', 'Remove a price.', { ...change, audit: 'price.remove', body: keySchema }),
};
