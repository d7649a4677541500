import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectAsync } from 'mqtt';
import { expect, it, onTestFinished } from 'vitest';
import { bundleShim } from '../../../firmware-shim/flash/shim-bundle.ts';
import { RELEASES } from '../../compatibility/releases.ts';
import { eventually } from '../../support/eventually.ts';
import { TestNode } from '../../support/in-process/index.ts';
import { releasedShim } from '../../support/released-shim.ts';
import { sitePi } from './site-pi.ts';

it('under the launcher of 0.6.0, changes and crashes cost neither the release nor a reading', async () => {
  const node = await TestNode.start();
  onTestFinished(() => node.destroy());
  const old = readFileSync(releasedShim(RELEASES['0.6.0'] as string), 'utf8');
  const pi = await sitePi(node, 'shed', {}, old);
  onTestFinished(async () => {
    await pi.stop();
    await pi.destroy();
  });
  const { username, password } = await node.json('device add watcher --subscribe mesh/v1/home/shed/#');
  const client = await connectAsync(`mqtt://127.0.0.1:${node.broker(0).port}`, { username, password });
  onTestFinished(() => client.endAsync(true));
  const numbers = new Set<number>();
  client.on('message', (_, payload) => numbers.add(JSON.parse(String(payload)).seq));
  await client.subscribeAsync('mesh/v1/home/shed/state', { qos: 1 });
  await eventually(() => expect(node.cli('device set shed --command a=true')).rejects.toThrow('update it'));

  pi.write('new.mjs', await bundleShim());
  await node.cli('artifact put shim', join(pi.root, 'new.mjs'));
  await node.cli('rollout start shim --device shed');
  await eventually(() => node.cli('device set shed --inputs'));
  // The release restarts during its trial, so the first change may find the Pi offline.
  await node.cli('device set shed --command a=true');
  await eventually(async () => expect(await node.cli('device set shed --inputs')).toContain('is applied'), 60_000);
  for (const name of ['b', 'c', 'd'])
    expect(await node.cli(`device set shed --command ${name}=true`)).toContain('is applied');
  const crash = () => node.cli('device set shed --command', 'bad=kill -9 $PPID');
  await expect(crash()).rejects.toThrow('rolled back');
  await expect(crash()).rejects.toThrow('rolled back');
  await pi.stop();
  await eventually(async () => expect(await node.cli('device show shed')).toMatch(/offline/i));
  await crash();
  await pi.start();
  await eventually(async () => expect(await node.cli('device set shed --inputs')).toMatch(/waiting.*stopped twice/));

  expect(JSON.parse(pi.read('data/releases/state.json'))).toMatchObject({ provenVersion: 1, runs: 'a' });
  await eventually(() => expect(numbers.size).toBe(Math.max(...numbers) - Math.min(...numbers) + 1));
});
