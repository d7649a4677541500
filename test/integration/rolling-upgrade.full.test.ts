import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { gatewayRequest } from '../../core/clients/gateway-client/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';
import { queryStore } from '../../core/site/local-mesh/store-query.ts';
import { VERSION } from '../../core/version.ts';
import { checkOut } from '../compatibility/check-out.ts';
import { RELEASES } from '../compatibility/releases.ts';
import { command, connectTo } from '../compatibility/scenario.ts';
import { prepareNode, publishAs } from '../compatibility/serve-scenario.ts';
import { CountingDevices } from '../support/counting-devices.ts';
import { eventually } from '../support/eventually.ts';
import { ENTRY, lattice, ROOT, type TestMesh } from '../support/mesh.ts';
import { patiently } from '../support/patiently.ts';
import { TasmotaPlug } from '../support/tasmota-plug.ts';
import { WebhookReceiver } from '../support/webhook.ts';

const [SITE_RELEASE, SHIM_RELEASE] = ['0.7.0', '0.6.0'];
const SETTLE_MS = 120_000;

const hasCommit = (release: string): boolean =>
  spawnSync('git', ['cat-file', '-e', RELEASES[release]!], { cwd: ROOT }).status === 0;

interface Printed {
  token: string;
  password: string;
  nodes: { raft: string; online: boolean }[];
}

const json = async (node: TestMesh, line: string, ...more: string[]) =>
  (await patiently(() => command(node, ...line.split(' '), ...more), SETTLE_MS))[0] as Printed;

describe.runIf(hasCommit(SITE_RELEASE) && hasCommit(SHIM_RELEASE))(`a site of ${SITE_RELEASE}`, () => {
  let folder: string;
  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'lattice-release-'));
    for (const release of [SITE_RELEASE, SHIM_RELEASE]) {
      mkdirSync(join(folder, release));
      checkOut(RELEASES[release]!, join(folder, release));
    }
    // One build costs less than loading the source in each node and command.
    execFileSync(process.execPath, [join(folder, SITE_RELEASE, 'scripts/build.ts')]);
  }, 600_000);
  afterAll(() => rmSync(folder, { recursive: true }));

  it.each([
    [2, 'local'],
    [2, 'replicated'],
    [3, 'local'],
    [3, 'replicated'],
  ])(
    'upgrades %i nodes with --ack %s, one at a time and under load',
    async (size, ack) => {
      const nodes: TestMesh[] = [];
      const webhook = await WebhookReceiver.start();
      onTestFinished(async () => void (await Promise.all([...nodes.map((node) => node.destroy()), webhook.stop()])));
      while (nodes.length < size) {
        const args = nodes[0] ? ['--join', (await json(nodes[0], 'token create')).token] : ['--ack', ack];
        nodes.push(await prepareNode(join(folder, SITE_RELEASE, 'dist/lattice.js')));
        await nodes.at(-1)!.up(...args);
      }
      const [first, last] = [nodes[0]!, nodes.at(-1)!];
      await untilWhole(last, nodes, SITE_RELEASE);
      const rule = ['--when', 'temperature - setpoint > 3', '--webhook', webhook.url];
      await json(first, 'alert add thaw --device freezer-*', ...rule);
      const expectControl = await addAutomation(first);
      const shim = await startShim(join(folder, SHIM_RELEASE, 'lattice.ts'), nodes);
      // As in a partition, a lone node of three cannot get a second copy, so it sends devices to the others.
      const refusesDevices = (node: TestMesh): boolean =>
        ack === 'replicated' && size === 3 && nodes.filter(({ entry }) => entry === node.entry).length === 1;
      const site = {
        get endpoints() {
          const other = nodes.find((node) => !refusesDevices(node))!;
          return { ...last.endpoints, brokers: nodes.map((node) => (refusesDevices(node) ? other : node).broker(0)) };
        },
      };
      const fleets = [new CountingDevices(site, 'plain'), new CountingDevices(site, 'numbered', { isNumbered: true })];
      const stops = fleets.flatMap((fleet) => nodes.map((_, broker) => keepPublishing(fleet, broker)));
      onTestFinished(async () => void (await Promise.all(fleets.map((fleet) => fleet.close()))));

      for (const line of ['kv put a b', 'user list', 'device list']) {
        const refused = await lattice(...line.split(' '), '--data', first.dataDir);
        expect(refused, line).toMatchObject({ code: 3, stderr: expect.stringContaining('too old') });
      }

      for (const [index, node] of nodes.entries()) {
        expect(await node.interrupt()).toBe(0);
        node.entry = ENTRY;
        await node.launch();
        const [upgraded, old] = [nodes.slice(0, index + 1), nodes.slice(index + 1)];
        if (old.length === 0) break;
        await untilNamed(node, index + 1, size);
        for (const side of [upgraded, old]) {
          const member = side.at(-1)!;
          const { username, password } = member.endpoints;
          if (refusesDevices(member)) {
            const connect = () => connectTo(member, { username: 'pi', password: shim.password });
            await eventually(() =>
              expect(connect().then(({ client }) => client.end())).rejects.toMatchObject({ code: 3 }),
            );
            continue;
          }
          const device = `freezer-${index}-${side === old ? 'old' : 'new'}`;
          const reading: [string, string] = [`mesh/v1/home/${device}/state`, '{"temperature":3,"setpoint":-18}'];
          await eventually(() => publishAs(member, { passwords: { [username]: password } }, username, [reading]));
          await eventually(() => expect(firing(webhook)).toContain(device), SETTLE_MS);
          await expectApart(member, side.length);
          if (side === upgraded) await expectControl(member, member);
        }
        await shim.expectReport(nodes);
      }

      await untilWhole(last, nodes, VERSION);
      await expectControl(first, last);
      await shim.expectReport(nodes);
      await Promise.all(stops.map((stop) => stop()));
      for (const fleet of fleets) {
        expect(new Set(fleet.sent.filter((sent) => sent.acknowledgedMs).map((sent) => sent.broker)).size).toBe(size);
        await patiently(async () => {
          expect(await fleet.compare()).toMatchObject({ missing: [], twice: [], mistimed: [] });
        }, SETTLE_MS);
      }
      await patiently(async () => expect(await shimValues(last)).toEqual(shim.sent), SETTLE_MS);
      for (const node of nodes) await json(node, 'status');
    },
    900_000,
  );
});

/** Publishes until the returned function is called. Like a device, it waits for its acknowledgements, so that retries do not pile up. */
function keepPublishing(fleet: CountingDevices, broker: number): () => Promise<void> {
  let isRunning = true;
  const ended = (async () => {
    // A failure shows in `fleet.sent` as a missing acknowledgement.
    while (isRunning) await Promise.all([fleet.publish(2, broker).catch(() => {}), sleep(100)]);
  })();
  onTestFinished(() => {
    isRunning = false;
  });
  return () => {
    isRunning = false;
    return ended;
  };
}

const firing = ({ requests, states }: WebhookReceiver): string =>
  requests.flatMap(({ body }, at) => (states[at] === 'firing' ? body : [])).join();

/** Waits until all nodes are online with the version, have the history, and the Raft group has its voters. */
function untilWhole(node: TestMesh, nodes: TestMesh[], version: string): Promise<void> {
  return patiently(async () => {
    const listed = (await json(node, 'node list')).nodes;
    expect(listed).toMatchObject(nodes.map(() => ({ online: true, history: 'complete', version })));
    const roles = nodes.length === 3 ? ['leader', 'voter', 'voter'] : ['leader', 'learner'];
    expect(listed.map(({ raft }) => raft).sort()).toEqual(roles);
  }, SETTLE_MS);
}

/** Waits until `status` fails and names exactly the nodes that are not upgraded yet. */
function untilNamed(node: TestMesh, upgraded: number, size: number): Promise<void> {
  const names = Array.from({ length: size }, (_, index) => `node-${index + 1}`).slice(upgraded);
  return patiently(async () => {
    const { code, stdout } = await lattice('status', '--data', node.dataDir);
    expect([code, stdout.match(/(?<=Upgrade )node-\d/g)], stdout).toEqual([1, names]);
  }, SETTLE_MS);
}

/** Checks that a node has links, gateway connections, stores and roster exchanges only with the `size` nodes of its own version. */
function expectApart(node: TestMesh, size: number): Promise<void> {
  const { gateways, username, password } = node.endpoints;
  return patiently(async () => {
    const response = await gatewayRequest(`${gateways[0]!.http}/status`, { account: { username, password } });
    const { delivery, stores, state } = (await response.json()) as GatewayStatus;
    expect({
      journals: delivery?.origins.filter((origin) => origin.state === 'up').length,
      stores: stores?.filter(({ isUp }) => isUp).length,
      gateways: state && state.peers.length + 1,
      nodes: (await json(node, 'node list')).nodes.filter(({ online }) => online).length,
    }).toEqual({ journals: size, stores: size, gateways: size, nodes: size });
  }, SETTLE_MS);
}

/** Adds a heater, and returns a check that it is switched, using the calibration: 12 is below 5 only with the offset of -10. */
async function addAutomation(node: TestMesh): Promise<(sensorNode: TestMesh, plugNode: TestMesh) => Promise<void>> {
  const passwords = {
    plug: (await json(node, 'device add plug --kind tasmota')).password,
    bed: (await json(node, 'device add bed')).password,
  };
  await eventually(() => publishAs(node, { passwords }, 'plug', [['stat/plug/POWER', 'OFF']]));
  await eventually(() => publishAs(node, { passwords }, 'bed', [['mesh/v1/home/bed/state', '{"temperature":20}']]));
  await json(node, 'automation add heat --when temperature<5 --device bed --switch plug');
  await json(node, 'metric set bed temperature --offset -10');
  return async (sensorNode, plugNode) => {
    const { client: bed } = await eventually(() => connectTo(sensorNode, { username: 'bed', password: passwords.bed }));
    const { client } = await eventually(() => connectTo(plugNode, { username: 'plug', password: passwords.plug }));
    const plug = await TasmotaPlug.attach(client, 'plug');
    for (const [state, temperature] of Object.entries({ ON: 12, OFF: 20 })) {
      await bed.publishAsync('mesh/v1/home/bed/state', JSON.stringify({ temperature }), { qos: 1 });
      await expect.poll(() => plug.toggles.at(-1), { timeout: SETTLE_MS }).toBe(state);
    }
    await Promise.all([bed.endAsync(), client.endAsync()]);
  };
}

async function shimValues(node: TestMesh): Promise<unknown[]> {
  const [series] = await queryStore(node.endpoints, "SELECT v FROM reading WHERE device = 'pi'");
  return series?.values.map(([, v]) => v) ?? [];
}

/** Starts the shim of the device `pi`, and gives it a reading four times a second until its last report has been checked. */
async function startShim(entry: string, nodes: TestMesh[]) {
  const { password } = await json(nodes[0]!, 'device add pi');
  const dataDir = mkdtempSync(join(tmpdir(), 'lattice-shim-'));
  const [file, socketPath] = [join(dataDir, 'shim.yaml'), join(dataDir, 'shim.sock')];
  const brokers = nodes.map((node) => `mqtt://${node.broker(0).host}:${node.broker(0).port}`);
  const sensors = { sysfsRoot: join(dataDir, 'no-sensors'), drivers: { disk: false } };
  writeFileSync(
    file,
    JSON.stringify({ device: 'pi', username: 'pi', password, brokers, dataDir, socketPath, ...sensors }),
  );
  const shim = spawn(process.execPath, [entry, 'shim', '--config', file], {
    stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
  });
  const exited = once(shim, 'exit');
  await once(shim, 'message');
  const socket = createConnection(socketPath).on('error', () => {});
  const sent: number[] = [];
  const report = (): number => {
    socket.write(`${JSON.stringify({ v: sent.length })}\n`);
    return sent.push(sent.length) - 1;
  };
  const timer = setInterval(report, 250);
  onTestFinished(async () => {
    clearInterval(timer);
    socket.destroy();
    shim.kill('SIGKILL');
    await exited;
    rmSync(dataDir, { recursive: true });
  });
  return {
    password,
    sent,
    /** Waits until a new reading is in the store of some node. */
    async expectReport(at: TestMesh[]): Promise<void> {
      const v = report();
      if (at.every((node) => node.entry === ENTRY)) clearInterval(timer);
      await patiently(async () => expect((await Promise.all(at.map(shimValues))).flat()).toContain(v), SETTLE_MS);
    },
  };
}
