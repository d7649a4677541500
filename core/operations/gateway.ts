import { z } from 'zod';
import { operation } from '../gateway-client/index.ts';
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

export const GATEWAY = {
  health: operation(
    'GET /health',
    'Liveness. `ok` is false while the broker or the store is unreachable. With `problems`, such as a full disk, the status code is also 503.',
    { access: 'public' },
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
  }),
  time: operation('GET /time', 'Clock synchronization status.', { ...QUICK_READ, response: clockStatusSchema }),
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
