import { expect, it } from 'vitest';
import {
  type DeliveryCounts,
  type DeliveryStatus,
  meshDelivery,
  sumDelivery,
} from '../../../../core/protocol/index.ts';

const view = (part: Partial<DeliveryStatus>) => ({
  delivery: { origins: [], devices: [], gaps: [], replayed: 0, ...part },
});

it('takes each shard of a lost journal from the gateway that read furthest', () => {
  const seen = (...byShard: Partial<DeliveryCounts>[]) => {
    const shards = byShard.map((counts, shard) => ({
      shard,
      counts: { ...sumDelivery([]), ...counts },
      offsets: { settled: 0, end: 0 },
    }));
    return view({ origins: [{ broker: 'b1', incarnation: 'e', state: 'lost', shards, counts: sumDelivery(shards) }] });
  };
  const views = [
    seen({ received: 5, stored: 5 }, { received: 3, dropped: 3 }),
    seen({ received: 4, stored: 1, dropped: 3 }, { received: 3, queued: 2, dropped: 1 }),
  ];
  for (const order of [views, views.toReversed()]) {
    expect(meshDelivery(order)).toMatchObject({
      unknown: true,
      counts: { received: 8, stored: 5, queued: 2, dropped: 1 },
    });
  }
});

it("accepts one gateway's acknowledgement, unless another knows of a larger loss", () => {
  const gap = (count: number, acknowledged: boolean) =>
    view({ gaps: [{ id: 'g', node: 'b1', cause: 'X', fromMs: 0, toMs: 0, devices: [], count, acknowledged }] });
  expect(meshDelivery([gap(4, false), gap(4, true)])?.gaps).toMatchObject([{ count: 4, acknowledged: true }]);
  expect(meshDelivery([gap(4, true), gap(5, false)])?.gaps).toMatchObject([{ count: 5, acknowledged: false }]);
});

it("counts as retries a shard's excess over the most sequence numbers that a gateway knows, up to the uncertain", () => {
  const retries = (uncertain: number, ...known: number[][]): number | undefined => {
    const counts = { received: 10, stored: 10, queued: 0, duplicates: 0, rejected: 0, dropped: 0, overwritten: 0 };
    const part = { counts, offsets: { settled: 10, end: 10 }, numbered: { stored: 8, uncertain } };
    const shards = [0, 1].map((shard) => ({ shard, ...part }));
    const origins = [{ broker: 'b1', incarnation: 'a', state: 'up' as const, counts, shards }];
    const view = { origins, devices: [], gaps: [], replayed: 0 };
    return meshDelivery(known.map((distinct) => ({ delivery: { ...view, distinct } })))?.storedRetries;
  };
  expect(retries(5, [8, 0], [2, 8])).toBe(0);
  expect(retries(5, [5, 0], [2, 9])).toBe(3);
  expect(retries(2, [0, 8])).toBe(2);
});
