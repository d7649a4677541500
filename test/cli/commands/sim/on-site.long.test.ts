import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../../support/eventually.ts';
import { freePort } from '../../../support/free-port.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { ENTRY, lattice } from '../../../support/mesh.ts';

let node: TestNode;
beforeAll(async () => {
  node = await TestNode.start();
});
afterAll(() => node.destroy());

const sim = (...args: string[]) => lattice('sim', '--data', node.dataDir, ...args);
const names = async () => (await node.json('device list')).map(({ device }) => device);

function saved(scenario: object): string {
  const file = join(node.dataDir, 'scenario.yaml');
  writeFileSync(file, JSON.stringify(scenario));
  return file;
}

it("follows the site's clock, and leaves its devices without --clean-up", async () => {
  await node.cli('site set --time-zone Asia/Kolkata');
  const peakHour = (Date.now() / 3_600_000 + 5.5) % 24;
  const metrics = { temperature: { kind: 'diurnal', mean: 20, amplitude: 5, peakHour, decimals: 1 } };
  const file = saved({ fleets: [{ kind: 'simulated', count: 1, intervalMs: 50, metrics }] });
  expect(await sim(file, '--readings', '1')).toMatchObject({ code: 0 });
  await eventually(async () =>
    expect(await node.json('device list')).toMatchObject([
      { device: 'sim-001', availability: 'offline', metrics: { temperature: 25 } },
    ]),
  );
});

it('replays a CSV file with its units and text', async () => {
  const file = join(node.dataDir, 'my.csv');
  writeFileSync(file, 'Time,Temp (°F),Flow (L/min),mode\n2026-03-01 10:00,68,1.5,idle\n');
  expect(await lattice('sim', file, '--data', node.dataDir, '--readings', '1')).toMatchObject({ code: 0 });
  await eventually(async () => {
    const { stdout } = await lattice('device', 'show', 'my-001', '--data', node.dataDir);
    for (const row of [/^temperature +20 °C/m, /^Flow \(L\/min\) +1.5 L\/min/im, /^mode +"idle"/m])
      expect(stdout).toMatch(row);
  });
});

it('on Ctrl-C, removes its own devices, but no earlier or real one', async () => {
  await node.cli('device add plug-001');
  const before = await names();
  const fleet = { kind: 'simulated', count: 2, intervalMs: 100 };
  const fleets = [
    fleet,
    { ...fleet, prefix: 'plug', dialect: 'tasmota' },
    { ...fleet, prefix: 'z', dialect: 'zigbee2mqtt' },
  ];
  const args = [ENTRY, 'sim', saved({ fleets }), '--data', node.dataDir, '--clean-up'];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
  await eventually(async () => {
    const online = (await node.json('device list')).filter((each) => each.availability === 'online' && each.lastSeenMs);
    expect(online).toHaveLength(6);
  });
  // The owner takes one of the names for a real device while the fleet runs.
  await node.cli('device add z-002');
  child.kill('SIGINT');
  const [, stderr] = await ended;
  expect(stderr).toMatch(/Removed 5 simulated devices.*Kept z-002/);
  await eventually(async () => expect(await names()).toEqual([...before, 'z-002']));
});

it('removes its devices if it is stopped during the history', async () => {
  const before = await names();
  const args = [
    ENTRY,
    'sim',
    '--data',
    node.dataDir,
    ...'--devices 3 --history 30d --interval-ms 1000 --clean-up'.split(' '),
  ];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
  await eventually(async () => expect(await names()).toHaveLength(before.length + 3));
  child.kill('SIGINT');
  expect((await ended)[1]).toMatch(/Removed 3 simulated devices.*before the history was complete/s);
  await eventually(async () => expect(await names()).toEqual(before));
});

it('fails if it sent nothing, and still removes its devices', async () => {
  const before = await names();
  const { code, stderr } = await sim(
    ...'--devices 1 --seed 1 --interval-ms 86400000 --duration-s 1 --clean-up'.split(' '),
  );
  expect([code, stderr]).toEqual([1, expect.stringMatching(/No reading was sent.*Removed 1 /s)]);
  await eventually(async () => expect(await names()).toEqual(before));
});

it.each(['--site', '--broker'])('refuses --clean-up with another %s', async (name) => {
  const flag = [name, name === '--site' ? 'other' : `mqtt://127.0.0.1:${await freePort()}`];
  const { code, stderr } = await sim(...flag, '--clean-up', '--duration-s', '1');
  expect([code, stderr]).toEqual([2, expect.stringContaining('--clean-up works only')]);
});
