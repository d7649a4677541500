import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { CountingDevices } from '../../../../cli/clients/counting-devices.ts';
import { countLost } from '../../../../cli/commands/up/faults/count-lost.ts';
import { systemClock } from '../../../../core/base/time/index.ts';
import { PROBE_DEVICE_PREFIX } from '../../../../core/protocol/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import { FAULTS_PATH } from '../../../../dashboards/console/model/faults.ts';
import { logIn } from '../../../dashboards/support/session.ts';
import { TestNode } from '../../../support/in-process/index.ts';

const PREFIX = `${PROBE_DEVICE_PREFIX}fault`;
/** Shortens the wait for readings that will never arrive. */
const hasty = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() * 100 };

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

it('has no fault routes under `serve`', async () => {
  const { send } = await logIn(node);
  expect((await send('GET', FAULTS_PATH)).status).toBe(404);
  expect((await send('POST', FAULTS_PATH, { fault: 'store' })).status).toBe(404);
  expect((await send('GET', '/api/session')).body).not.toHaveProperty('hasFaults');
});

it('counts the acknowledged readings that the store lacks, or says that it cannot', async () => {
  const devices = new CountingDevices(node, PREFIX, { devices: 4, firstValue: Date.now() });
  onTestFinished(() => devices.close());
  expect(await countLost(devices, hasty)).toEqual({ uncounted: 'No broker acknowledged a test reading.' });
  await devices.publish(12);
  expect(await countLost(devices, systemClock)).toEqual({ acknowledged: 12, lost: 0 });
  await queryStore(node.endpoints, `DELETE FROM "probe" WHERE "device" = '${PREFIX}-0'`);
  expect(await countLost(devices, hasty)).toEqual({ acknowledged: 12, lost: 3 });
  await node.interrupt();
  expect(await countLost(devices, hasty)).toEqual({ uncounted: expect.any(String) });
});
