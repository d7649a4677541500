import { type ReadingAccount, type ShardAccount, sumAccounts } from '../../../core/protocol/index.ts';
import type { DedupIndex } from './dedup-index.ts';
import type { Delivery } from './delivery.ts';
import type { Tally } from './tally.ts';
import { type DedupTotals, lostIn, missingIn } from './totals.ts';

const NOTHING = sumAccounts([]);

function accountOf(totals: DedupTotals): ReadingAccount {
  const { sent, stored, rejected, buffered, dropped } = totals;
  return { ...NOTHING, sent, stored, rejected, buffered, dropped, missing: missingIn(totals), lost: lostIn(totals) };
}

export function shardAccounts(dedupIndex: DedupIndex, shards: Iterable<number>, delivery?: Delivery): ShardAccount[] {
  return [...shards].map((shard) => ({
    shard,
    devices: dedupIndex.devicesIn(shard),
    account: sumAccounts([accountOf(dedupIndex.shardTotals(shard)), delivery?.plainAccount(shard) ?? NOTHING]),
  }));
}

/** The reading counts that belong to no shard: readings without sequence numbers, and the gateway's own counters. */
export function ownAccount(
  dedupIndex: DedupIndex,
  tally: Tally,
  counters: { received: number; refused: number },
): ReadingAccount {
  const { taken, stored, rejected, buffered, dropped } = tally.unnumbered;
  const unnumbered = {
    ...NOTHING,
    sent: taken,
    unnumbered: taken,
    stored,
    rejected,
    buffered,
    dropped,
    lost: Math.max(0, taken - stored - rejected - buffered - dropped),
  };
  const counted = { ...NOTHING, ...counters, duplicates: dedupIndex.duplicates };
  return sumAccounts([unnumbered, counted]);
}
