import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { z } from 'zod';
import { brokerConfigSchema } from '../../../../broker/index.ts';
import { loadConfig } from '../../../../core/base/config/index.ts';
import { storeTargetSchema } from '../../../../core/clients/store-client/index.ts';
import { timeServerSchema } from '../../../../core/device/clock-sync/mesh-clock/index.ts';
import {
  loadSecrets,
  type MeshLayout,
  type MeshSecrets,
  meshConfigs,
  type ProcessKind,
  planMesh,
  shimConfig,
  writeConfig,
} from '../../../../core/site/local-mesh/index.ts';
import { consoleConfigSchema } from '../../../../dashboards/index.ts';
import { shimConfigSchema } from '../../../../firmware-shim/index.ts';
import { gatewayConfigSchema } from '../../../../gateway/index.ts';
import { storeConfigSchema } from '../../../../store/index.ts';

const SCHEMAS: Record<ProcessKind, z.ZodType> = {
  store: storeConfigSchema,
  broker: brokerConfigSchema,
  gateway: gatewayConfigSchema,
  console: consoleConfigSchema,
  shim: shimConfigSchema,
};

let directory: string;
let secrets: MeshSecrets;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'lattice-configs-'));
  secrets = await loadSecrets(directory);
});
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const plan = (brokers: number, gateways: number, stores = 1): MeshLayout =>
  planMesh({ brokers, gateways, stores, devices: 0, demo: true, portBase: 21_000 });

/** Converts the fields that loading transforms: a peer's host and port become an address, and time servers are parsed. */
function withAddresses(config: object): object {
  const { links, time } = config as {
    links?: { peers: { id: string; host: string; port: number }[] };
    time?: { servers?: string[] };
  };
  if (links === undefined) return config;
  const peers = links.peers.map(({ id, host, port }) => ({ id, address: { host, port } }));
  const servers = time?.servers?.map((server) => timeServerSchema.parse(server));
  return { ...config, links: { ...links, peers }, time: { servers } };
}

describe('meshConfigs', () => {
  it.each([
    [1, 1, 1],
    [2, 3, 3],
    [8, 16, 8],
  ])(
    'gives each process of %i brokers, %i gateways and %i stores a file that its schema accepts',
    async (...counts) => {
      const [brokers, gateways, stores] = counts;
      const layout = plan(brokers, gateways, stores);
      const configs = [...meshConfigs(layout, secrets, directory), shimConfig(layout, secrets, directory)];
      expect(configs).toHaveLength(brokers + gateways + stores + 2);
      expect(new Set(configs.map(({ name }) => name)).size).toBe(configs.length);
      for (const config of configs) {
        const file = await writeConfig(directory, config);
        const loaded = loadConfig(file, SCHEMAS[config.kind]);
        expect(loaded).toMatchObject(withAddresses(config.config));
        expect(statSync(file).mode & 0o777).toBe(0o600);
      }
    },
  );

  it('links every broker with every other, and spreads the gateways over them', () => {
    const layout = plan(3, 4);
    const configs = meshConfigs(layout, secrets, directory);
    const peers = configs.flatMap(({ kind, config }) =>
      kind === 'broker' ? [brokerConfigSchema.parse(config).links.peers.map(({ id }) => id)] : [],
    );
    expect(peers).toEqual([
      ['broker-2', 'broker-3'],
      ['broker-1', 'broker-3'],
      ['broker-1', 'broker-2'],
    ]);
    const urls = configs.flatMap(({ kind, config }) =>
      kind === 'gateway' ? [gatewayConfigSchema.parse(config).broker.url] : [],
    );
    expect(urls).toEqual([21_000, 21_001, 21_002, 21_000].map((port) => `mqtt://127.0.0.1:${port}`));
  });

  it('passes the retention period to the gateways, if one is set', () => {
    const choice = { brokers: 1, gateways: 1, devices: 0, demo: true, portBase: 21_000 };
    const retentionOf = (keepDays?: number): unknown =>
      meshConfigs(planMesh({ ...choice, keepDays }), secrets, directory).flatMap(({ kind, config }) =>
        kind === 'gateway' ? [gatewayConfigSchema.parse(config).retention] : [],
      );
    expect(retentionOf()).toEqual([{ minutesDays: 730 }]);
    expect(retentionOf(90)).toEqual([{ readingsDays: 90, minutesDays: 730 }]);
  });
});

it.each([
  ['victoriametrics', true],
  ['influx', false],
])('has brokers on %s spread bursts over milliseconds: %s', (driver, distinctTimes) => {
  const store = storeTargetSchema.parse({ driver, url: 'http://127.0.0.1:8428' });
  const layout = { ...plan(1, 1), engines: { store, etcd: undefined, keepsEmbedded: false } };
  const broker = meshConfigs(layout, secrets, directory).find(({ kind }) => kind === 'broker');
  expect(brokerConfigSchema.parse(broker?.config).ingest).toMatchObject({ distinctTimes });
});
