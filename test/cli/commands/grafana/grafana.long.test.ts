import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import { PASSWORD, startInfluxd, startVictoriaMetrics, type TestServer, USERNAME } from '../../../store/servers.ts';
import { TestNode } from '../../../support/in-process/index.ts';
import { Laptop } from '../../../support/laptop.ts';
import { describeWithPeers } from '../../../support/peers.ts';
import { type DataSource, MockGrafana, TOKENS } from './mock-grafana.ts';

let mesh: TestNode;
let laptop: Laptop;

function withSite(prepare: () => Promise<string[]>, stop?: () => Promise<void>): void {
  beforeAll(async () => {
    [mesh, laptop] = [await TestNode.prepare(), new Laptop({ inProcess: true })];
    const args = await prepare();
    if (args.includes('--store'))
      vi.stubEnv('LATTICE_STORE_USERNAME', USERNAME).stubEnv('LATTICE_STORE_PASSWORD', PASSWORD);
    await mesh.up(...args).finally(() => vi.unstubAllEnvs());
  });
  afterAll(async () => {
    await Promise.all([mesh.destroy(), laptop.destroy()]);
    await stop?.();
  });
}

async function startGrafana(): Promise<MockGrafana> {
  const grafana = await MockGrafana.start(mesh.endpoints.store.url.replace(/\/$/, ''));
  onTestFinished(() => grafana.stop());
  return grafana;
}

const lattice = (line: string, env: Record<string, string> = {}) =>
  laptop.run(`${line} --data ${mesh.dataDir}`, { env });
const push = (grafana: MockGrafana, more = '', env: Record<string, string> = {}) =>
  lattice(`grafana push --url ${grafana.url}/${more}`, { GRAFANA_TOKEN: TOKENS.admin, ...env });
const OK = { code: 0, stderr: '' };

/** Reads an export as Grafana's provisioning does. */
function exported(dir: string) {
  const read = (name: string): string => readFileSync(join(laptop.folder, dir, name), 'utf8');
  const env = parseEnv(read('grafana.env')) as Record<string, string>;
  const expand = (_: string, value: unknown) =>
    typeof value === 'string'
      ? value.replace(/\$(\$|\w+)/g, (_, name) => (name === '$' ? '$' : (env[name] ?? '')))
      : value;
  const [source, provider] = ['datasources', 'dashboards'].map((kind) =>
    JSON.parse(JSON.stringify(parse(read(`provisioning/${kind}/lattice.yaml`))), expand),
  );
  const dashboards = readdirSync(provider.providers[0].options.path);
  return {
    env,
    dashboards,
    source: source.datasources[0] as DataSource,
    service: parse(read('compose.yaml')).services.grafana,
  };
}

const pushedFleet = (grafana: MockGrafana): string => JSON.stringify(grafana.dashboards.get('lattice-fleet'));
const exportedFleet = (): string => readFileSync(join(laptop.folder, 'out/dashboards/lattice-fleet.json'), 'utf8');

async function expectReadOnly(grafana: MockGrafana, source: DataSource): Promise<void> {
  await expect.poll(async () => (await grafana.query(source)).status).toBe(200);
  expect((await grafana.query(source, 'DROP MEASUREMENT reading')).body).toMatch(
    /"error":.*(privilege|authoriz|may not|read)/i,
  );
}

describe('lattice grafana, with the embedded store and TLS required', () => {
  withSite(async () => {
    mesh.configure({ tls: { required: true } });
    return [];
  });

  it('leaves no account behind if the token may not create a data source', async () => {
    const { code, stderr } = await push(await startGrafana(), ` --token ${TOKENS.editor}`);
    expect({ code, stderr }).toEqual({ code: 3, stderr: expect.stringMatching(/datasources:create.*Admin/s) });
    expect((await lattice('user list')).stdout).not.toContain('grafana');
  });

  it('sets up Grafana, changes nothing the second time, and repairs what was changed', async () => {
    const grafana = await startGrafana();
    grafana.dataSources.set('manual', {
      uid: 'manual',
      name: 'Lattice',
      type: 'influxdb',
      access: 'proxy',
      url: '',
      jsonData: {},
    });
    const first = await push(grafana);
    expect(first).toMatchObject({ ...OK, stdout: expect.stringContaining(`Open ${grafana.url}/d/lattice-fleet\n`) });
    const source = () => grafana.dataSources.get('lattice-store')!;
    expect(source().url).toMatch(/^https:/);
    expect(first.stdout).not.toContain(source().secureJsonData?.['basicAuthPassword']);
    await expectReadOnly(grafana, source());
    expect([...grafana.dashboards.values()].map(({ meta }) => grafana.folders.get(meta.folderUid))).toEqual(
      Array(6).fill('Lattice'),
    );

    grafana.writes.length = 0;
    expect(JSON.parse((await push(grafana, ' --json')).stdout).dataSource).toMatchObject({ change: 'unchanged' });
    expect(grafana.writes).toEqual([]);

    const { basicAuthUser } = source();
    Object.assign(source(), { isDefault: true }).secureJsonData!['basicAuthPassword'] = 'mistyped';
    grafana.dashboards.get('lattice-time')!.dashboard.title = 'Edited';
    expect(await push(grafana)).toMatchObject({ ...OK, stdout: expect.stringContaining('5 unchanged, 1 updated') });
    expect(source()).toMatchObject({ basicAuthUser, isDefault: true });

    // A second Grafana, set up from a laptop, does not lock out the first.
    const { gateways, password, ca = '' } = mesh.endpoints;
    const remote = new Laptop();
    onTestFinished(() => remote.destroy());
    writeFileSync(join(remote.folder, 'ca.pem'), ca);
    expect(
      await remote.run(`login ${gateways[0]?.http} --ca-file ca.pem --password-stdin`, { input: `${password}\n` }),
    ).toMatchObject({ code: 0 });
    const second = await startGrafana();
    const { link, dataSource } = await remote.json(
      `grafana push --url ${second.url} --token ${TOKENS.admin} --name Barn`,
    );
    expect(link).toBe(`${second.url}/d/lattice-fleet?var-datasource=${dataSource.uid}`);
    await expectReadOnly(grafana, source());
  });

  it('uses the views, unless a site with InfluxDB shares the dashboards', async () => {
    const grafana = await startGrafana();
    expect(await push(grafana)).toMatchObject(OK);
    expect(pushedFleet(grafana)).toContain('lattice_value');
    const jsonData = { lattice: { driver: 'influx' } };
    grafana.dataSources.set('barn', {
      ...grafana.dataSources.get('lattice-store')!,
      uid: 'barn',
      name: 'Barn',
      jsonData,
    });
    expect(await push(grafana)).toMatchObject(OK);
    expect(pushedFleet(grafana)).not.toContain('lattice_value');
  });

  it('says so if Grafana cannot reach the store', async () => {
    const grafana = await startGrafana();
    grafana.reachable.clear();
    expect(await push(grafana)).toMatchObject({
      code: 3,
      stderr: expect.stringMatching(/connection refused.*container.*--store-url/s),
    });
  });

  it("says so if the store refuses a panel's query", async () => {
    const grafana = await startGrafana();
    grafana.refuse = (query) => (query.includes('GROUP BY time') ? 'not implemented' : undefined);
    expect(await push(grafana)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('panel "State" fails: not implemented.'),
    });
  });

  it('exports working files with the secrets in one of them, which push leaves alone', async () => {
    const grafana = await startGrafana();
    expect(await lattice('grafana export out')).toMatchObject(OK);
    const first = exported('out');
    await expectReadOnly(grafana, first.source);
    expect(first.dashboards).toHaveLength(6);
    expect(exportedFleet()).toContain('lattice_value');
    expect(first.service).toMatchObject({ network_mode: 'host', environment: { GF_SERVER_HTTP_ADDR: '127.0.0.1' } });
    for (const name of readdirSync(join(laptop.folder, 'out'), { recursive: true, encoding: 'utf8' })) {
      const path = join(laptop.folder, 'out', name);
      const stats = statSync(path);
      expect(stats.mode & 0o777, name).toBe(name === 'grafana.env' ? 0o600 : stats.isFile() ? 0o644 : 0o755);
      if (stats.isFile())
        expect(readFileSync(path, 'utf8').includes(first.env['LATTICE_STORE_PASSWORD']!)).toBe(name === 'grafana.env');
    }
    expect(await lattice('grafana export out')).toMatchObject(OK);
    expect(exported('out')).toEqual(first);

    grafana.dataSources.set(first.source.uid, { ...first.source, readOnly: true });
    grafana.folders.set('random', 'Lattice');
    const meta = { folderUid: 'random', provisioned: true };
    grafana.dashboards.set('lattice-fleet', { dashboard: { uid: 'lattice-fleet', title: 'Old' }, meta });
    expect(await push(grafana)).toMatchObject({ ...OK, stdout: expect.stringContaining('5 created, 1 provisioned') });
    expect(new Set(grafana.writes)).toEqual(new Set(['POST /dashboards/db']));
  });

  it("does not replace someone else's compose file", async () => {
    mkdirSync(join(laptop.folder, 'mine'));
    writeFileSync(join(laptop.folder, 'mine/compose.yaml'), 'services: {}\n');
    expect((await lattice('grafana export mine')).code).toBe(4);
    expect(readdirSync(join(laptop.folder, 'mine'))).toEqual(['compose.yaml']);
  });
});

let server: TestServer;

describeWithPeers('lattice grafana, with InfluxDB', ['influxd'], () => {
  withSite(
    async () => {
      server = await startInfluxd();
      return ['--store', server.url];
    },
    () => server.stop(),
  );

  it('creates read-only InfluxDB users', async () => {
    const grafana = await startGrafana();
    expect(await push(grafana)).toMatchObject(OK);
    expect((await push(grafana)).stdout).toContain('Lattice, unchanged');
    expect(await lattice('grafana export out')).toMatchObject(OK);
    expect(pushedFleet(grafana) + exportedFleet()).not.toContain('lattice_value');
    for (const source of [grafana.dataSources.get('lattice-store')!, exported('out').source])
      await expectReadOnly(grafana, source);
  });
});

describeWithPeers('lattice grafana, with VictoriaMetrics behind a password', ['victoria-metrics'], () => {
  withSite(
    async () => {
      server = await startVictoriaMetrics(`-httpAuth.username=${USERNAME}`, `-httpAuth.password=${PASSWORD}`);
      return ['--store', server.url];
    },
    () => server.stop(),
  );

  it("uses the given account, and never the gateways' own unasked", async () => {
    const grafana = await startGrafana();
    expect(await push(grafana)).toMatchObject({ code: 2, stderr: expect.stringContaining('--store-username') });
    expect(grafana.writes).toEqual([]);
    const [option, env] = [` --store-username ${USERNAME}`, { GRAFANA_STORE_PASSWORD: PASSWORD }];
    expect(await push(grafana, option, env)).toMatchObject({
      ...OK,
      stdout: expect.stringContaining('/d/lattice-vm-fleet'),
    });
    expect((await push(grafana)).stdout).toContain('Lattice (VictoriaMetrics), unchanged');
    expect(await lattice(`grafana export out${option}`, env)).toMatchObject(OK);
    const { source, dashboards } = exported('out');
    expect(dashboards).toContain('lattice-vm-fleet.json');
    expect([source.type, (await grafana.query(source)).status]).toEqual(['prometheus', 200]);
  });
});
