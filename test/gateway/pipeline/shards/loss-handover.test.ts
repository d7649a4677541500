import { expect, it } from 'vitest';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { meshDelivery } from '../../../../core/protocol/index.ts';
import { Delivery } from '../../../../gateway/pipeline/accounting/index.ts';
import { handOverLosses, shareLostCounts } from '../../../../gateway/pipeline/shards/index.ts';
import { MemoryNetwork } from '../../../support/memory-transport.ts';

async function handOver(from: Delivery, to: Delivery): Promise<void> {
  const clock = new VirtualClock(0);
  const network = new MemoryNetwork(clock);
  const side = async (name: string, peer: string, delivery: Delivery) => {
    const transport = network.transport({ site: 'home', name });
    transport.setPeer({ name: peer, host: 'memory', port: 1 });
    await transport.start();
    return handOverLosses(transport, delivery);
  };
  const sender = await side('g1', 'g2', from);
  await side('g2', 'g1', to);
  await clock.advance(2_000);
  sender.send(['g2']);
  await clock.advance(10);
}

it('gives a gateway with a new disk the gap, counts and acknowledgement of a lost journal', async () => {
  const [old, fresh] = [new Delivery(), new Delivery()];
  old.journals
    .open('b1', 'e1')
    .partitions[3]!.noteState({ shard: 3, received: 9, oldest: 0, offset: 7, counts: { stored: 7 } });
  for (const { journals } of [old, fresh]) journals.open('b1', 'e2');
  old.addLoss({ id: 'b1/e1/lost', node: 'b1', cause: 'FEED_JOURNAL_LOST', count: null, devices: [] }, 1);
  const afterRestart = () => meshDelivery([{ delivery: new Delivery(fresh.snapshot()).status(() => true) }]);
  const counts = { received: 9, stored: 7, dropped: 2 };

  await handOver(old, fresh);
  expect(afterRestart()).toMatchObject({ counts, gaps: [{ id: 'b1/e1/lost', acknowledged: false }] });
  expect(fresh.journals.current('b1')?.epoch).toBe('e2');
  old.acknowledge('all');
  await handOver(fresh, old);
  await handOver(old, fresh);
  expect(afterRestart()).toMatchObject({ counts, gaps: [{ acknowledged: true }] });
});

it("shares a lost journal's counts with a gateway that notices the loss later", async () => {
  const [clock, owner, peer] = [new VirtualClock(0), new Delivery(), new Delivery()];
  const lose = (delivery: Delivery) => delivery.noteJournalLost(delivery.journals.current('b1')!, 1);
  for (const [delivery, stored] of [
    [owner, 9],
    [peer, 7],
  ] as const)
    delivery.journals
      .open('b1', 'e1')
      .partitions[3]!.noteState({ shard: 3, received: 9, oldest: 0, offset: stored, counts: { stored } });
  const listeners = [];
  const transport = {
    send: (_peer, _channel, bytes) => listeners[0]('g1', bytes),
    onFrame: (_channel, listener) => listeners.push(listener) && (() => {}),
  };
  handOverLosses(transport, peer);
  shareLostCounts(transport, owner, { clock, peers: () => ['g2'] });
  const counts = () => meshDelivery([{ delivery: peer.status(() => true) }])?.counts;

  lose(owner);
  await clock.advance(3_000);
  lose(peer);
  expect(counts()).toMatchObject({ stored: 7, dropped: 2 });
  await clock.advance(1_000);
  expect(counts()).toMatchObject({ stored: 9, dropped: 0 });
});
