import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fullStatus } from '../../cli/commands/status/status.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { kill, whileDown } from '../support/mesh-faults.ts';
import { processOf } from '../support/process-of.ts';
import { ExpectedCounts, expectStoredOnce, settled } from './delivery.ts';

const OUTAGE_S = 60;
const IN_TURN = { concurrent: false };

// The file's last test runs during this outage, on a mesh of its own.
describe.concurrent(`plain readings while the only gateway is down for ${OUTAGE_S} s`, () => {
  let mesh: TestMesh;
  let steady: CountingDevices;
  let qos0: CountingDevices;
  let flood: CountingDevices;

  beforeAll(async () => {
    mesh = await TestMesh.start('--no-demo', '--brokers', '1', '--gateways', '1');
    steady = new CountingDevices(mesh, 'steady', { devices: 1 });
    qos0 = new CountingDevices(mesh, 'qos0', { qos: 0, devices: 17 });
    flood = new CountingDevices(mesh, 'flood');
    await whileDown(mesh, ['gateway-1'], async () => {
      for (let second = 0; second < OUTAGE_S; second++) {
        const tick = sleep(1_000);
        await qos0.publish(17);
        await steady.publish(1);
        if (flood.sent.length < 130_000) await flood.publish(2_600);
        await tick;
      }
    });
  });

  afterAll(() => mesh?.destroy());

  it('keep their publication times', IN_TURN, () => expectStoredOnce(steady));

  it('are stored at QoS 0 too', IN_TURN, () => expectStoredOnce(qos0));

  it('are all stored when there are 130,000', IN_TURN, () => expectStoredOnce(flood));

  it('are counted by status', IN_TURN, async () => {
    const expected = new ExpectedCounts();
    expected.add({ stored: 60 + 1_020 + 130_000 });
    expect((await expected.expectStatus(mesh)).delivery).toMatchObject({ unknown: false, gaps: [] });
  });
});

it.concurrent("counts the readings dropped at the journal's limit, and fails until the gap is acknowledged", async ({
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
    while (devices.sent.length < 60_000) await devices.publish(1_000);
  });
  await settled(async () =>
    expect((await fullStatus(mesh.dataDir)).delivery?.counts).toMatchObject({ received: 60_000, queued: 0 }),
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
