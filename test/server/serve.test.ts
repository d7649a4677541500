import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../support/eventually.ts';
import { latticeProcess, TestMesh } from '../support/mesh.ts';
import { connect, storedLevels } from './served-node.ts';

it('takes a reading from a device to a query, in a process of its own', async () => {
  const node = await TestMesh.prepare();
  onTestFinished(() => node.destroy());
  node.command = 'serve';
  await node.up();
  const device = await connect(node, await node.json('device add tank'));
  await device.publishAsync('mesh/v1/home/tank/state', '{"level":42.5}', { qos: 1 });
  await device.endAsync();
  await eventually(async () => expect(await storedLevels(node)).toEqual([42.5]));
  const exported = await latticeProcess('data', 'export', '--data', node.dataDir);
  expect(exported).toMatchObject({ code: 0, stdout: expect.stringMatching(/tank.*42\.5/) });
  await eventually(() => node.cli('status'));
  expect(await node.interrupt()).toBe(0);
});
