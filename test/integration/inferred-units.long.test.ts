import { expect, it } from 'vitest';
import { connect } from '../server/served-node.ts';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { sweep } from '../support/tier.ts';

async function publish(node: TestNode, topic: string, json: object): Promise<void> {
  const client = await connect(node, node.endpoints);
  await client.publishAsync(topic, JSON.stringify(json), { qos: 1 });
  await client.endAsync();
}

const shows = (node: TestNode, device: string, wanted: object) =>
  eventually(async () => expect(await node.json(`device show ${device}`)).toMatchObject(wanted));

it('gives consumption for a unit in a name, and alerts only of the battery that is low', async () => {
  const { node, clock } = await startSite({ at: '2027-03-01T12:30:00Z' });
  await node.cli('alert add cells --for 0s --when', 'battery low');
  const history = [3, 2, 1].map((ago) => ({ ts: Math.round(clock.wallMs()) - ago * 60_000, total_m3: 900 - ago }));
  await publish(node, 'mesh/v1/home/water/state', { history, battery: 3.94 });
  await publish(node, 'mesh/v1/home/full/state', { batteryLevel: 3, batteryLow: 0 });
  await publish(node, 'mesh/v1/home/flat/state', { batteryLevel: 1, batteryLow: 1 });
  await shows(node, 'water', { units: { total_m3: 'm³', battery: 'V' } });
  await eventually(async () =>
    expect(await node.cli('data consumption --device water --every 1d')).toMatch(/total_m3 \(m³\).*Total +2\n/s),
  );
  await eventually(async () => expect(await node.cli('alert history')).toContain('flat'));
  expect(await node.cli('alert history')).not.toMatch(/full|water/);

  for (const gas of ['12 m3', '12000 L']) await publish(node, 'mesh/v1/home/boiler/state', { gas });
  await shows(node, 'boiler', { issues: [{ field: 'gas', reason: expect.stringContaining('from m3 to L') }] });
});

it.each(sweep([1], [1, 3]))("keeps Tasmota's unit while each of %d nodes restarts", async (count) => {
  const { node, nodes, clock } = await startSite({ nodes: count });
  await publish(node, 'tele/th/SENSOR', { TuyaSNS: { Temperature: 32 }, TempUnit: 'F' });
  await shows(node, 'th', { metrics: { temperature: 0 } });
  await clock.advance(15_000);
  for (const [at, stopped] of nodes.entries()) {
    const other = nodes.at(at - 1) as TestNode;
    await stopped.interrupt();
    if (other === stopped) await stopped.up();
    await publish(other, 'tele/th/SENSOR', { TuyaSNS: { Temperature: 41 + 9 * at } });
    await shows(other, 'th', { metrics: { temperature: 5 + 5 * at } });
    if (other !== stopped) await stopped.up();
  }
});
