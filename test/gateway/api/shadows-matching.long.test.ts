import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { callGateways } from '../../../core/clients/gateway-client/index.ts';
import { CHANGE_DEVICES_MAX, SHADOWS } from '../../../core/operations/desired-state.ts';
import { ROLLOUTS } from '../../../core/operations/updates.ts';
import { eventually } from '../../support/eventually.ts';
import { startSite } from '../../support/in-process/index.ts';
import { lattice } from '../../support/mesh.ts';

it('selects devices for shadows, rollouts and deploy', async () => {
  const { node } = await startSite();
  const run = (line: string) => lattice(...line.split(' '), '--data', node.dataDir);
  const refused = async (line: string, reason: string) =>
    expect(await run(line)).toMatchObject({ stdout: '', stderr: expect.stringContaining(reason) });
  const shim = { manufacturer: 'lattice-shim', updates: 'shim', runsApps: true };
  for (const [name, location, meta] of [
    ['pi-1', 'cold', shim],
    ['pi-2', 'cold', shim],
    ['pi-3', 'warm', shim],
    ['plug', 'cold', { manufacturer: 'acme' }],
  ] as const) {
    await node.cli(`device add ${name}`);
    // A deployment leaves its Pis to a later rollout if none is online.
    await node.cli(`pub mesh/v1/home/${name}/availability online`);
    await node.cli(`pub mesh/v1/home/${name}/meta`, JSON.stringify({ name, ...meta }));
    await node.cli(`pub mesh/v1/home/${name}/state {"n":1}`);
    await node.cli(`device set ${name} --location ${location}`);
    await eventually(async () => expect(await node.cli(`device show ${name} --json`)).toContain(meta.manufacturer));
  }
  await node.cli('device rename pi-2 pi-two');
  const modes = async () =>
    JSON.parse((await run('shadow get * --json')).stdout).map(
      ({ device, shadow }) => `${device} ${shadow?.state.desired.mode}`,
    );

  expect(await run('shadow set --where location=cold mode dry --dry-run')).toMatchObject({
    stderr: 'location=cold matches 3: pi-1, pi-two, plug\n',
    stdout: 'Would change the desired state of 3 devices.\n',
  });
  await node.cli('shadow set pi-* --where location=cold mode eco');
  await node.cli('shadow set --where location=warm mode off');
  await eventually(async () => expect(await modes()).toEqual(['pi-1 eco', 'pi-3 off', 'pi-two eco', 'plug undefined']));
  await refused('shadow set --where location=none mode eco', 'No device matches location=none');
  await refused('shadow set --where location=cold mode eco --site north', 'only the devices of home');

  const file = join(node.dataDir, 'fan.ts');
  await writeFile(file, 'export default { metrics: { n: {} }, start: () => ({ read: () => ({ n: 1 }) }) };');
  await node.cli('artifact put shim', file);
  await refused('rollout start shim --where location=none --first pi-1', 'No device matches location=none');
  await refused('rollout start shim --where name=plug', 'and accepts shim');
  await refused('rollout start shim --where name=plug --device pi-*', 'not both');
  const start = (more: object) =>
    callGateways(node.endpoints, ROLLOUTS.start, {
      body: { name: 'shim', waves: [], failingMax: 0, patienceMs: 1_000, ...more },
    });
  await expect(start({})).rejects.toThrow('Give devices, where');
  await expect(start({ where: ['location=none'], first: ['home/pi-1'] })).rejects.toThrow('No device matches');
  await expect(start({ where: ['location=cold'], devices: ['north/*'] })).rejects.toThrow('only the devices of home');
  await refused(`deploy ${file}`, '--device, --where');
  await refused(`deploy ${file} --where name=plug`, 'has a shim that runs programs');
  // The plug cannot take either, and the renamed Pi is asked under its own name.
  for (const [line, setting] of [
    ['rollout start shim', 'release'],
    [`deploy ${file} --no-wait`, 'app'],
  ]) {
    const { stdout, stderr } = await run(`${line} --where location=cold --waves 100% --json`);
    expect(stderr).toMatch(/^location=cold matches 3/);
    expect(JSON.parse(stdout).waves).toMatchObject([{ devices: 2 }]);
    await eventually(async () => expect((await node.json('shadow get pi-two')).state.desired).toHaveProperty(setting));
  }
});

it('changes more shadows than fit one transaction [full]', async () => {
  const { node } = await startSite();
  const set = (where: string[]) =>
    callGateways(node.endpoints, SHADOWS.updateMatching, { body: { where, state: { desired: { mode: 'eco' } } } });
  await expect(set(['name=pi-*'])).rejects.toThrow('No device matches');
  for (let at = 0; at <= CHANGE_DEVICES_MAX; at++) await node.cli(`pub mesh/v1/home/pi-${at}/state {"n":1}`);
  await eventually(async () => expect((await set(['name=pi-*'])).devices).toHaveLength(CHANGE_DEVICES_MAX + 1));
  const all = await eventually(() => node.json('shadow get pi-*'));
  expect(all.filter(({ shadow }) => shadow.version === 1)).toHaveLength(CHANGE_DEVICES_MAX + 1);
  // An audit entry repeats the settings for each device.
  expect(await node.cli('shadow set pi-* table', 'é'.repeat(3_000))).toContain(`${CHANGE_DEVICES_MAX + 1} devices`);
});
