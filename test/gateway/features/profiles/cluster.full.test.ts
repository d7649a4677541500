import { expect, it } from 'vitest';
import { connect, storedLevels } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { startSite, type TestNode } from '../../../support/in-process/index.ts';

it('calibrates on every node, also on one that restarts without a quorum', async () => {
  const { node, nodes } = await startSite({ nodes: 3 });
  const [, second, third] = nodes as [TestNode, TestNode, TestNode];
  const publish = async (level: number): Promise<void> => {
    const client = await connect(third, third.endpoints, { protocolVersion: 5 });
    await client.publishAsync('mesh/v1/home/tank/state', JSON.stringify({ level }), { qos: 1 });
    await client.endAsync(true);
  };
  await node.cli('device add tank');
  await node.cli('device set tank --attribute type=cistern');
  await second.cli('profile set cisterns --where type=cistern');
  await second.cli('metric set profile:cisterns level --scale 10');
  await publish(1);
  await eventually(async () => expect(await storedLevels(third)).toEqual([10]));

  for (const each of nodes) await each.interrupt();
  await third.up();
  await publish(2);
  await eventually(async () => expect(await storedLevels(third)).toEqual([10, 20]), 90_000);
});
