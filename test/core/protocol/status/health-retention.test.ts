import { expect, it } from 'vitest';
import { type BrokerHealth, HealthRetention } from '../../../../core/protocol/index.ts';
import { brokerHealth } from '../../../dashboards/support/mesh.ts';

it('retains every second report, and any after a change or a pause', () => {
  const retention = new HealthRetention();
  const retains = (uptimeS: number, fields: Partial<BrokerHealth> = {}): boolean =>
    retention.shouldRetain(
      brokerHealth('b1', [], { atMs: 1_000 * uptimeS, uptimeS, publishedTotal: uptimeS, ...fields }),
    );
  expect([5, 10, 15, 20, 25, 35, 40].filter((atS) => retains(atS))).toEqual([5, 10, 20, 35, 40]);
  for (const news of [{ droppedTotal: 7 }, { journalFault: 'DISK_FULL' }, { connections: 99 }])
    expect([retains(50), retains(55, news)]).toEqual([true, true]);
  const link = { peer: 'b2', state: 'up', roundTripMs: 1, sent: 0, received: 0, duplicates: 0, dropped: 0 };
  const behind = (backlogMessages: number) => ({ links: [{ ...link, backlogMessages }] });
  expect([retains(60, behind(0)), retains(65, behind(1))]).toEqual([true, true]);
});
