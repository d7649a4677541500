import { join } from 'node:path';
import { stringify } from 'yaml';
import { derivedPassword } from '../auth/index.ts';
import { makePrivateDirectory, writeFileAtomic } from '../files/index.ts';
import { bracketed, hostPort, isLoopback } from '../net/index.ts';
import { BROKER_URLS_MAX } from '../protocol/index.ts';
import { type MeshLayout, networkOf } from './layout.ts';
import { LOOPBACK } from './network.ts';
import type { MeshSecrets } from './secrets.ts';

/** The processes of a mesh, by the command that runs each. */
export type ProcessKind = 'store' | 'broker' | 'gateway' | 'console' | 'shim';

export interface ProcessConfig {
  /** Name of the process, of its configuration file and of its log. */
  name: string;
  kind: ProcessKind;
  config: Record<string, unknown>;
}

/** More voters make every change slower and hardly any group safer. */
const VOTERS_MAX = 7;

/** The configuration of each process of a mesh, as plain data; each process checks its own by its own schema. */
export function meshConfigs(layout: MeshLayout, secrets: MeshSecrets, dataDir: string): ProcessConfig[] {
  const { site, host } = layout;
  const { listen, advertise, bindAddress, deviceHosts } = networkOf(layout);
  const isOpen = !isLoopback(bindAddress);
  const consoleNames = [listen, advertise].filter((name) => name !== undefined).map(bracketed);
  const { siteKey } = secrets;
  const people = {
    operator: secrets.operator,
    ...(secrets.reader && !secrets.reader.isRemoved && { reader: secrets.reader }),
  };
  const accounts = Object.entries(people).map(([role, { username, passwordHash, updatedMs }]) => ({
    username,
    passwordHash,
    role,
    ...(updatedMs && { updatedMs }),
  }));
  const common = { site, siteKey, accounts };
  const storeUrl = `http://${hostPort(host, layout.stores[0].port)}`;
  const { database, keepDays } = layout.store;
  const brokerUrls = brokerUrlsOf(layout);
  const members = layout.gateways.map(({ id }) => id);
  const voters = layout.gateways.map(({ id, peerPort }, index) => ({
    name: id,
    address: `${LOOPBACK}:${peerPort}`,
    role: index < VOTERS_MAX ? 'voter' : 'learner',
  }));

  const group = groupOf(layout);
  const stores = layout.stores.map(
    ({ id, port }): ProcessConfig => ({
      name: id,
      kind: 'store',
      config: {
        ...{ ...common, dataDir: join(dataDir, id), listen: { host: bindAddress, port }, database },
        brokers: brokerUrls,
        ...(group === undefined ? {} : { group: { ...group, name: id } }),
      },
    }),
  );
  const brokers = layout.brokers.map(
    ({ id, port, wsPort, linkPort, metricsPort }): ProcessConfig => ({
      name: id,
      kind: 'broker',
      config: {
        ...common,
        id,
        dataDir: join(dataDir, id),
        listen: {
          host: bindAddress,
          port,
          wsPort,
          ...(isOpen && { advertise: advertisedUrls(deviceHosts, port, wsPort) }),
        },
        metrics: { host: LOOPBACK, port: metricsPort },
        links: {
          listen: { host: LOOPBACK, port: linkPort },
          peers: layout.brokers
            .filter((peer) => peer.id !== id)
            .map((peer) => ({ id: peer.id, host: LOOPBACK, port: peer.linkPort })),
        },
        time: { servers: layout.gateways.map((gateway) => hostPort(host, gateway.port)) },
      },
    }),
  );
  const gateways = layout.gateways.map(
    ({ id, port, peerPort }, index): ProcessConfig => ({
      name: id,
      kind: 'gateway',
      config: {
        ...common,
        id,
        dataDir: join(dataDir, id),
        http: { host: bindAddress, port },
        ...(advertise === undefined ? {} : { artifacts: { url: `http://${hostPort(advertise, port)}` } }),
        members,
        broker: { url: brokerUrls[index % brokerUrls.length], urls: brokerUrls },
        store: {
          driver: 'embedded',
          url: storeUrl,
          database,
          username: id,
          password: derivedPassword(siteKey, 'gateway', id),
          ...(group === undefined ? {} : { group }),
        },
        // The other store gets it from the buffer as soon as it can, or by repair.
        ...(group === undefined ? {} : { replication: { consistency: 'one' } }),
        agreement: {
          driver: 'raft',
          listen: { host: LOOPBACK, port: peerPort },
          members: voters,
          addresses: 'configured',
        },
        time: { devices: { listen: { host: bindAddress, port } } },
        ...(keepDays === undefined ? {} : { retention: { readingsDays: keepDays } }),
      },
    }),
  );
  const console: ProcessConfig = {
    name: 'console',
    kind: 'console',
    config: {
      ...common,
      listen: { host: bindAddress, port: layout.console.port, ...(isOpen && { names: consoleNames }) },
      dataDir: join(dataDir, 'console'),
      accessToken: secrets.consoleToken,
      brokers: layout.brokers.map(({ id, port: brokerPort }) => ({ id, host, port: brokerPort })),
      gateways: layout.gateways.map(({ id, port: httpPort }) => ({ id, http: `http://${hostPort(host, httpPort)}` })),
      store: {
        url: storeUrl,
        others: layout.stores.slice(1).map(({ port }) => `http://${hostPort(host, port)}`),
        database,
      },
    },
  };
  return [...stores, ...brokers, ...gateways, console];
}

/** A broker's entry in the broker list, by which devices fail over and leave a draining broker. */
function advertisedUrls(hosts: readonly string[], port: number, wsPort: number): string[] {
  return hosts
    .flatMap((host) => [`mqtt://${hostPort(host, port)}`, `ws://${hostPort(host, wsPort)}`])
    .slice(0, BROKER_URLS_MAX);
}

/** The stores that share the data; undefined when there is one. */
function groupOf({ host, stores }: MeshLayout): Record<string, unknown> | undefined {
  if (stores.length === 1) return undefined;
  return { members: stores.map(({ id, port }) => ({ name: id, url: `http://${hostPort(host, port)}` })), copies: 2 };
}

/** The shim of the machine that the mesh runs on: the demo's real sensors. */
export function shimConfig(layout: MeshLayout, secrets: MeshSecrets, dataDir: string): ProcessConfig {
  const device = 'this-machine';
  return {
    name: 'shim',
    kind: 'shim',
    config: {
      device,
      site: layout.site,
      brokers: brokerUrlsOf(layout),
      username: device,
      password: derivedPassword(secrets.siteKey, 'device', device),
      dataDir: join(dataDir, 'shim'),
      socketPath: join(dataDir, 'shim', 'readings.sock'),
    },
  };
}

function brokerUrlsOf({ host, brokers }: MeshLayout): string[] {
  return brokers.map(({ port }) => `mqtt://${hostPort(host, port)}`);
}

const WRITTEN_ANEW = `# Regenerated at every start of the mesh. Put overrides in ../settings.yaml,
# in a section per process type ("gateway:") or per process name.
`;

/** Writes a process's configuration, readable by the owner alone since it holds secrets; returns the file. */
export async function writeConfig(dataDir: string, { name, config }: ProcessConfig): Promise<string> {
  const directory = join(dataDir, 'config');
  await makePrivateDirectory(directory);
  const path = join(directory, `${name}.yaml`);
  await writeFileAtomic(path, `${WRITTEN_ANEW}${stringify(config)}`);
  return path;
}
