import { z } from 'zod';
import { tryParseJson } from '../../../../core/bytes/index.ts';

export const loadReportSchema = z.object({
  /** Readings that it takes in or keeps as a stand-by, per second. */
  readingsPerS: z.number().min(0),
  bufferBytes: z.number().min(0),
  bufferBytesMax: z.number().positive(),
  /** How late its event loop was, the 99th percentile since the last report. */
  loopLagMs: z.number().min(0),
});
export type LoadReport = z.infer<typeof loadReportSchema>;

/** What a gateway tells the leader of itself. */
export const shardReportSchema = z.object({
  /** Of the map that it goes by. */
  epoch: z.int().nonnegative(),
  /** The shards that this map names it `next` for and whose readings it gets. */
  ready: z.array(z.int().min(0).max(63)),
  load: loadReportSchema.optional(),
});
export type ShardReport = z.infer<typeof shardReportSchema>;

/** Undefined for what is no report of this version. */
export function decodeReport(text: string): ShardReport | undefined {
  return tryParseJson(text, shardReportSchema);
}

/** Whether a gateway gets the readings of a shard that it was asked to get by the map of epoch `since` or a later one. */
export function isReadyBy(report: ShardReport | undefined, shard: number, since: number): boolean {
  return report !== undefined && report.epoch >= since && report.ready.includes(shard);
}
