import { afterAll, beforeAll, expect, it } from 'vitest';
import { fullStatus } from '../../cli/offline/status/status.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { lattice, TestMesh } from '../support/mesh.ts';
import { assertShardsBalanced, kill, readmitGateway, statusOf, whileDown } from '../support/mesh-faults.ts';
import { sweep } from '../support/tier.ts';
import { ExpectedCounts, expectStoredOnce, settled } from './delivery.ts';

/* Plain readings through two brokers and three gateways, while processes crash and lose their folders. */
const expected = new ExpectedCounts();
let mesh: TestMesh;

const cli = (...args: string[]): ReturnType<typeof lattice> => lattice(...args, '--data', mesh.dataDir);

beforeAll(async () => {
  mesh = await TestMesh.start('--no-demo');
  await settled(() => assertShardsBalanced(mesh));
});

afterAll(() => mesh?.destroy());

it('stores each reading once when a gateway is killed, and when it takes its shards back', async () => {
  const devices = new CountingDevices(mesh, 'failover');
  const stop = devices.flow(sweep(150, 50), 5);
  const storesMore = async (): Promise<void> => {
    const target = devices.sent.length + sweep(60, 400);
    await settled(async () => {
      const { stored, missing } = await devices.compare();
      expect(missing[0]?.v ?? stored).toBeGreaterThan(target);
    });
  };
  try {
    await storesMore();
    await whileDown(mesh, ['gateway-2'], storesMore);
    await settled(() => assertShardsBalanced(mesh));
    await storesMore();
  } finally {
    await stop();
    expected.add({ stored: devices.sent.length });
  }
  await expectStoredOnce(devices);
  await expected.expectStatus(mesh);
});

it('stores what broker-2 accepts while broker-1 loses its folder, and reports an unknown loss', async () => {
  const devices = new CountingDevices(mesh, 'survivor');
  await kill(mesh, 'broker-1', { loseFolder: true });
  await devices.publish(1_000, 1);
  expected.add({ stored: 1_000 });
  await expectStoredOnce(devices);
  await settled(async () => {
    expect(await statusOf(mesh)).toMatchObject({
      brokersDown: [],
      delivery: { unknown: true, gaps: [{ node: 'broker-1', count: null, acknowledged: false }] },
    });
  });
  await expected.expectStatus(mesh, 1);
  expect((await cli('status')).stdout).toContain('broker-1 lost an unknown number of readings');
});

it('exits with 0 once an operator has acknowledged the loss, which the audit log records', async () => {
  expect((await cli('gap', 'ack', 'nonsense')).code).toBe(2);
  const [{ id }] = JSON.parse((await cli('gap', 'list', '--json')).stdout).gaps;
  expect(await cli('gap', 'ack', id, '--reason', 'new SD card')).toMatchObject({ code: 0 });
  await expected.expectStatus(mesh);
  expect((await cli('audit', 'list', '--json')).stdout).toMatch(/gap\.ack.*new SD card/);
});

it('loses nothing with the folder of a gateway, which is unhealthy until it is readmitted', async () => {
  const devices = new CountingDevices(mesh, 'buffered');
  await whileDown(mesh, ['store'], async () => {
    await devices.publish(500, 0);
    await devices.publish(500, 1);
    expected.add({ stored: 1_000 });
    await settled(async () => expect((await fullStatus(mesh.dataDir)).account.buffered).toBe(1_000));
    await kill(mesh, 'gateway-3', { loseFolder: true });
  });
  await settled(async () => {
    const { code, stdout } = await cli('status');
    expect([code, stdout]).toEqual([1, expect.stringMatching(/^gateway-3 +UNHEALTHY/m)]);
  });
  expect(await (await fetch(`${mesh.endpoints.gateways[2]?.http}/health`)).json()).toMatchObject({ ok: false });
  await expectStoredOnce(devices);
  await readmitGateway(mesh, 'gateway-3');
  await expected.expectStatus(mesh);
});
