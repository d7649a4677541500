import { describe, expect, it } from 'vitest';
import { isClosed } from '../../../../core/protocol/verdict.ts';
import { DedupIndex, ownAccount, shardAccounts, Tally } from '../../../../gateway/pipeline/accounting/index.ts';
import { wholeAccount } from './whole-account.ts';

const device = { site: 's', device: 'd', boot: 'b' };
const NOTHING = { taken: 0, stored: 0, rejected: 0, buffered: 0, dropped: 0 };

function setUp(taken: number) {
  const dedupIndex = new DedupIndex();
  const tally = new Tally({ written: { stored: 0, rejected: 0 }, unnumbered: NOTHING });
  for (let seq = 1; seq <= taken; seq++) dedupIndex.take({ ...device, seq });
  const settle = (seqs: number[], fate: 'stored' | 'rejected'): void => {
    for (const seq of seqs) dedupIndex.settle({ ...device, seq }, fate);
  };
  return { dedupIndex, tally, settle, account: () => wholeAccount(dedupIndex, tally, { received: taken, refused: 0 }) };
}

describe('delivery accounting', () => {
  it('follows a reading from the buffer into the store or the dead letters', () => {
    const { settle, account } = setUp(10);
    expect(account()).toMatchObject({ sent: 10, stored: 0, buffered: 10, lost: 0 });
    settle([1, 2, 3, 4, 5, 6], 'stored');
    settle([7], 'rejected');
    expect(account()).toMatchObject({ sent: 10, stored: 6, rejected: 1, buffered: 3, lost: 0 });
  });

  it('counts as lost an ingested reading neither buffered nor settled once the buffer is drained', () => {
    const { dedupIndex, tally, settle, account } = setUp(10);
    settle([1, 2, 3, 4, 5, 6, 7], 'stored');
    dedupIndex.noteDrained();
    tally.noteDrained();
    expect(account()).toMatchObject({ stored: 7, buffered: 0, lost: 3 });
  });

  it('counts unnumbered readings, which stay with the ingesting gateway', () => {
    const { dedupIndex, tally, account } = setUp(2);
    for (let i = 0; i < 3; i++) tally.takeUnnumbered();
    tally.settle('stored', false);
    tally.settle('rejected', false);
    expect(account()).toMatchObject({ sent: 5, unnumbered: 3, stored: 1, rejected: 1, buffered: 3, lost: 0 });
    expect(ownAccount(dedupIndex, tally, { received: 0, refused: 0 })).toMatchObject({
      sent: 3,
      stored: 1,
      buffered: 1,
    });
    expect(tally.written).toEqual({ stored: 1, rejected: 1 });
  });

  it('is reported per shard', () => {
    const { dedupIndex } = setUp(4);
    const accounts = shardAccounts(dedupIndex, Array(64).keys());
    const [own, ...more] = accounts.filter(({ devices }) => devices > 0);
    expect(more).toEqual([]);
    expect(own?.account).toMatchObject({ sent: 4, buffered: 4 });
    expect(accounts.every(({ account }) => isClosed(account))).toBe(true);
  });
});
