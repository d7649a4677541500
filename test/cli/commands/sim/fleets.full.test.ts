import { spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ENTRY } from '../../../support/entry.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';

let node: TestNode;
const stops: (() => Promise<string>)[] = [];
beforeEach(async () => {
  node = await TestNode.start();
});
afterEach(async () => {
  await Promise.all(stops.splice(0).map((stop) => stop()));
  await node.destroy();
});

/** Starts a process, since a fleet stops on its process's signals. Returns a function that stops it and resolves with its output. */
function start(...args: string[]): () => Promise<string> {
  const options = ['--data', node.dataDir, '--devices', '1', '--interval-ms', '200', '--json', ...args];
  const child = spawn(process.execPath, [ENTRY, 'sim', ...options], { stdio: ['ignore', 'pipe', 'ignore'] });
  const output = text(child.stdout);
  const stop = () => {
    child.kill('SIGINT');
    return output;
  };
  stops.push(stop);
  return stop;
}

const expectOnline = (...names: string[]) =>
  eventually(async () => {
    const online = (await node.json('device list')).filter((each) => each.availability === 'online' && each.lastSeenMs);
    expect(online.map(({ device }) => device).filter((name) => name.startsWith('sim'))).toEqual(names);
  });

it('runs fleets that start together beside the demo, and removes only those that have stopped', async () => {
  start('--demo');
  await expectOnline('sim-001');
  const { username, password } = node.endpoints;
  const others = [start(), start('--username', username, `--password=${password}`)];
  await expectOnline('sim-001', 'sim-sim-001', 'sim-sim2-001');
  await expect(node.cli('device remove --simulated --yes')).rejects.toThrow('REFUSED_FOR_SAFETY');
  for (const stop of others) expect(JSON.parse(await stop())).toMatchObject({ reconnects: 0 });
  await expectOnline('sim-001');
  expect(await node.json('device remove --simulated --delete-history --yes')).toMatchObject({
    devices: ['sim-sim-001', 'sim-sim2-001'],
    running: 5,
  });
  start();
  await expectOnline('sim-001', 'sim-sim-001');
});

it('keeps the demo and a fleet off the client id of a renamed real device', async () => {
  await node.cli('device add sim-001');
  await node.cli('device rename sim-001 freezer --yes');
  start('--demo');
  await expectOnline('sim-sim-001');
  start();
  await expectOnline('sim-sim-001', 'sim-sim2-001');
});
