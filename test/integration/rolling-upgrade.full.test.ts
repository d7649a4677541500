import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { fullStatus } from '../../cli/commands/status/status.ts';
import { VERSION } from '../../core/version.ts';
import { checkOut } from '../compatibility/check-out.ts';
import { RELEASES } from '../compatibility/releases.ts';
import { command, connectTo } from '../compatibility/scenario.ts';
import { prepareNode, publishAs } from '../compatibility/serve-scenario.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, ROOT, type TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { WebhookReceiver } from '../support/webhook.ts';

const [RELEASE, COMMIT] = Object.entries(RELEASES).at(-1)!;

it(`upgrades a three-node site from ${RELEASE}, one node at a time, under load`, async ({ skip }) => {
  const hasCommit = spawnSync('git', ['cat-file', '-e', COMMIT], { cwd: ROOT }).status === 0;
  skip(!hasCommit, `needs the git history of ${RELEASE}`);
  const folder = mkdtempSync(join(tmpdir(), 'lattice-release-'));
  checkOut(COMMIT, folder);
  // One build costs less than loading the source in each node and command.
  execFileSync(process.execPath, [join(folder, 'scripts/build.ts')]);
  const released = join(folder, 'dist/lattice.js');
  const nodes: TestMesh[] = [];
  const webhook = await WebhookReceiver.start();
  onTestFinished(async () => {
    await Promise.all([...nodes.map((node) => node.destroy()), webhook.stop()]);
    rmSync(folder, { recursive: true });
  });
  const json = async (node: TestMesh, line: string) =>
    (await patiently(() => command(node, ...line.split(' '))))[0] as {
      token: string;
      password: string;
      nodes: { raft: string }[];
    };
  const untilWhole = (node: TestMesh, versions: string[]) =>
    patiently(
      async () => {
        const { gateways, brokersDown, gatewaysDown } = await fullStatus(node.dataDir);
        expect([...brokersDown, ...gatewaysDown]).toEqual([]);
        expect(gateways.map(({ shards }) => shards.length > 0)).toEqual([true, true, true]);
        // `node list` starts a process, which is slow, so run it only once the cheaper checks above have passed.
        const listed = (await json(node, 'node list')).nodes;
        expect(listed).toMatchObject(versions.map((version) => ({ online: true, history: 'complete', version })));
        expect(listed.map(({ raft }) => raft).sort()).toEqual(['leader', 'voter', 'voter']);
      },
      90_000,
      500,
    );

  for (const index of [0, 1, 2]) {
    const node = await prepareNode(released);
    nodes.push(node);
    await node.up(
      ...(index === 0 ? ['--ack', 'replicated'] : ['--join', (await json(nodes[0]!, 'token create')).token]),
    );
  }
  const [first, , last] = nodes as [TestMesh, TestMesh, TestMesh];
  const versions = nodes.map(() => JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).version);
  await untilWhole(last, versions);
  await json(first, `alert add thaw --when temperature>-15 --device freezer --webhook ${webhook.url}`);
  const { password } = await json(first, 'device add freezer');
  const plugLogin = { username: 'plug', password: (await json(first, 'device add plug --kind tasmota')).password };
  const bedLogin = { username: 'bed', password: (await json(first, 'device add bed')).password };
  const site = { passwords: { plug: plugLogin.password, bed: bedLogin.password } };
  await eventually(() => publishAs(first, site, 'plug', [['stat/plug/POWER', 'OFF']]));
  await eventually(() => publishAs(first, site, 'bed', [['mesh/v1/home/bed/state', '{"temperature":20}']]));
  await json(first, 'automation add heat --when temperature<5 --device bed --switch plug');
  await json(first, 'metric set bed temperature --offset -10');
  /** Checks that the automation switches the plug, and uses the calibration: 12 is below the limit of 5 only with the offset of -10. */
  const expectControl = async (sensorNode: TestMesh, plugNode: TestMesh) => {
    const { client: bed } = await eventually(() => connectTo(sensorNode, bedLogin));
    const { client } = await eventually(() => connectTo(plugNode, plugLogin));
    const plug = await TasmotaPlug.attach(client, 'plug');
    for (const [state, temperature] of Object.entries({ ON: 12, OFF: 20 })) {
      await bed.publishAsync('mesh/v1/home/bed/state', JSON.stringify({ temperature }), { qos: 1 });
      await expect.poll(() => plug.toggles.at(-1)).toBe(state);
    }
    await Promise.all([bed.endAsync(), client.endAsync()]);
  };
  const fleets = [new CountingDevices(last, 'plain'), new CountingDevices(last, 'numbered', { isNumbered: true })];
  const stops = fleets.map((fleet) => fleet.flow(100, 2));

  for (const [index, node] of nodes.entries()) {
    expect(await node.interrupt()).toBe(0);
    node.entry = ENTRY;
    await node.up();
    versions[index] = VERSION;
    await untilWhole(node, versions);
    // Consensus works between the versions.
    await json(node, `kv put upgraded ${index}`);
    expect(await json(nodes[(index + 1) % 3]!, 'kv get upgraded')).toMatchObject({
      keyValues: [{ value: `${index}` }],
    });
    await expectControl(node, nodes[(index + 1) % 3]!);
  }
  await Promise.all(stops.map((stop) => stop()));

  const { client } = await connectTo(last, { username: 'freezer', password }, 1);
  await client.publishAsync('mesh/v1/home/freezer/state', '{"temperature":3}', { qos: 1 });
  await client.endAsync();
  await expect.poll(() => webhook.states).toContain('firing');
  for (const fleet of fleets) {
    expect(new Set(fleet.sent.filter((sent) => sent.acknowledgedMs).map((sent) => sent.broker)).size).toBe(3);
    await patiently(async () => expect(await fleet.compare()).toMatchObject({ missing: [], twice: [], mistimed: [] }));
  }
  for (const node of nodes) await json(node, 'status');
});
