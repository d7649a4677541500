import { tryParseJson } from '../core/base/bytes/index.ts';
import type { Stored } from './json.ts';

const ALL_TIME: [number, number] = [-9_360_000_000_000, 9_360_000_000_000];

/**
 * A database's rollup backlog, from the store's catalogue or log. Up to 0.4.0, `spans` held the stale minutes; up to 0.7.0 it repeated
 * `stale` and `unwritten`. Up to 0.5.0, a store kept no record of the losses that an operator had accepted.
 */
export function migrateBacklog({ spans, ...stored }: Stored): Stored {
  return {
    stale: spans,
    unwritten: [],
    damaged: [],
    lost: [],
    doubted: stored.lost ?? [],
    knowsLosses: false,
    expiredBeforeMs: ALL_TIME[0],
    ...stored,
    unmatched: { '1m': [ALL_TIME], '1h': [ALL_TIME], ...stored.unmatched },
  };
}

/**
 * The retention that 0.2.0 set, in seconds, from the KV record of its retention job. That release had no `lattice/retention`, so the
 * job's last result is the only proof that Lattice, and not a user, set the duration.
 */
export function retentionInJobRecord(value: string): number[] {
  const record: Stored = tryParseJson(value);
  const days = /^readings are kept for ([\d.]+) days/.exec(record?.last?.detail)?.[1];
  return days === undefined ? [] : [Math.round(Number(days) * 86_400)];
}
