import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { z } from 'zod';
import { shellQuote } from '../../base/command/shell-quote.ts';
import { errnoOf, LatticeError, messageOf } from '../../base/errors/index.ts';
import { hasLock, readProtectedFileSync, writeProtectedFile } from '../../base/files/index.ts';
import { outputOf } from '../../clients/store-client/index.ts';
import { bracketed, hostOf, hostPort, isLoopback, remoteTlsUrl, tlsUrl, withHost } from '../../net/index.ts';
import { trustCa } from '../../net/tls/index.ts';
import { storeEndpointSchema } from './store-endpoint.ts';

/** A running mesh's addresses and login, as printed by `lattice up --json`. */
export const endpointsSchema = z.object({
  ready: z.literal(true),
  brokers: z.array(
    z.object({
      id: z.string(),
      /** For programs on this machine; devices use `deviceHosts`. */
      host: z.string(),
      /** The bind address, after applying settings.yaml. */
      listen: z.string().optional(),
      /** The broker runs on another node, and devices use `host`. */
      isRemote: z.boolean().optional(),
      port: z.int(),
      wsPort: z.int(),
      /** For MQTT over TLS; the same as `port` under --port-base. */
      tlsPort: z.int().optional(),
      /** Whether commands connect with TLS. */
      usesTls: z.boolean().optional(),
      /** Serves /metrics and /health; absent in older data folders. */
      http: z.string().optional(),
      pid: z.int(),
    }),
  ),
  gateways: z.array(z.object({ id: z.string(), http: z.string(), pid: z.int() })),
  /** The first store; any store can answer queries for the group. */
  store: storeEndpointSchema.extend({ pid: z.int() }),
  /** The embedded stores; empty if the site has an external one. */
  stores: z.array(z.object({ id: z.string(), url: z.string(), pid: z.int() })).optional(),
  /** The members of the etcd cluster or ZooKeeper ensemble that the site uses instead of Raft. */
  etcd: z.array(z.string()).optional(),
  zookeeper: z.array(z.string()).optional(),
  /** A login link, which expires. Empty in a context. */
  console: z.string(),
  /** The resolved `--listen` address; absent means loopback. */
  listen: z.string().optional(),
  advertise: z.string().optional(),
  /** Where other machines connect, the likeliest first. */
  deviceHosts: z.array(z.string()).optional(),
  /** The site's `--floating-address`, which devices and users should prefer to any node's. */
  floatingAddress: z.ipv4().optional(),
  /** Set if the address that devices get is from DHCP. */
  dhcp: z.object({ address: z.ipv4(), mac: z.string().regex(/^[\da-f:]+$/) }).optional(),
  username: z.string(),
  password: z.string(),
  /** The read-only account. */
  reader: z.object({ username: z.string(), password: z.string() }).optional(),
  /** Under `lattice serve`: the API of each node. */
  nodes: z.array(z.object({ name: z.string(), url: z.string(), keyPin: z.string().optional() })).optional(),
  /** As PEM: the site's CA certificate, then those of `tls.caFile`. */
  ca: z.string().optional(),
  /** The listeners refuse unencrypted connections. */
  tlsRequired: z.boolean().optional(),
  /** The site was restored with `--trial`. */
  isTrial: z.boolean().optional(),
  site: z.string(),
  dataDir: z.string(),
});

export type Endpoints = z.infer<typeof endpointsSchema>;

/** The broker URLs for a device: the floating address, if any, then each broker's own; loopback URLs while the mesh is closed to the network. */
export function deviceBrokerUrls({
  brokers,
  deviceHosts,
  floatingAddress,
  tlsRequired,
}: Pick<Endpoints, 'deviceHosts' | 'floatingAddress' | 'tlsRequired'> & {
  brokers: Omit<Endpoints['brokers'][number], 'pid'>[];
}): string[] {
  const scheme = tlsRequired ? 'mqtts' : 'mqtt';
  const floating = brokers
    .slice(0, 1)
    .flatMap((first) => (floatingAddress ? { ...first, host: floatingAddress, isRemote: true } : []));
  return [...floating, ...brokers].map(
    ({ host, port, isRemote }) => `${scheme}://${hostPort(isRemote ? host : (deviceHosts?.[0] ?? host), port)}`,
  );
}

/** The brokers' addresses and CA, as printed with a login. */
export function brokerAddresses(endpoints: Parameters<typeof deviceBrokerUrls>[0] & Pick<Endpoints, 'ca'>) {
  const { ca } = endpoints;
  const urls = deviceBrokerUrls(endpoints);
  const url = urls[0] as string;
  const [host, port] = [hostOf(url), Number(new URL(url).port)];
  return { url, urls, host, port, ...(ca !== undefined && { tlsUrl: tlsUrl(url), tlsUrls: urls.map(tlsUrl), ca }) };
}

/** The same brokers' URLs for MQTT over WebSocket. */
export function webSocketUrls(site: Parameters<typeof deviceBrokerUrls>[0]): string[] {
  const brokers = site.brokers.flatMap((each) => (each.wsPort ? { ...each, port: each.wsPort } : []));
  return deviceBrokerUrls({ ...site, brokers }).map((url) => url.replace('mqtt', 'ws'));
}

/** The gateways' HTTP API, at the addresses that other machines use. */
export function apiUrls({
  gateways,
  deviceHosts: [ownHost] = [],
  floatingAddress,
}: Pick<Endpoints, 'deviceHosts' | 'floatingAddress'> & { gateways: { http: string }[] }): string[] {
  const urls = gateways.map(({ http }) => (ownHost && isLoopback(hostOf(http)) ? withHost(http, ownHost) : http));
  return [...urls.slice(0, 1).flatMap((url) => (floatingAddress ? withHost(url, floatingAddress) : [])), ...urls];
}

export function commandBrokerUrl({
  host,
  port,
  usesTls,
}: Pick<Endpoints['brokers'][number], 'host' | 'port' | 'usesTls'>): string {
  return `${usesTls ? 'mqtts' : 'mqtt'}://${hostPort(host, port)}`;
}

/** Adds the site's CA to the trust store if any part is reached over TLS. */
export function trustEndpoints({ ca, brokers, gateways, store, stores = [], console }: Endpoints): void {
  const urls = [console, ...gateways.map(({ http }) => http), ...[store, ...stores].map(({ url }) => url)];
  if (brokers.some(({ usesTls }) => usesTls) || urls.some((url) => url.startsWith('https:'))) trustCa(ca ?? '');
}

/** Whether every port of the site has TLS. A hand-written site lists no `tlsPort`, and may have no certificates. */
export const hasCertificates = (site: { brokers: { tlsPort?: number | undefined }[] } | undefined): boolean =>
  site?.brokers.some(({ tlsPort }) => tlsPort !== undefined) === true;

/** The same site with TLS to its other machines. */
function overTls(site: Endpoints): Endpoints {
  if (!hasCertificates(site)) return site;
  const secured = <Part extends { url: string }>(part: Part): Part => ({ ...part, url: remoteTlsUrl(part.url) });
  return {
    ...site,
    brokers: site.brokers.map((broker) => (isLoopback(broker.host) ? broker : { ...broker, usesTls: true })),
    gateways: site.gateways.map((gateway) => ({ ...gateway, http: remoteTlsUrl(gateway.http) })),
    store: outputOf(site.store).isEmbedded ? secured(site.store) : site.store,
    stores: site.stores?.map(secured),
  };
}

function endpointsPath(dataDir: string): string {
  return join(dataDir, 'mesh.json');
}

export async function saveEndpoints(dataDir: string, endpoints: Endpoints): Promise<void> {
  await writeProtectedFile(endpointsPath(dataDir), `${JSON.stringify(endpoints, null, 2)}\n`);
}

/**
 * Throws for an unstarted copy of a running site's data folder, whose mesh.json would send commands to the original. A folder without
 * secrets.json is allowed, since a copy of mesh.json alone is meant for logging in to the original.
 */
function refuseCopy(dataDir: string, { dataDir: original, isTrial }: Endpoints): void {
  // The real site may have taken over a stopped trial copy's ports, and accepts the same passwords.
  if (isTrial && !hasLock(original, { isLive: true }))
    throw new LatticeError('UNREACHABLE', `The trial copy in ${original} is not running.`);
  if (original === dataDir || !existsSync(join(dataDir, 'secrets.json')) || hasLock(dataDir) || !hasLock(original))
    return;
  throw new LatticeError('UNREACHABLE', `${dataDir} is a copy of ${original}, and has not been started.`, {
    remedy: `For the original, use --data ${shellQuote(original)}. To make the copy a site of its own, run \`lattice site separate\` on it.`,
  });
}

/**
 * Reads the data folder's mesh.json. Throws CONFIG_UNREADABLE if the file is unreadable or invalid, and UNREACHABLE if it is missing.
 * Unless `allowsCopy` is set, also throws UNREACHABLE for an unstarted copy of a running site's folder, whose file points to the original.
 */
export function loadEndpoints(dataDir: string, { allowsCopy = false, trustsCa = true } = {}): Endpoints {
  try {
    const saved = endpointsSchema.parse(JSON.parse(readProtectedFileSync(endpointsPath(dataDir)).toString()));
    if (!allowsCopy) refuseCopy(dataDir, saved);
    // Only a node's own file, which is next to its secrets, names addresses of this machine.
    const endpoints = existsSync(join(dataDir, 'secrets.json')) ? saved : overTls(saved);
    if (trustsCa) trustEndpoints(endpoints);
    return endpoints;
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    if (errnoOf(cause) === 'ENOENT' || errnoOf(cause) === 'ENOTDIR') {
      const hint = process.env['LATTICE_SERVICE_DATA'] && process.getuid?.() ? ' For the service, use sudo.' : '';
      throw new LatticeError('UNREACHABLE', `No mesh has run in ${dataDir}.${hint}`, { cause });
    }
    throw new LatticeError('CONFIG_UNREADABLE', `${endpointsPath(dataDir)}: ${messageOf(cause)}.`, { cause });
  }
}

/** The console's address for a browser on another machine, without the login token. */
export function consoleOrigin(site: Pick<Endpoints, 'console' | 'deviceHosts' | 'floatingAddress'>) {
  const [url, host] = [URL.parse(site.console), site.floatingAddress ?? site.deviceHosts?.[0]];
  if (url && host && isLoopback(hostOf(url.href))) url.hostname = bracketed(host);
  return url ? remoteTlsUrl(url.origin) : undefined;
}
