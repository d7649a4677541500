import { globSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { statusOf } from '../../../support/mesh-faults.ts';
import { firstOf, sweep } from '../../../support/tier.ts';

async function publish(node: TestNode, timesMs: number[]): Promise<void> {
  const { host, port } = node.broker(0);
  const { username, password } = node.endpoints;
  const client = await connectAsync({ host, port, username, password, reconnectPeriod: 0 });
  for (const ts of timesMs)
    await client.publishAsync('mesh/v1/home/d1/state', JSON.stringify({ ts, v: 1 }), { qos: 1 });
  await client.endAsync();
}

const shows = (node: TestNode, expected: object): Promise<void> =>
  eventually(async () => expect(await statusOf(node)).toMatchObject(expected));

function removeStores(nodes: readonly TestNode[]): void {
  for (const { dataDir } of nodes)
    for (const name of readdirSync(dataDir))
      if (name.startsWith('store')) rmSync(join(dataDir, name), { recursive: true });
}

it('allows for the queue of a device that fails over only until the store is counted', async () => {
  const { nodes, clock } = await startSite({ nodes: 2 });
  const [first, second] = nodes as [TestNode, TestNode];
  const startMs = Math.round(clock.wallMs());
  const timesMs = Array.from({ length: 30 }, (_, at) => startMs - 30_000 + at * 1_000);
  await publish(second, timesMs.slice(0, 20));
  await shows(first, { code: 0, storePoints: 20, delivery: { counts: { stored: 20 } } });
  await second.interrupt();
  await first.interrupt();
  await first.up();
  // Three retries, and ten readings that waited for the connection.
  await publish(first, timesMs.slice(17));
  await shows(first, { storePoints: 30, storeLacks: 0, delivery: { storedRetries: 13 } });
  await second.up();
  await shows(second, { code: 0, storePoints: 30, delivery: { storedRetries: 3 } });
  const knows = { delivery: { clearedSuspects: 10 } };
  await shows(second, { gateways: [knows, knows] });

  if (!sweep(false, true)) return;
  await first.interrupt();
  const checkpoints = globSync(join(first.dataDir, 'gateway*', '**', 'progress.json*'));
  expect(checkpoints).not.toEqual([]);
  for (const path of checkpoints) rmSync(path);
  await first.up();
  await shows(second, { gateways: [knows, knows] });

  for (const node of nodes) await node.interrupt();
  removeStores(nodes);
  await Promise.all(nodes.map((node) => node.up()));
  await shows(first, { code: 1, storeLacks: 30 });
});

it.each(firstOf(['reported', 'acknowledged']))('does not take a loss that was %s for retries [full]', async (known) => {
  const { nodes, clock } = await startSite({ nodes: 2 });
  const [first, second] = nodes as [TestNode, TestNode];
  const startMs = Math.round(clock.wallMs());
  const timesMs = Array.from({ length: 30 }, (_, at) => startMs - 30_000 + at * 1_000);
  await publish(second, timesMs.slice(0, 4));
  await shows(first, { code: 0, storePoints: 4, delivery: { counts: { stored: 4 } } });
  for (const node of nodes) await node.interrupt();
  removeStores(nodes);
  await Promise.all(nodes.map((node) => node.up()));
  await shows(first, { code: 1, storeLacks: 4, gatewaysDown: [], brokersDown: [] });
  if (known === 'acknowledged') await first.cli('gap ack store');
  await publish(second, timesMs.slice(4, 20));
  await shows(first, { storePoints: 16, delivery: { counts: { stored: 20 } } });
  await second.interrupt();
  await first.interrupt();
  await first.up();
  await publish(first, timesMs.slice(20));
  await shows(first, { storePoints: 26, delivery: { storedRetries: 10 } });
  await second.up();
  const code = known === 'acknowledged' ? 0 : 1;
  await shows(first, { code, storePoints: 26, storeLacks: 4, delivery: { storedRetries: 0 } });
});
