import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { gatewayRequest } from '../../../../core/clients/gateway-client/index.ts';
import { queryStore } from '../../../../core/site/local-mesh/store-query.ts';
import type { DeviceEntry } from '../../../../gateway/devices/registry/index.ts';
import { json, kill } from '../../../server/served-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { Laptop } from '../../../support/laptop.ts';
import { lattice, TestMesh } from '../../../support/mesh.ts';
import { float32, MODBUS_PEERS, type ModbusServer, startModbusServer } from '../../../support/modbus.ts';
import { describeWithPeers } from '../../../support/peers.ts';

const MAP = `registers:
  - { name: power, input: 0, type: float32, unit: kW }
  - { name: water, input: 2, scale: 0.1, unit: m3, counter: true }
  - { name: relay, coil: 0, writable: true }
  - { name: setpoint, holding: 0, scale: 0.1, writable: true }
`;
const UNIT = { input: { 0: [...float32(1.5), 123] }, coil: { 0: [0] }, holding: { 0: [200] } };
/** Appends the URL of each module that the process loads to the file $LOADED. */
const LOG_MODULES = `import { appendFileSync } from 'node:fs'; import { registerHooks } from 'node:module';
registerHooks({ load: (url, context, next) => (appendFileSync(process.env.LOADED, url + '\\n'), next(url, context)) });`;
const soon = <T>(check: () => T | Promise<T>): Promise<T> => eventually(async () => check(), 60_000, 100);

/* The steps share the nodes, and run in order. */
describeWithPeers('polled devices on two nodes', MODBUS_PEERS, () => {
  let [first, second] = [] as unknown as [TestMesh, TestMesh];
  let server: ModbusServer;
  const laptop = new Laptop({ inProcess: true });
  const [map, loaded] = [join(laptop.folder, 'meter.yaml'), join(laptop.folder, 'loaded')];
  let page: string | undefined = '{"tank":{"level":7}}';
  const web = createServer(({ headers }, response) =>
    response.writeHead(headers['x-key'] === 'hunter2' && page ? 200 : 503).end(page),
  );

  const text = async (node: TestMesh, line: string): Promise<string> =>
    (await lattice(...line.split(' '), '--data', node.dataDir)).stdout;
  async function entry({ endpoints }: TestMesh, name: string): Promise<DeviceEntry> {
    const url = `${endpoints.gateways[0]?.http}/devices/home/${name}`;
    return (await gatewayRequest(url, { account: endpoints })).json() as Promise<DeviceEntry>;
  }
  const becomes = (node: TestMesh, name: string, expected: object): Promise<void> =>
    soon(async () => expect(await entry(node, name)).toMatchObject(expected));
  const coilBecomes = (value: number): Promise<void> =>
    soon(async () => expect(await server.get(1, 'coil', 0)).toEqual([value]));
  /** Which of the polling code the first node has loaded, in the source or in the bundle. */
  function loadedCode(): string[] {
    const files = readFileSync(loaded, 'utf8').match(/^file:.*/gm) ?? [];
    const code = files.map((url) => readFileSync(new URL(url), 'latin1')).join();
    return ['isStandIn', 'FAILING_SHARE', 'rtu-over-tcp:', 'ModbusRTU', 'redirectsMax'].filter((name) =>
      code.includes(name),
    );
  }

  beforeAll(async () => {
    writeFileSync(map, MAP);
    [first, second] = [await TestMesh.prepare(), await TestNode.prepare()];
    first.command = 'serve';
    first.env = { LOADED: loaded, NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(LOG_MODULES)}` };
    [server] = await Promise.all([
      startModbusServer({ 1: UNIT, 2: UNIT, 3: UNIT }),
      first.up(),
      once(web.listen(0, '127.0.0.1'), 'listening'),
    ]);
  });

  afterAll(async () => {
    web.close().closeAllConnections();
    await Promise.all([first?.destroy(), second?.destroy(), server?.stop()]);
    await laptop.destroy();
  });

  it('load no polling code until the first is added, whose first poll is printed', async () => {
    await json(first, 'device add kitchen');
    expect(loadedCode()).toEqual([]);
    const printed = await text(
      first,
      `device add meter --modbus ${server.url(1)}?timeout=5s --map ${map} --every 500ms`,
    );
    expect(printed).toMatch(/succeeded.*power +1500 W.*water +12.3 m3 +counter.*relay +false/s);
    expect(loadedCode()).toEqual(['isStandIn', 'FAILING_SHARE', 'rtu-over-tcp:', 'ModbusRTU']);
    const fields = { metrics: { power: 1_500, water: 12.3 }, units: { water: 'm3' }, roles: { water: 'counter' } };
    await becomes(first, 'meter', { availability: 'online', ...fields });
  });

  it('can be added through a login, with secrets that readers do not see', async () => {
    const { gateways, username, password } = first.endpoints;
    const login = await laptop.run(`login ${gateways[0]?.http} --username ${username} --password-stdin`, {
      input: password,
    });
    expect(login.code, login.stderr).toBe(0);
    const url = `http://me:hunter2@127.0.0.1:${(web.address() as AddressInfo).port}/now?key=hunter2`;
    const [added, { token }] = await Promise.all([
      laptop.json(`device add tank --poll ${url} --header X-Key:hunter2 --every 500ms`),
      json<{ token: string }>(first, 'token create'),
      json(first, `device add probe --modbus ${server.url(2)} --map ${map} --every 500ms`),
    ]);
    expect(added.metrics).toEqual({ 'tank.level': 7 });
    const shown = await Promise.all(['device list --json', 'audit list --json'].map((line) => text(first, line)));
    for (const output of shown) expect(output).toMatch(/^(?!.*hunter2).*\/now\?…/s);
    expect(await server.connections()).toBe(1);
    await second.up('--join', token);
  });

  it('are unavailable, offline and not seen again while they do not answer', async () => {
    await server.offline(2);
    page = undefined;
    await becomes(first, 'tank', { availability: 'offline', metrics: { 'tank.level': null } });
    await becomes(first, 'probe', { availability: 'offline', metrics: { power: null, relay: null } });
    const deadMs = Date.now();
    const [status, trace, changed] = await Promise.all(
      ['status', 'trace tank --timeout 1s', 'device set probe --every 1s'].map((line) => text(first, line)),
    );
    expect(status).toMatch(/tank: The server answered 503.*POLL_FAILED/);
    expect(status).not.toMatch(/unhealthy/i);
    expect(trace).toMatch(/Failing since .* 503/);
    expect(changed).toMatch(/every 1.0 s.*FAILED/s);
    await becomes(first, 'probe', { meta: { reportIntervalMs: 1_000 } });
    const errorMs = (await entry(first, 'tank')).meta?.poll?.errorMs;
    page = '<html>';
    await becomes(first, 'tank', { meta: { poll: { error: expect.stringContaining('HTML'), errorMs } } });
    page = '{"tank":{"level":8}}';
    await becomes(first, 'tank', { availability: 'online', metrics: { 'tank.level': 8 } });
    page = '{"tank":{"depth":2}}';
    await becomes(first, 'tank', { meta: { poll: { state: 'failed', error: expect.stringContaining('usual') } } });
    page = '{"tank":{"level":8,"depth":1}}';
    await becomes(first, 'tank', { metrics: { 'tank.level': 8, 'tank.depth': 1 } });
    page = '{"tank":{"depth":2}}';
    await becomes(first, 'tank', { availability: 'online', metrics: { 'tank.level': null, 'tank.depth': 2 } });
    // By now, the nulls that followed the change of settings have been ingested too.
    for (const node of [first, second]) expect((await entry(node, 'probe')).lastSeenMs ?? 0).toBeLessThan(deadMs);
    await server.offline();
  });

  it('stop with a lock-out or a removal, and go on after a rotation or a rename', async () => {
    await Promise.all(['lock-out probe', 'remove tank --yes'].map((line) => json(first, `device ${line}`)));
    await becomes(first, 'probe', { availability: 'offline' });
    await json(first, 'device rename probe cellar');
    await server.requests();
    const units: number[] = [];
    await soon(async () => expect(units.push(...(await server.requests()).map(([unit]) => unit))).toBeGreaterThan(9));
    expect(new Set(units)).toEqual(new Set([1]));
    await json(first, 'device rotate cellar');
    await becomes(first, 'cellar', { availability: 'online', meta: { name: 'cellar' } });
    expect(await text(first, 'device list')).not.toContain('tank');
  });

  it('are written by hand and by an automation, from the node that does not poll them', async () => {
    const path = join(laptop.folder, 'tty');
    await Promise.all([server.serial(path), becomes(second, 'cellar', { meta: { poll: { outputs: ['relay'] } } })]);
    await Promise.all([
      json(second, 'device call meter write {"setpoint":21.5}'),
      json(second, 'device switch cellar on'),
      json(second, `device add line --modbus rtu://${path}?unit=3 --map ${map} --node node-1`),
    ]);
    expect([await server.get(1, 'holding', 0), await server.get(2, 'coil', 0)]).toEqual([[215], [1]]);
    await json(second, 'automation add pump --when power>2000 --device cellar --switch meter:relay');
    await server.set({ 2: { input: { 0: float32(3) } } });
    await coilBecomes(1);
    await becomes(second, 'line', { availability: 'online', meta: { poll: { node: 'gateway-1' } } });
  });

  it('are taken over within 15 s without a quorum, except on a serial line', async () => {
    await kill(first);
    await server.set({ 1: { input: { 0: float32(9) } }, 2: { input: { 0: float32(1) } } });
    const gapMs = await soon(async () => {
      const [series] = await queryStore(second.endpoints, "SELECT power FROM reading WHERE device='meter'");
      const rows = (series?.values ?? []) as [number | string, number][];
      const at = rows.findIndex(([, power]) => power === 9_000);
      expect(at).toBeGreaterThan(0);
      return new Date(rows[at]![0]).getTime() - new Date(rows[at - 1]![0]).getTime();
    });
    expect(gapMs).toBeLessThan(15_000);
    await coilBecomes(0);
    await becomes(second, 'line', {
      availability: 'offline',
      meta: { poll: { error: expect.stringContaining('is down') } },
    });
  });

  it('are polled again after a restart without a quorum [full]', async () => {
    await second.interrupt();
    await server.set({ 1: { input: { 0: float32(4) } } });
    await second.up();
    await becomes(second, 'meter', { availability: 'online', metrics: { power: 4_000 } });
  });
});
