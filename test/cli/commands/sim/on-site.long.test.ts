import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { loadEndpoints } from '../../../../core/site/local-mesh/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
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
const stored = async (device: string) =>
  (
    await queryStore(loadEndpoints(node.dataDir), `SELECT * FROM reading WHERE device = '${device}' LIMIT 100`, 10_000)
  )[0];
const names = async () => (await node.json('device list')).map(({ device }) => device);

function saved(scenario: object): string {
  const file = join(node.dataDir, 'scenario.yaml');
  writeFileSync(file, JSON.stringify(scenario));
  return file;
}

function module(name: string, definition: string): string {
  const file = join(node.dataDir, `${name}.ts`);
  writeFileSync(file, `export default ${definition};`);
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

it('removes its devices and their readings if it is stopped during the history', async () => {
  const before = await names();
  const file = saved({ fleets: [{ kind: 'simulated', prefix: 'stopped', count: 3, intervalMs: 1_000 }] });
  const args = [ENTRY, 'sim', file, '--data', node.dataDir, '--history', '30d', '--clean-up'];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = Promise.all([once(child, 'exit'), text(child.stderr)]);
  await eventually(async () => expect(await stored('stopped-003')).toBeDefined());
  child.kill('SIGINT');
  expect((await ended)[1]).toMatch(/Removed 3 simulated devices.*before the history was complete/s);
  await eventually(async () => expect(await stored('stopped-003')).toBeUndefined());
  await eventually(async () => expect(await names()).toEqual(before));
});

it('stores history as it stores live readings, and declares the interval', async () => {
  const file = module(
    'mixed',
    `{ settings: { intervalMs: 300_000 },
    metrics: { relay: { kind: 'text' }, code: { kind: 'text' }, door: { kind: 'state' }, temperature: {}, gone: {}, air_f: {} },
    start: () => ({ read: () => ({ relay: 'ON', code: '12 V', door: true, temperature: -127, gone: null, air_f: 1 }) }) }`,
  );
  expect(await sim(file, '--history', '1h', '--readings', '1')).toMatchObject({ code: 0 });
  await eventually(async () => {
    const { columns, values } = await stored('mixed-001');
    const fields = (row) => columns.flatMap((name, at) => (/^(time|seq|boot|tq)$/.test(name) ? [] : [[name, row[at]]]));
    expect(values.at(-1)[columns.indexOf('seq')]).toBe(1);
    expect(fields(values[0])).toEqual(fields(values.at(-1)));
    expect(Object.fromEntries(fields(values[0]))).toMatchObject({ relay: 1, relay_text: 'ON' });
  });
  const stdout = await node.cli('device show mixed-001');
  expect(stdout).toContain('Says that it reports every 5 minutes');
  expect(stdout).not.toContain('For live readings');
});

it('marks a device that has only history, with its kinds, so that it can be removed', async () => {
  const file = module(
    'well',
    `{ settings: { intervalMs: 600_000 }, metrics: { drawn: { unit: 'L', kind: 'amount' } },
    start: () => ({ read: () => ({ drawn: 2 }), imitate: { topic: 'wells/up', payload: () => Uint8Array.of(0, 2) } }) }`,
  );
  const { stderr } = await sim(file, '--history', '2h', '--readings', '1');
  expect(stderr).toContain('wells/up; it cannot read a binary payload.');
  await eventually(async () =>
    expect(await node.cli('data consumption --device well-001 --from 1d')).toMatch(/^Total +2[246]$/m),
  );
  expect(await node.cli('device remove --simulated --yes')).toMatch(/^Removed [1-9]/);
  await eventually(async () => expect(await names()).not.toContain('well-001'));
});

it("stores an imitating model's history, and removes the device after an exception", async () => {
  const file = module(
    'boiler',
    `{ metrics: { temperature: {}, mode: { kind: 'text' } }, settings: { intervalMs: 500 }, start({ name, clock }) {
      const onConnect = () => clock.after(1_000, () => { throw new Error('Burnt out'); });
      return { read: () => ({ temperature: 60, mode: 'a "b", c' }), imitate: { topic: 'boilers/' + name, onConnect } };
    } }`,
  );
  await node.cli('input add boilers/{device}');
  const { stderr, code } = await sim(file, '--history', '1m', '--clean-up');
  expect(stderr).toMatch(
    /Stored 1\d\d readings of history.*Removed 1 simulated.*boiler-001, at .*boiler\.ts:2: Burnt out/s,
  );
  expect(code).toBe(1);
  const csv = await node.cli('data export --device boiler-001 --from 1h');
  expect(csv.split('boiler-001,mode,"a ""b"", c"').length).toBeGreaterThan(120);
  expect((await sim(file, '--history', '3000d')).stderr).toContain('the limit is 100,000,000');
});

it('fails if it sent nothing, and still removes its devices', async () => {
  const before = await names();
  const { code, stderr } = await sim(
    ...'--devices 1 --seed 1 --interval-ms 86400000 --duration-s 1 --clean-up'.split(' '),
  );
  expect([code, stderr]).toEqual([1, expect.stringMatching(/No reading was sent.*Removed 1 simulated device\. Its/s)]);
  await eventually(async () => expect(await names()).toEqual(before));
});

it.each(['--site', '--broker'])('refuses --clean-up with another %s', async (name) => {
  const flag = [name, name === '--site' ? 'other' : `mqtt://127.0.0.1:${await freePort()}`];
  const { code, stderr } = await sim(...flag, '--clean-up', '--duration-s', '1');
  expect([code, stderr]).toEqual([2, expect.stringContaining('--clean-up works only')]);
});
