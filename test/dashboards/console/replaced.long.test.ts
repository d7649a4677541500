import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { eventually } from '../../support/eventually.ts';
import { startSite } from '../../support/in-process/index.ts';
import { sweep } from '../../support/tier.ts';
import { logIn } from '../support/session.ts';

it.each(sweep([1], [1, 3]))('shows only the successor of a replaced sensor, with %d nodes', async (count) => {
  const { node, nodes, clock } = await startSite({ nodes: count });
  let client = await connectToBroker(node.endpoints, node.broker(0));
  onTestFinished(() => client.endAsync(true));
  const send = (topic: string, payload: string, retain = false) =>
    client.publishAsync(`mesh/v1/home/${topic}`, payload, { qos: 1, retain });
  const viewer = nodes.at(-1)!;
  let session = await logIn(viewer);
  async function expectShown(levels: Record<string, number>): Promise<void> {
    const shown = async () => {
      await clock.advance(250);
      const { rows } = (await session.send('GET', '/api/devices')).body;
      return Object.fromEntries(
        rows.map((row: { id: string; values: { level: number } }) => [row.id, row.values.level]),
      );
    };
    await expect.poll(shown, { interval: 1 }).toStrictEqual(levels);
    const { overview } = (await session.send('GET', '/api/mesh')).body;
    expect(overview.devices).toMatchObject({ total: Object.keys(levels).length, silent: 0, offline: 0 });
  }
  const levels = { tank: 1, tank2: 2, well: 3, well2: 4 };
  for (const [device, level] of Object.entries(levels)) {
    await node.cli(`device add ${device}`);
    await send(`${device}/state`, JSON.stringify({ level }));
  }
  await expectShown(levels);

  await node.cli('device merge tank tank2 --interleave --yes');
  await node.cli('device merge well well2 --interleave --yes --keep old');
  for (const device of ['tank', 'well']) await send(`${device}/availability`, 'offline', true);
  await expectShown({ tank2: 2, well: 4 });
  expect(await eventually(() => viewer.cli('status'))).not.toMatch(/tank|well/);

  await client.endAsync();
  await viewer.interrupt();
  await viewer.up();
  session = await logIn(viewer);
  await expectShown({ tank2: 2, well: 4 });

  client = await connectToBroker(node.endpoints, node.broker(0));
  await send('tank/availability', 'online', true);
  await send('tank/state', '{"level":5}');
  await expectShown({ tank: 5, tank2: 2, well: 4 });
});
