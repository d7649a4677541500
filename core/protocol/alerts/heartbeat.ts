import { z } from 'zod';
import { recordSchema } from '../records.ts';
import { HEARTBEAT_MS } from './alert-selection.ts';

const spanSchema = z
  .int()
  .min(1_000, 'must be at least 1 s')
  .max(7 * 86_400_000, 'must be at most 7 days');

export const heartbeatRequestSchema = z.strictObject({
  url: z
    .url({ protocol: /^https?$/, hostname: /./, error: 'must be a URL such as https://hc-ping.com/UUID' })
    .max(2_000),
  intervalMs: spanSchema.default(HEARTBEAT_MS.interval),
  idleMs: spanSchema
    .default(HEARTBEAT_MS.idle)
    .describe('The calls stop when no reading has been stored for this long.'),
});
export type HeartbeatRequest = z.output<typeof heartbeatRequestSchema>;

/** One gateway's calls, or the sum of the reachable gateways'. Counters start with the process. */
export const heartbeatCallsSchema = z.object({
  calls: z.number(),
  failures: z.number(),
  lastCallMs: z.number().optional().describe('The last successful call.'),
  failure: z.string().optional().describe('Why the latest call failed.'),
  httpStatus: z.number().optional().describe('The status of that failure, if the monitor responded.'),
  paused: z.string().optional().describe('Why the URL is not being called.'),
});
export type HeartbeatCalls = z.infer<typeof heartbeatCallsSchema>;

export const heartbeatSchema = recordSchema(
  'Heartbeat',
  {
    host: z.string().describe("The URL's domain; the rest is secret."),
    intervalMs: z.number(),
    idleMs: z.number(),
  },
  heartbeatCallsSchema.shape,
);
export type HeartbeatView = z.infer<typeof heartbeatSchema>;
