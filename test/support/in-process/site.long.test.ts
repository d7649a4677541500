import { expect, it, onTestFinished } from 'vitest';
import { connectToBroker } from '../../../cli/clients/mqtt.ts';
import { localStoreAt } from '../../../core/clients/store-client/local-store.ts';
import { connect, storedLevels } from '../../server/served-node.ts';
import { eventually } from '../eventually.ts';
import { lattice } from '../mesh.ts';
import { startSite, type TestNode } from './index.ts';

const TOPIC = 'mesh/v1/home/tank/state';

async function publish(node: TestNode, level: number): Promise<void> {
  const client = await connect(node, node.endpoints, { protocolVersion: 5 });
  onTestFinished(() => client.endAsync(true));
  await client.publishAsync(TOPIC, JSON.stringify({ level }), { qos: 1 });
}

it('keeps the leader of three nodes through a stall of the machine, and elects another when it stops [full]', async () => {
  const { node, nodes, clock } = await startSite({ nodes: 3 });
  const second = nodes[1] as TestNode;
  await publish(second, 1);
  await eventually(() => node.cli('status'));
  const roles = async () => (await second.json('node list')).nodes.map(({ raft }: { raft: string }) => raft);
  const before = await roles();
  expect(before.toSorted()).toEqual(['leader', 'voter', 'voter']);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_000);
  await clock.advance(5_000);
  expect(await roles()).toEqual(before);

  const leader = nodes[before.indexOf('leader')] as TestNode;
  const survivor = nodes.find((each) => each !== leader) as TestNode;
  expect(await leader.interrupt()).toBe(0);
  await publish(survivor, 2);
  await eventually(() => survivor.cli('kv put written later'));
  await leader.up();
  await eventually(async () => expect(await storedLevels(leader)).toEqual([1, 2]));

  await clock.advance(86_400_000, { stepMs: 6 * 3_600_000 });
  await eventually(() => node.cli('status'));
});

it.each(['fill', 'break'] as const)(
  'acknowledges nothing after disk.%s(), and recovers after a repair',
  async (fault) => {
    const { node, clock } = await startSite();
    await publish(node, 1);
    await eventually(() => node.cli('status'));
    node.disk[fault]();
    const outcome = publish(node, 2).then(
      () => 'acknowledged',
      () => 'refused',
    );
    expect(await Promise.race([outcome, clock.advance(20_000)])).not.toBe('acknowledged');
    await eventually(async () => expect((await lattice('status', '--data', node.dataDir)).code).toBe(1));
    node.disk.repair();
    await clock.advance(30_000);
    await publish(node, 3);
    await eventually(async () => expect(await storedLevels(node)).toEqual(expect.arrayContaining([1, 3])));
  },
);

it("hides a node's in-process connections from everything but that node", async () => {
  const { node } = await startSite();
  const client = await connectToBroker(node.endpoints, node.broker(0));
  onTestFinished(() => client.endAsync(true));
  expect(client.stream).toHaveProperty('remotePort', node.broker(0).port);
  expect(localStoreAt(node.endpoints.store.url)).toBeUndefined();
});
