import { z } from 'zod';
import { tryParseJson } from '../../../../core/base/bytes/index.ts';

const loadReportSchema = z.object({
  readingsPerS: z.number().min(0),
  bufferBytes: z.number().min(0),
  bufferBytesMax: z.number().positive(),
  /** The 99th percentile of event loop delay since the last report. */
  loopLagMs: z.number().min(0),
});
export type LoadReport = z.infer<typeof loadReportSchema>;

/** A gateway's report to the leader. */
const shardReportSchema = z.object({
  /** The epoch of the gateway's current map. */
  epoch: z.int().nonnegative(),
  /** The shards for which the gateway is the designated next owner and has already subscribed. */
  ready: z.array(z.int().min(0).max(63)),
  load: loadReportSchema.optional(),
});
export type ShardReport = z.infer<typeof shardReportSchema>;

export function decodeReport(text: string): ShardReport | undefined {
  return tryParseJson(text, shardReportSchema);
}

export function isReadyBy(report: ShardReport | undefined, shard: number, since: number): boolean {
  return report !== undefined && report.epoch >= since && report.ready.includes(shard);
}
