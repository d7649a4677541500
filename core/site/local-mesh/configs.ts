import { dirname, join } from 'node:path';
import { stringify } from 'yaml';
import { type ConfiguredAccount, consoleCredentials, derivedPassword, storeCredentials } from '../../auth/index.ts';
import { makePrivateDirectory, writeProtectedFile } from '../../base/files/index.ts';
import { outputOf, type StoreConfig } from '../../clients/store-client/index.ts';
import { bracketed, hostPort, isLoopback, tlsUrl } from '../../net/index.ts';
import { siteCaFile, type TlsConfig } from '../../net/tls/index.ts';
import { BROKER_URLS_MAX } from '../../protocol/index.ts';
import { coordinatorIn } from './coordinators.ts';
import { addressOf, httpUrlOf, type MeshLayout, networkOf, usesTls } from './layout.ts';
import { LOOPBACK } from './network.ts';
import type { MeshSecrets } from './secrets.ts';
import { accessTokenOf, siteDirOf } from './secrets.ts';
import type { ProcessConfig } from './settings.ts';

/** The most Raft voters; more would slow every commit for little extra safety. */
const VOTERS_MAX = 7;

/** Generates the configuration of each process in the mesh. Nothing is validated here; each process validates its own. */
export function meshConfigs(layout: MeshLayout, secrets: MeshSecrets, dataDir: string): ProcessConfig[] {
  const { site, host } = layout;
  const { listen, advertise, bindAddress, deviceHosts } = networkOf(layout);
  const isOpen = !isLoopback(bindAddress);
  const consoleNames = [listen, advertise].filter((name) => name !== undefined).map(bracketed);
  const { siteKey, previousSiteKeys = [] } = secrets;
  const keys = { siteKey, ...(previousSiteKeys.length > 0 && { previousSiteKeys }) };
  const common = { site, accounts: accountsOf(secrets), ...(layout.tls && { tls: tlsOf(layout, dataDir) }) };
  const offered = (url: string): string => (layout.tls?.required ? tlsUrl(url) : url);
  const storeUrl = httpUrlOf(layout, layout.stores[0]);
  const { database, keepDays } = layout.store;
  const brokerUrls = brokerUrlsOf(layout);
  const members = layout.gateways.map(({ id }) => id);
  const voters = layout.gateways.map(({ id, peerPort }, index) => ({
    name: id,
    address: `${LOOPBACK}:${peerPort}`,
    role: index < VOTERS_MAX ? 'voter' : 'learner',
  }));

  const group = groupOf(layout);
  const [external, coordinator] = [layout.engines?.store, coordinatorIn(layout.engines)];
  const stores = layout.stores.map(
    ({ id, port }): ProcessConfig => ({
      name: id,
      kind: 'store',
      config: {
        ...common,
        dataDir: join(dataDir, id),
        listen: { host: bindAddress, port },
        database,
        credentials: storeCredentials(keys, id, [...members, ...layout.stores.map((store) => store.id)]),
        brokers: brokerUrls,
        ...(group === undefined ? {} : { group: { ...group, name: id } }),
      },
    }),
  );
  const brokers = layout.brokers.map(
    ({ id, port, tlsPort, wsPort, linkPort, metricsPort }): ProcessConfig => ({
      name: id,
      kind: 'broker',
      config: {
        ...common,
        ...keys,
        id,
        dataDir: join(dataDir, id),
        listen: {
          host: bindAddress,
          port,
          wsPort,
          ...(layout.tls && tlsPort && { tlsPort }),
          ...(isOpen && { advertise: advertisedUrls(deviceHosts, port, wsPort).map(offered) }),
        },
        metrics: { host: LOOPBACK, port: metricsPort },
        links: {
          listen: { host: LOOPBACK, port: linkPort },
          peers: layout.brokers
            .filter((peer) => peer.id !== id)
            .map((peer) => ({ id: peer.id, host: peer.remoteHost ?? LOOPBACK, port: peer.linkPort })),
        },
        time: { servers: layout.gateways.map((gateway) => addressOf(layout, gateway)) },
        ...(external && outputOf(external).mergesBursts && { ingest: { distinctTimes: true } }),
      },
    }),
  );
  const gateways = layout.gateways.map(
    ({ id, port, peerPort }, index): ProcessConfig => ({
      name: id,
      kind: 'gateway',
      config: {
        ...common,
        ...keys,
        id,
        dataDir: join(dataDir, id),
        http: { host: bindAddress, port },
        ...(advertise === undefined ? {} : { artifacts: { url: offered(`http://${hostPort(advertise, port)}`) } }),
        members,
        admin: { meshDir: dataDir },
        broker: { url: brokerUrls[index % brokerUrls.length], urls: brokerUrls },
        store: external ?? {
          driver: 'embedded',
          url: storeUrl,
          database,
          username: id,
          // Use a separate password for the store, so that stores never see the gateway's broker password.
          password: derivedPassword(siteKey, 'store', id),
          ...(group === undefined ? {} : { group }),
        },
        // In a store group, one replica's acknowledgement is enough; the other catches up from the buffer, or by repair.
        ...(group === undefined || external ? {} : { replication: { consistency: 'one' } }),
        agreement: coordinator
          ? { listen: { host: LOOPBACK, port: peerPort }, ...coordinator.entry }
          : {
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
      credentials: consoleCredentials(keys),
      accessToken: accessTokenOf(secrets),
      brokers: layout.brokers.map(({ id, port, remoteHost }) => ({ id, host: remoteHost ?? host, port })),
      gateways: layout.gateways.map((part) => ({ id: part.id, http: httpUrlOf(layout, part) })),
      store: external
        ? consoleStoreConfig(external)
        : {
            url: storeUrl,
            others: layout.stores.slice(1).map((part) => httpUrlOf(layout, part)),
            database,
          },
    },
  };
  return [...stores, ...brokers, ...gateways, console];
}

function consoleStoreConfig({
  driver,
  url,
  queryUrl,
  database,
  bucket,
  username,
  password,
  token,
}: StoreConfig): object {
  const all = { driver, url, queryUrl, database, bucket, username, password, token };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

export function tlsOf(layout: MeshLayout, dataDir: string): TlsConfig {
  const { required = false, ...files } = layout.tls ?? {};
  const hasRemoteParts = [...layout.brokers, ...layout.gateways, ...layout.stores].some((part) =>
    usesTls(layout, part),
  );
  return {
    ...files,
    required,
    siteDir: siteDirOf(dataDir),
    ...(!required && hasRemoteParts && { toBrokers: 'remote' }),
  };
}

export function accountsOf(secrets: MeshSecrets): ConfiguredAccount[] {
  const users = {
    operator: secrets.operator,
    ...(secrets.reader && !secrets.reader.isRemoved && { reader: secrets.reader }),
  };
  return Object.entries(users).map(([role, { username, passwordHash, updatedMs }]) => ({
    username,
    passwordHash,
    role: role as ConfiguredAccount['role'],
    ...(updatedMs && { updatedMs }),
  }));
}

/** A broker's entry in the broker list, by which devices fail over and leave a draining broker. */
function advertisedUrls(hosts: readonly string[], port: number, wsPort: number): string[] {
  return hosts
    .flatMap((host) => [`mqtt://${hostPort(host, port)}`, `ws://${hostPort(host, wsPort)}`])
    .slice(0, BROKER_URLS_MAX);
}

/** The store group's configuration; undefined for a single store. */
function groupOf(layout: MeshLayout): Record<string, unknown> | undefined {
  const { stores, store } = layout;
  if (stores.length === 1) return undefined;
  return {
    members: stores.map((part) => ({ name: part.id, url: httpUrlOf(layout, part) })),
    copies: store.copies ?? 2,
  };
}

/** The demo's shim, which reads this machine's sensors. */
export function shimConfig(layout: MeshLayout, secrets: MeshSecrets, dataDir: string): ProcessConfig {
  const device = 'this-machine';
  return {
    name: 'shim',
    kind: 'shim',
    config: {
      device,
      site: layout.site,
      brokers: brokerUrlsOf(layout),
      ...(layout.tls?.required && { caFile: siteCaFile(siteDirOf(dataDir)) }),
      username: device,
      password: derivedPassword(secrets.siteKey, 'device', device),
      dataDir: join(dataDir, 'shim'),
      socketPath: join(dataDir, 'shim', 'readings.sock'),
    },
  };
}

export function brokerUrlsOf(layout: MeshLayout): string[] {
  return layout.brokers.map((part) => `${layout.tls?.required ? 'mqtts' : 'mqtt'}://${addressOf(layout, part)}`);
}

const GENERATED_HEADER = `# Regenerated at every start of the mesh. Put overrides in ../settings.yaml,
# in a section per process type ("gateway:") or per process name.
`;

export function configFile(dataDir: string, name: string): string {
  return join(dataDir, 'config', `${name}.yaml`);
}

/** Returns the file's path. Only the owner can read it, since it holds secrets. */
export async function writeConfig(dataDir: string, { name, config }: ProcessConfig): Promise<string> {
  const path = configFile(dataDir, name);
  await makePrivateDirectory(dirname(path));
  await writeProtectedFile(path, `${GENERATED_HEADER}${stringify(config)}`);
  return path;
}
