import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { startSite, type TestNode } from '../support/in-process/index.ts';
import { firstOf } from '../support/tier.ts';
import { connect, mqttLogin, storedLevels } from './served-node.ts';

const PUMP = { clientId: 'pump', clean: false };

async function publish(node: TestNode, topic: string, payload: string, retain = false): Promise<void> {
  const client = await connect(node, node.endpoints);
  await client.publishAsync(topic, payload, { qos: 1, retain });
  await client.endAsync();
}

const report = (node: TestNode, level: number) => publish(node, 'mesh/v1/home/tank/state', JSON.stringify({ level }));

/** The retained or queued payloads that a subscriber gets before a new message. */
async function received(node: TestNode, topic: string, session = {}): Promise<string[]> {
  const payloads: string[] = [];
  const client = await connect(node, node.endpoints, session, (_, payload) => payloads.push(String(payload)));
  await client.subscribeAsync(topic, { qos: 1 });
  await client.publishAsync(topic, 'end', { qos: 1 });
  await eventually(() => expect(payloads).toContain('end'));
  await client.endAsync();
  return payloads.filter((payload) => payload !== 'end');
}

/** Subscribes as soon as the node's port opens. */
const firstRetained = (node: TestNode, topic: string) => eventually(() => received(node, topic), undefined, 1);

/** Copies the node's folder. The returned function stops the node and puts the copy back. */
async function image(node: TestNode): Promise<() => Promise<void>> {
  const copy = `${node.dataDir}-copy`;
  onTestFinished(() => rmSync(copy, { recursive: true, force: true }));
  await node.interrupt();
  cpSync(node.dataDir, copy, { recursive: true });
  await node.up();
  return async () => {
    await node.interrupt();
    rmSync(node.dataDir, { recursive: true });
    cpSync(copy, node.dataDir, { recursive: true });
  };
}

async function hasRoles(node: TestNode, count: number): Promise<void> {
  const roles = (await node.json('node list')).nodes.map(({ raft }: { raft: string }) => raft);
  expect(roles.sort()).toEqual(count === 2 ? ['leader', 'learner'] : ['leader', 'voter', 'voter']);
}

const CASES = [
  { name: 'the voter of two', count: 2, at: 0 },
  { name: 'the first node, a follower of three', count: 3, at: 0 },
  { name: 'the learner of two', count: 2, at: 1 },
  { name: 'the leader of three', count: 3, at: 2, leads: true },
  { name: 'the voter of two, which starts alone', count: 2, at: 0, isAlone: true },
  { name: 'a replicated node of three', count: 3, at: 1, args: ['--ack', 'replicated'] },
];

it.each(firstOf(CASES))('recovers from a rollback of $name', async (given) => {
  const { count, at, leads, isAlone, args = [] } = given;
  const { nodes } = await startSite({ nodes: count, args });
  const [node, peer] = [nodes[at], nodes[(at + 1) % count]] as [TestNode, TestNode];
  await eventually(() => hasRoles(node, count));
  const guest = await node.json('user add guest');
  await received(node, 'pump/set', PUMP);
  await publish(node, 'pump/set', 'ON');
  await publish(node, 'heater/set', 'ON', true);
  await report(node, 1);
  await node.cli('kv put mode old');
  const rollBack = await image(node);

  await eventually(() => node.cli('kv put mode new'));
  await publish(node, 'pump/set', 'OFF');
  expect(await received(node, 'pump/set', PUMP)).toEqual(['ON', 'OFF']);
  await publish(peer, 'heater/set', 'OFF', true);
  await node.cli('user remove guest --yes');
  for (const level of [2, 3]) await report(node, level);
  await eventually(async () => expect(await storedLevels(peer)).toEqual([1, 2, 3]));
  if (count === 3)
    await eventually(() => node.cli(`gateway transfer gateway-${nodes.indexOf(leads ? node : peer) + 1}`));
  await eventually(() => node.cli('status'));
  await rollBack();

  if (isAlone) await peer.interrupt();
  const [first] = await Promise.all([firstRetained(node, 'heater/set'), node.launch()]);
  expect(first).toEqual([isAlone ? 'ON' : 'OFF']);
  if (!isAlone) {
    expect(await received(node, 'pump/set', PUMP)).toEqual([]);
    expect(await mqttLogin(node, guest)).not.toBe(0);
  }
  for (const level of [4, 5, 6]) await report(node, level);
  if (isAlone) {
    for (let nth = 0; nth < 30; nth++) await eventually(() => node.cli('kv put mode forked'));
    await peer.launch();
  }
  for (const each of nodes) await eventually(async () => expect(await each.cli('kv get mode')).toContain('new'));
  await eventually(() => node.cli('kv put written later'));
  await eventually(() => hasRoles(node, count));
  for (const each of nodes) await eventually(async () => expect(await storedLevels(each)).toEqual([1, 2, 3, 4, 5, 6]));
  // Retry until the removed user is refused. A node that started while its peer was down learns of the removal when their brokers
  // reconnect, which can be after Raft has caught up.
  await eventually(async () => expect(await mqttLogin(node, guest)).not.toBe(0));
  await eventually(async () => expect(await node.cli('device list')).toContain('tank'));
  // `status` reports possible data loss, since no node can know which readings existed only in the folder that the rollback replaced.
  // Acknowledge those reports, so that `status` succeeds.
  await eventually(async () => {
    for (const each of [node, peer]) await each.cli('gap ack --all');
    const { delivery, storeLacks } = await node.json('status');
    expect({ storeLacks, ...delivery.counts }).toMatchObject({ storeLacks: 0, dropped: 0, queued: 0 });
    if (!delivery.unknown) expect(delivery.counts.stored).toBeGreaterThanOrEqual(6);
  });
});

it('rejoins by the printed remedies, without `gateway add` [full]', async () => {
  const { nodes } = await startSite({ nodes: 3 });
  const [peer, , node] = nodes as [TestNode, TestNode, TestNode];
  await eventually(() => hasRoles(node, 3));
  for (const isEmptied of [false, true]) {
    await eventually(() => node.cli('gateway remove gateway-3'));
    await node.interrupt();
    if (isEmptied) rmSync(join(node.dataDir, 'gateway-3', 'consensus'), { recursive: true });
    await node.up();
    await eventually(() => peer.cli(`kv put emptied ${isEmptied}`));
    await eventually(() => hasRoles(node, 3));
    await eventually(() => node.cli('gateway transfer gateway-3'));
  }
});
