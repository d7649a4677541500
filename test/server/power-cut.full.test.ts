import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connectOnce } from '../../cli/clients/counting-devices.ts';
import { syncDirectory } from '../../core/base/files/index.ts';
import { connectTo } from '../compatibility/scenario.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { eventually } from '../support/eventually.ts';
import { LoopDisk } from '../support/loop-disk.ts';
import { TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';

const RECONNECT_MS = 100;
const TOPIC = 'orders/new';
/** Acknowledgements between two cuts, of readings and of messages each. */
const ACKNOWLEDGED_MIN = 400;

interface Machine {
  disk: LoopDisk;
  node: TestMesh;
}

async function startMachine(...args: string[]): Promise<Machine> {
  const disk = LoopDisk.create();
  const node = Object.assign(await TestMesh.prepare(disk.folder), { command: 'serve' });
  onTestFinished(() => node.interrupt().then(() => disk.destroy()));
  await node.up(...args);
  return { disk, node };
}

/** Stops the disks while the nodes still run, so that a cut can fall within a write or a sync. Then boots the machines again. */
async function cutPower(machines: Machine[]): Promise<void> {
  await Promise.all(
    machines.map(async ({ disk, node }) => {
      await disk.cutPower();
      process.kill(node.pid, 'SIGKILL');
      await node.interrupt();
    }),
  );
  for (const { disk } of machines) disk.remount();
  await Promise.all(machines.map(({ node }) => node.up()));
}

/** Publishes at QoS 1 to the node, several messages at a time and without retries, until the returned function is called. */
function publishOrders(node: TestMesh, acknowledged: string[]): () => Promise<void> {
  const { host, port } = node.endpoints.brokers.find(({ port }) => port === node.portBase)!;
  let isStopped = false;
  const lanes = Array.from({ length: 2 }, async () => {
    while (!isStopped) {
      const client = await connectOnce({ host, port }, node.endpoints).catch(() => setTimeout(RECONNECT_MS));
      while (!isStopped && client?.connected) {
        const order = crypto.randomUUID();
        await client.publishAsync(TOPIC, order, { qos: 1 }).then(
          () => acknowledged.push(order),
          () => {},
        );
      }
      client?.end(true);
    }
  });
  return async () => {
    isStopped = true;
    await Promise.all(lanes);
  };
}

/** Cuts the power of each group of machines in turn, under load. After each cut, everything that was acknowledged must be there. */
async function expectNoLoss(machines: Machine[], groups: Machine[][]): Promise<void> {
  const { node: last } = machines.at(-1)!;
  const { username, password } = last.endpoints;
  const openSession = () => eventually(() => connectTo(last, { username, password, clientId: 'till', clean: false }));
  const { client } = await openSession();
  await client.subscribeAsync(TOPIC, { qos: 1 });
  await client.endAsync();
  const fleets = [new CountingDevices(last, 'plain'), new CountingDevices(last, 'numbered', { isNumbered: true })];
  onTestFinished(async () => void (await Promise.all(fleets.map((fleet) => fleet.close()))));
  const readings = (): number => fleets[0]!.sent.filter(({ acknowledgedMs }) => acknowledgedMs).length;

  for (const group of groups) {
    const [orders, readingsBefore] = [[] as string[], readings()];
    const stops = [
      ...fleets.map((fleet) => fleet.flow(25, 3)),
      ...machines.map(({ node }) => publishOrders(node, orders)),
    ];
    const stop = () => Promise.all(stops.map((each) => each()));
    // After a failure, the publishers may wait for a node that is down.
    onTestFinished(() => void stop().catch(() => {}));
    await eventually(() =>
      expect(Math.min(orders.length, readings() - readingsBefore)).toBeGreaterThan(ACKNOWLEDGED_MIN),
    );
    await cutPower(group);
    await stop();
    for (const fleet of fleets)
      await patiently(async () => expect(await fleet.compare()).toMatchObject({ missing: [], twice: [] }), 120_000);
    const { client, sessionPresent, messages } = await openSession();
    expect(sessionPresent).toBe(true);
    await eventually(() => {
      const received = new Set(messages.map(({ payload }) => payload));
      expect(orders.filter((order) => !received.has(order))).toEqual([]);
    });
    await client.endAsync();
  }
}

const obstacle = LoopDisk.obstacle();

describe.skipIf(obstacle)(`a power cut on ext4${obstacle ? ` (needs ${obstacle})` : ''}`, () => {
  it('loses the bytes that were not synced, and keeps the others', async () => {
    const disk = LoopDisk.create();
    onTestFinished(() => disk.destroy());
    const file = join(disk.folder, 'file');
    writeFileSync(file, 'synced', { flush: true });
    await syncDirectory(disk.folder);
    appendFileSync(file, ', unsynced');
    expect(readFileSync(file, 'utf8')).toBe('synced, unsynced');
    await disk.cutPower();
    disk.remount();
    expect(readFileSync(file, 'utf8')).toBe('synced');
  });

  it("keeps one node's acknowledged readings and queued messages", async () => {
    const machines = [await startMachine()];
    await expectNoLoss(machines, Array(5).fill(machines));
  });

  it.each(['local', 'replicated'])('keeps those of three nodes with --ack %s, cut singly and together', async (ack) => {
    const machines = [await startMachine('--ack', ack)];
    while (machines.length < 3)
      machines.push(
        await startMachine('--join', (await patiently(() => machines[0]!.node.json('token create'))).token),
      );
    await expectNoLoss(machines, [...machines.map((machine) => [machine]), machines]);
  });
});
