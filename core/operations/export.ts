import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { NUMBER_KINDS } from '../protocol/index.ts';
import { storedUnits, typedLimit } from './limits.ts';

const text = z.string().max(256);
const patterns = z.array(text).max(1_000).optional();

export const EXPORT = {
  readings: operation(
    'POST /data/export',
    'Stream stored readings or their aggregates, as the events that [Exporting data](../data.md#http) describes.',
    {
      scope: 'filter',
      access: 'reader',
      console: true,
      isIdempotent: true,
      timeoutMs: Number.POSITIVE_INFINITY,
      responseType: 'application/x-ndjson',
      body: z.strictObject({
        site: text.optional().describe('A site that is connected to this hub. Default: this site.'),
        device: patterns.describe('Device names or `*` patterns. Default: all.'),
        metric: patterns.describe('Metric names or `*` patterns. Default: all.'),
        from: text.optional(),
        to: text.optional().describe('Not included.'),
        every: text.optional().describe('Period to aggregate by, such as `1d`.'),
        clip: z
          .boolean()
          .optional()
          .describe('Cut the first and last period at `from` and `to`. Default: whole periods.'),
        last: z
          .strictObject({ count: z.int().min(1).max(4_000), every: text })
          .optional()
          .describe('Instead of `from`: this many whole periods, up to the one in which the range ends.'),
        counter: z.boolean().optional().describe('Whether the metrics are counters. Default: by their roles.'),
        kind: z.enum(NUMBER_KINDS).optional().describe("Overrides the metrics' own kinds."),
        onlyCounters: z.boolean().optional(),
        cost: z.boolean().optional().describe("Add each counter's cost and currency."),
        itemize: z
          .boolean()
          .optional()
          .describe('With `cost`: add the standing charge and the credit that it includes.'),
        above: typedLimit.optional().describe('Add the hours and degree days above this limit, such as `41 °F`.'),
        below: typedLimit.optional().describe('Likewise, below this limit.'),
        storedUnits,
        approximate: z
          .boolean()
          .optional()
          .describe('Compute consumption from summaries of up to an hour, which is faster.'),
      }),
    },
  ),
};
