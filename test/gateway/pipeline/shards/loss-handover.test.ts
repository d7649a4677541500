import { expect, it } from 'vitest';
import { meshDelivery } from '../../../../core/protocol/index.ts';
import { Delivery } from '../../../../gateway/pipeline/accounting/index.ts';
import { handOverLosses } from '../../../../gateway/pipeline/shards/index.ts';

function handOver(from: Delivery, to: Delivery): void {
  let receive = (_peer: string, _bytes: Buffer): void => {};
  const transport = {
    onFrame: (_channel: string, listener: typeof receive) => {
      receive = listener;
      return () => {};
    },
    send: (peer: string, _channel: string, bytes: Uint8Array) => {
      receive(peer, Buffer.from(bytes));
      return true;
    },
  };
  const sender = handOverLosses(transport, from);
  handOverLosses(transport, to);
  sender.send(['g2']);
}

it('gives a gateway with a new disk the gap, counts and acknowledgement of a lost journal', () => {
  const [old, fresh] = [new Delivery(), new Delivery()];
  old.journals
    .open('b1', 'e1')
    .partitions[3]!.noteState({ shard: 3, received: 9, oldest: 0, offset: 7, counts: { stored: 7 } });
  for (const { journals } of [old, fresh]) journals.open('b1', 'e2');
  old.addLoss({ id: 'b1/e1/lost', node: 'b1', cause: 'FEED_JOURNAL_LOST', count: null, devices: [] }, 1);
  const afterRestart = () => meshDelivery([{ delivery: new Delivery(fresh.snapshot()).status(() => true) }]);
  const counts = { received: 9, stored: 7, dropped: 2 };

  handOver(old, fresh);
  expect(afterRestart()).toMatchObject({ counts, gaps: [{ id: 'b1/e1/lost', acknowledged: false }] });
  expect(fresh.journals.current('b1')?.epoch).toBe('e2');
  old.acknowledge('all');
  handOver(fresh, old);
  handOver(old, fresh);
  expect(afterRestart()).toMatchObject({ counts, gaps: [{ acknowledged: true }] });
});
