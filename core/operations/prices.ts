import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { QUANTITIES, SPOT_MINUTES, STANDING_PERIODS } from '../history/costs/prices.ts';
import { faultOf, RATES_MAX } from '../history/costs/rates.ts';
import { WEEKDAYS } from '../protocol/alerts/alert-selection.ts';
import { recordSchema, revisionQuery } from '../protocol/records.ts';
import { meshName } from './devices.ts';
import { mayWait } from './limits.ts';

const amount = z.number().min(-1e9).max(1e9);
const time = z.iso.time({ precision: -1, error: 'must be a time such as 06:30' });
const date = z.string().regex(/^(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])$/, 'must be a month and day, such as 11-01');
const rate = z
  .object({
    from: time,
    to: time.describe('Equal to `from` for all day.'),
    amount,
    days: z.array(z.enum(WEEKDAYS)).min(1).max(7).optional(),
    season: z.object({ from: date, to: date }).optional().describe('The first and last day.'),
  })
  .refine(({ from, to, days, season }) => from !== to || days || season, 'must not start and end at the same time');
const unit = z.string().min(1).max(32);
const name = z.object({ device: meshName, metric: z.string().min(1).max(256) });
const spot = name
  .extend({
    minutes: z.literal(SPOT_MINUTES, 'must be 15, 30 or 60').describe('How often the price changes.'),
    per: unit.optional().describe("Default: the price's."),
    cents: z.boolean().optional().describe('Whether it is in hundredths of the currency.'),
    factor: z.number().positive().max(1e6).optional().describe('Such as 1.19 to add a tax.'),
  })
  .optional()
  .describe('A metric whose value is added to the amount.');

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
  per: unit.describe('The unit that `amount` buys.'),
  rates: z
    .array(rate)
    .max(RATES_MAX)
    .superRefine((all, context) => {
      const message = faultOf(all);
      if (message) context.addIssue({ code: 'custom', message });
    })
    .default([])
    .describe('The first that matches replaces `amount`.'),
  winterTime: z.boolean().optional().describe('Whether the rates ignore daylight saving.'),
  spot,
  meter: name.optional().describe("A quantity's main meter, which bears the standing charge. Default: by role."),
  standing: z.object({ amount, per: z.enum(STANDING_PERIODS) }).optional(),
  credit: z
    .object({
      amount,
      spot,
      meter: name
        .optional()
        .describe('A counter of export. Default: by role, or else the main meter, which must be net.'),
    })
    .optional()
    .describe('What an exported unit earns.'),
});

const { rates, winterTime, meter, standing, credit } = priceSchema.shape;
const setSchema = priceSchema
  .partial({ per: true, from: true, currency: true })
  .extend({
    rates: rates.unwrap().nullish().describe('The first that matches replaces `amount`.'),
    winterTime: winterTime.nullable(),
    spot: spot.nullable(),
    meter: meter.nullable(),
    standing: standing.nullable(),
    credit: credit.nullable(),
  })
  .strict();
export type PriceRequest = z.output<typeof setSchema>;

const response = z.object({ prices: z.array(recordSchema('Price', priceSchema.shape)) }).meta({ id: 'Prices' });
const change = { access: 'admin', console: true, isSelfAudited: true, query: revisionQuery, response } as const;

export const PRICES = {
  list: operation('GET /prices', 'List the prices of counters and quantities.', {
    console: true,
    scope: 'filter',
    response,
  }),
  set: operation(
    'POST /prices',
    'Add a price, or replace the one with the same start date. By default it starts on the first of this month. It keeps each term of the preceding price that it omits; null ends one.',
    {
      ...change,
      audit: 'price.set',
      body: setSchema.extend({ mayWait }),
    },
  ),
  remove: operation('POST /prices/remove', 'Remove a price.', { ...change, audit: 'price.remove', body: keySchema }),
};
