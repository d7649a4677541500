import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import {
  clockStatusSchema,
  gatewayStatusSchema,
  jobsViewSchema,
  SHARD_WEIGHT_MAX,
  shardsViewSchema,
  timeTargetSchema,
} from '../protocol/index.ts';

/** Options for a read that the console may forward. The timeout is short, because commands send such reads to every gateway. */
export const QUICK_READ = { console: true, timeoutMs: 3_000 } as const;
const weight = z.strictObject({ weight: z.number().min(0).max(SHARD_WEIGHT_MAX) });

const [name, number] = [z.string().exactOptional(), z.number().optional()];
const rowSchema = z.object({
  site: name,
  gateway: name,
  metric: name,
  device: name,
  value: z.union([z.number(), z.boolean(), z.string()]),
  count: number.describe('The number of readings, for a value from statistics.'),
  from: number.describe("For `changes`: the device's value at the start of the span."),
  to: number.describe('For `changes`: its value at the end.'),
  seenMs: number.describe('For `last`: when the device was last seen.'),
});
export type QueryRow = z.output<typeof rowSchema>;
const answerSchema = z.object({
  relativeError: z.number().describe('0 means exact. For distinct counts, this is one standard deviation.'),
  fromMs: number.describe('The start of the first window used, which may be earlier than requested.'),
  atMs: z.number().describe('Mesh time of the query.'),
  rows: z.array(rowSchema),
  omitted: z.int().describe('The number of rows beyond the first 1,000.'),
  sources: z
    .array(z.object({ gateway: z.string(), writtenMs: z.number(), isAway: z.boolean() }))
    .describe('The contributing gateways, each with the time of its last known write.'),
});
export type QueryAnswer = z.output<typeof answerSchema>;

export const GATEWAY = {
  health: operation(
    'GET /health',
    'Liveness. `ok` is false while the broker or the store is unreachable. With `problems`, such as a full disk, the status code is also 503.',
    {
      access: 'public',
      response: gatewayStatusSchema
        .pick({ id: true, brokerUp: true, storeUp: true, problems: true })
        .extend({ ok: z.boolean() }),
    },
  ),
  status: operation('GET /status', 'Delivery accounting, buffer, stores and cluster status.', {
    ...QUICK_READ,
    response: gatewayStatusSchema,
  }),
  metrics: operation('GET /metrics', 'Prometheus metrics.', { responseType: 'text/plain' }),
  readingMetrics: operation('GET /metrics/readings', "The site's latest values, for Prometheus.", {
    scope: 'filter',
    responseType: 'text/plain; version=0.0.4; charset=utf-8',
    query: z.strictObject({
      maxAgeS: z.coerce
        .number('must be a number of seconds, such as 3600')
        .positive()
        .optional()
        .describe('Leave out older values. Default: from how often each is reported.'),
    }),
  }),
  query: operation('GET /query', 'Query fleet statistics, such as `p95(temperature) by site last 10m`.', {
    console: true,
    query: z.object({ q: z.string() }),
    response: answerSchema,
  }),
  time: operation('GET /time', 'Clock synchronization status.', { ...QUICK_READ, response: clockStatusSchema }),
  now: operation('GET /time/now', 'Mesh time, and its uncertainty.', {
    scope: 'open',
    timeoutMs: 3_000,
    response: z.object({
      ms: z.number().describe('Unix time, with a fraction.'),
      uncertaintyMs: z.number().optional().describe('Absent while the gateway is not synchronized.'),
      kind: z.enum(['none', 'relative', 'absolute']).describe('Only `absolute` time is tied to UTC.'),
    }),
  }),
  setTime: operation('POST /time/set', 'Step mesh time. Time master only.', {
    audit: 'time.set',
    body: timeTargetSchema,
    response: clockStatusSchema,
    timeoutMs: 10_000,
  }),
  shards: operation('GET /shards', 'Get the shard map.', { ...QUICK_READ, response: shardsViewSchema }),
  setWeight: operation('POST /shards/weights/:gateway', "Set a gateway's share of the shards.", {
    console: true,
    audit: 'fleet.shards.weight',
    body: weight,
    response: weight.extend({ gateway: z.string() }),
  }),
  jobs: operation('GET /jobs', 'List scheduled jobs with their last and next runs.', {
    console: true,
    response: jobsViewSchema,
  }),
  runJob: operation('POST /jobs/:name/run', 'Start a job without waiting for it. Leader only.', {
    console: true,
    audit: 'job.run',
    status: 202,
    response: z.object({ startedAtMs: z.number() }),
  }),
};
