import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { TestSite } from '../support/in-process/index.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { kill, whileDown } from '../support/mesh-faults.ts';
import { processOf } from '../support/process-of.ts';
import { sweep } from '../support/tier.ts';
import { ExpectedCounts, expectStoredOnce, settled } from './delivery.ts';

const OUTAGE_S = 60;
/** The most messages that the broker queues for an MQTT session. `FLOOD` deliberately exceeds this limit. */
const QUEUE_MAX = sweep(2_000, 100_000);
const FLOOD = 1.3 * QUEUE_MAX;
const OVERFLOW = sweep(30_000, 60_000);

describe(`plain readings while the only gateway is down for ${OUTAGE_S} s`, () => {
  let site: TestSite;
  let steady: CountingDevices;
  let qos0: CountingDevices;
  let flood: CountingDevices;

  beforeAll(async () => {
    site = await TestSite.start({ settings: { broker: { limits: { sessionQueueMessagesMax: QUEUE_MAX } } } });
    const broker = await site.addNode('--roles', 'broker');
    steady = new CountingDevices(broker, 'steady', { devices: 1 });
    qos0 = new CountingDevices(broker, 'qos0', { qos: 0, devices: 17 });
    flood = new CountingDevices(broker, 'flood');
    await settled(() => site.node.cli('status'));
    await site.node.interrupt();
    for (let second = 0; second < OUTAGE_S; second++) {
      await qos0.publish(17);
      await steady.publish(1);
      if (flood.sent.length < FLOOD) await flood.publish(FLOOD / 50);
      await site.clock.advance(1_000);
    }
    await site.node.up();
  });

  afterAll(() => site?.destroy());

  it('keep their publication times', () => expectStoredOnce(steady));

  it('are stored at QoS 0 too', () => expectStoredOnce(qos0));

  it(`are all stored when there are ${FLOOD}`, () => expectStoredOnce(flood));

  it('are counted by status', async () => {
    const expected = new ExpectedCounts();
    expected.add({ stored: 60 + 1_020 + FLOOD });
    expect((await expected.expectStatus(site.node)).delivery).toMatchObject({ unknown: false, gaps: [] });
  });
});

it("counts the readings dropped at the journal's limit, and fails until the gap is acknowledged [full]", async ({
  onTestFinished,
}) => {
  const mesh = await TestMesh.prepare();
  onTestFinished(() => mesh.destroy());
  mesh.configure({ broker: { journal: { bytesMax: 1024 ** 2, segmentBytes: 64 * 1024 } } });
  await mesh.up('--no-demo', '--brokers', '1', '--gateways', '1');
  const devices = new CountingDevices(mesh, 'overflow');
  await whileDown(mesh, [], async () => {
    // Stop the gateway cleanly, so that it commits the startup probe message, which would otherwise count as a dropped reading.
    process.kill(mesh.endpoints.gateways[0]?.pid as number, 'SIGTERM');
    await settled(async () => expect(await processOf(mesh, 'gateway-1')).toBe(0));
    while (devices.sent.length < OVERFLOW) await devices.publish(1_000);
  });
  await settled(async () =>
    expect((await fullStatus(mesh.dataDir)).delivery?.counts).toMatchObject({ received: OVERFLOW, queued: 0 }),
  );
  const { stored, missing } = await devices.compare();
  const expected = new ExpectedCounts();
  expected.add({ stored, dropped: missing.length });
  const { delivery } = await expected.expectStatus(mesh, 1);
  expect(delivery?.gaps).toMatchObject([{ node: 'broker-1', count: missing.length, acknowledged: false }]);
  expect((await lattice('gap', 'ack', '--all', '--data', mesh.dataDir)).code).toBe(0);
  for (const name of ['broker-1', 'gateway-1']) await kill(mesh, name);
  await expected.expectStatus(mesh);
});
