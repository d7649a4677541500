import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { expect, it } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';
import { statusOf } from '../../../support/mesh-faults.ts';
import { sweep } from '../../../support/tier.ts';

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

  if (!sweep(false, true)) return;
  for (const node of nodes) await node.interrupt();
  for (const { dataDir } of nodes)
    for (const name of readdirSync(dataDir))
      if (name.startsWith('store')) rmSync(join(dataDir, name), { recursive: true });
  await Promise.all(nodes.map((node) => node.up()));
  await shows(first, { code: 1, storeLacks: 30 });
});
