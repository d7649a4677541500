import { type ReadingAccount, SHARD_COUNT, sumAccounts } from '../../../../core/protocol/index.ts';
import {
  type DedupIndex,
  ownAccount,
  shardAccounts,
  type Tally,
} from '../../../../gateway/pipeline/accounting/index.ts';

/** The counts that a gateway reports if it owns every shard. */
export function wholeAccount(
  dedupIndex: DedupIndex,
  tally: Tally,
  counters: { received: number; refused: number },
  delivery?: Parameters<typeof shardAccounts>[2],
): ReadingAccount {
  const all = shardAccounts(dedupIndex, Array(SHARD_COUNT).keys(), delivery);
  return sumAccounts([ownAccount(dedupIndex, tally, counters), ...all.map(({ account }) => account)]);
}
