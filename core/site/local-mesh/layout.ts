import { LatticeError } from '../../base/errors/index.ts';
import { hostPort, isLoopback, isWildcard } from '../../net/index.ts';
import type { TlsSettings } from '../../net/tls/index.ts';
import { runsEmbeddedStore, type SiteEngines } from './engines.ts';
import { LOOPBACK, type MeshNetwork } from './network.ts';

export interface MeshChoice {
  site?: string | undefined;
  brokers: number;
  gateways: number;
  /** The number of embedded stores. Default: 1. */
  stores?: number | undefined;
  devices: number;
  /** Whether the demo's devices (simulated, replayed, this machine's own sensors) run. */
  demo: boolean;
  /** Ports are numbered from here. Default: the standard ports. */
  portBase?: number | undefined;
  /** Retention period; unchanged if omitted. */
  keepDays?: number | undefined;
  /** Default: loopback. */
  network?: MeshNetwork | undefined;
  tls?: TlsSettings | undefined;
  engines?: SiteEngines | undefined;
}

export interface MeshPart {
  id: string;
  port: number;
  /** Set if the broker, gateway or store runs on another node. */
  remoteHost?: string | undefined;
}

export interface MeshLayout {
  site: string;
  /** The host at which local programs reach the client ports. */
  host: string;
  /** Default: `host` alone. */
  network?: MeshNetwork | undefined;
  /** Undefined for a mesh without certificates. */
  tls?: TlsSettings | undefined;
  engines?: SiteEngines | undefined;
  /** `tlsPort` accepts only TLS; `port` accepts it too. */
  brokers: (MeshPart & { tlsPort?: number | undefined; wsPort: number; linkPort: number; metricsPort: number })[];
  gateways: (MeshPart & { peerPort: number })[];
  /** Any store can answer queries for the group; users are shown the first. */
  stores: [MeshPart, ...MeshPart[]];
  store: { database: string; keepDays?: number | undefined; copies?: number };
  console: Omit<MeshPart, 'id'>;
}

export const SITE = 'home';
const BROKERS_MAX = 8;
const GATEWAYS_MAX = 16;
const STORES_MAX = 8;

const MQTTS_PORT = 8883;
/** The conventional ports of MQTT, InfluxDB (the store) and web servers (the console). */
const DEFAULT_PORTS = {
  mqtt: 1883,
  webSocket: 9001,
  link: 7883,
  store: 8086,
  console: 8080,
  gateway: 8181,
  peer: 8281,
  metrics: 9883,
};

/** Assigns every process a name and ports. Throws USAGE if a number is out of range. */
export function planMesh(choice: MeshChoice): MeshLayout {
  checkRange('--brokers', choice.brokers, 1, BROKERS_MAX);
  checkRange('--gateways', choice.gateways, 1, GATEWAYS_MAX);
  const stores = choice.stores ?? 1;
  checkRange('--stores', stores, 1, STORES_MAX);
  checkRange('--devices', choice.devices, 0, 20_000);
  if (choice.portBase !== undefined) checkRange('--port-base', choice.portBase, 1, 65_535 - 80);
  const ports = choice.portBase === undefined ? DEFAULT_PORTS : portsFrom(choice.portBase, { ...choice, stores });
  const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
  const { network } = choice;
  return {
    site: choice.site ?? SITE,
    host: network === undefined || isWildcard(network.bindAddress) ? LOOPBACK : network.bindAddress,
    network,
    tls: choice.tls,
    engines: choice.engines,
    brokers: range(choice.brokers).map((index) => ({
      id: `broker-${index + 1}`,
      port: ports.mqtt + index,
      ...(choice.portBase === undefined && { tlsPort: MQTTS_PORT + index }),
      wsPort: ports.webSocket + index,
      linkPort: ports.link + index,
      metricsPort: ports.metrics + index,
    })),
    gateways: range(choice.gateways).map((index) => ({
      id: `gateway-${index + 1}`,
      port: ports.gateway + index,
      peerPort: ports.peer + index,
    })),
    // The first store is named `store`, as in a mesh with only one, so that it keeps its folder.
    stores: [
      { id: 'store', port: ports.store },
      ...range(stores - 1).map((index) => ({ id: `store-${index + 2}`, port: ports.store + index + 1 })),
    ],
    store: { database: 'lattice', keepDays: choice.keepDays },
    console: { port: ports.console },
  };
}

export function embeddedStores({ stores, engines }: MeshLayout): MeshPart[] {
  return runsEmbeddedStore(engines) ? stores : [];
}

export function networkOf({ host, network }: MeshLayout): MeshNetwork {
  return network ?? { listen: host, bindAddress: host, deviceHosts: [host] };
}

/** The host:port at which this machine reaches a broker, gateway or store. */
export function addressOf({ host }: MeshLayout, { remoteHost, port }: Omit<MeshPart, 'id'>): string {
  return hostPort(remoteHost ?? host, port);
}

/** Whether this machine's own programs use TLS to reach that broker, gateway or store. */
export function usesTls({ tls }: MeshLayout, { remoteHost }: Omit<MeshPart, 'id'>): boolean {
  return tls !== undefined && (tls.required || (remoteHost !== undefined && !isLoopback(remoteHost)));
}

/** The URL at which this machine reaches the HTTP API of a gateway, store or console. */
export function httpUrlOf(layout: MeshLayout, part: Omit<MeshPart, 'id'>): string {
  return `${usesTls(layout, part) ? 'https' : 'http'}://${addressOf(layout, part)}`;
}

export function portsOf(layout: MeshLayout): { port: number; purpose: string; isInternal?: boolean }[] {
  return [
    ...layout.brokers.flatMap(({ id, port, wsPort, linkPort, metricsPort }) => [
      { port, purpose: `MQTT of ${id}` },
      { port: wsPort, purpose: `WebSocket of ${id}` },
      { port: linkPort, purpose: `links of ${id}`, isInternal: true },
      { port: metricsPort, purpose: `metrics of ${id}`, isInternal: true },
    ]),
    ...layout.gateways.flatMap(({ id, port, peerPort }) => [
      { port, purpose: `HTTP of ${id}` },
      { port: peerPort, purpose: `consensus of ${id}`, isInternal: true },
    ]),
    ...embeddedStores(layout).map(({ id, port }) => ({
      port,
      purpose: id === 'store' ? 'the time-series store' : `the time-series store ${id}`,
    })),
    { port: layout.console.port, purpose: 'the console' },
  ];
}

function portsFrom(base: number, choice: MeshChoice & { stores: number }): typeof DEFAULT_PORTS {
  const store = base + choice.brokers;
  const console = store + choice.stores;
  const webSocket = console + 1;
  const link = webSocket + choice.brokers;
  const gateway = link + choice.brokers;
  const metrics = gateway + choice.gateways;
  const peer = metrics + choice.brokers;
  return { mqtt: base, store, console, webSocket, link, gateway, metrics, peer };
}

function checkRange(option: string, value: number, min: number, max: number): void {
  if (!Number.isInteger(value) || value < min || value > max) {
    throw new LatticeError('USAGE', `${option} is ${value}; it must be a whole number from ${min} to ${max}.`);
  }
}
