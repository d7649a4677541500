import { expect, test } from 'vitest';
import { payloadBytes } from '../../../../../gateway/cluster/consensus/raft/size.ts';
import { Bench } from './bench.ts';

const MIB = 1024 * 1024;

test('large commands do not stay in memory behind a checkpoint by the thousand', () => {
  const bench = new Bench([1]);
  const { replica } = bench.elect(1);
  for (let nth = 0; nth < 400; nth++) {
    bench.step(1, {
      type: 'propose',
      requests: [{ id: `r${nth}`, command: Buffer.alloc(MIB / 4, `r${nth}=`), deadlineMs: 60_000 }],
    });
    bench.settle();
    bench.confirmCheckpoints(bench.member(1));
  }
  const { storage } = replica;
  const held = payloadBytes(storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Number.POSITIVE_INFINITY));
  expect(held / MIB).toBeLessThan(64);
});
