import { LatticeError } from '../core/errors/index.ts';
import {
  type MeshLayout,
  type MeshNetwork,
  type MeshSecrets,
  merged,
  meshConfigs,
  planMesh,
  runsEmbeddedStore,
  type SettingsFile,
  siteEngines,
  tlsSettingsOf,
  withSettings,
} from '../core/local-mesh/index.ts';
import { hostPort } from '../core/net/index.ts';
import { isTimeZone } from '../core/protocol/index.ts';
import { type NodeState, ownRecord } from './folder.ts';
import { brokerLinks, gatewayTls } from './mutual-tls.ts';
import { ROLES, type Role } from './roles.ts';
import { activeNodes, type NodeRecord, partId, portsOf, raftMember, removedParts } from './roster.ts';

/** Up to this many nodes, each has every reading, and so keeps working alone. */
export const STORE_COPIES = 3;
/** Longer than a failover by the leader takes. */
const TAKEOVER_AFTER_MS = 5_000;
export const LOG_LEVEL = process.env['LATTICE_LOG_LEVEL'] ?? 'warn';

/** Other nodes and commands derive these from the roster, so an override would disconnect the part. */
const MANAGED_SETTINGS = [
  'id',
  'site',
  'siteKey',
  'previousSiteKeys',
  'credentials',
  'members',
  'group',
  'listen.port',
  'listen.wsPort',
  'listen.tlsPort',
  'http.port',
  'links.listen',
  'links.peers',
  'links.tls',
  'links.acceptsLeaves',
  'agreement.tls',
  'agreement.listen',
  'agreement.members',
];

export interface NodeSetup {
  dataDir: string;
  state: NodeState;
  network: MeshNetwork;
  secrets: MeshSecrets;
  settings: SettingsFile;
}

export type PartConfigs = Partial<Record<Role, Record<string, unknown>>>;

/** The whole site as this node sees it, with its own parts first. */
export function siteLayout({ dataDir, state, network, settings }: Omit<NodeSetup, 'secrets'>): MeshLayout {
  const own = ownRecord(state);
  const alone = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: false, portBase: own.portBase, network });
  const nodes = [own, ...state.nodes.filter((node) => node !== own)];
  const parts = <R extends Role>(role: R) =>
    activeNodes(nodes, role).map((node) => ({
      ...portsOf(node)[role],
      id: partId(node, role),
      remoteHost: node === own ? undefined : node.host,
    }));
  // In a site without a store, gateways buffer until one joins, unless the settings name an external one.
  const [store = alone.stores[0], ...stores] = parts('store');
  return {
    ...alone,
    tls: tlsSettingsOf(dataDir, settings),
    engines: siteEngines(settings),
    brokers: parts('broker'),
    gateways: parts('gateway'),
    stores: [store, ...stores],
    store: { ...alone.store, copies: STORE_COPIES },
    console: parts('console')[0] ?? alone.console,
  };
}

/** A node keeps the role `store` while the site has an external one, and runs it again if the site switches back. */
export function runningRoles({ roles }: Pick<NodeRecord, 'roles'>, settings: SettingsFile): Role[] {
  return roles.filter((role) => role !== 'store' || runsEmbeddedStore(siteEngines(settings)));
}

/** The configurations of this node's parts: those of `up`, opened to the other nodes, then the settings. Throws CONFIG_INVALID. */
export function partConfigs(setup: NodeSetup): PartConfigs {
  const { dataDir, state, secrets, settings } = setup;
  checkUnmanaged(settings);
  const own = ownRecord(state);
  const site = meshConfigs(siteLayout(setup), secrets, dataDir);
  const overlays = overlaysOf(own, setup);
  const all = ROLES.map((kind) => {
    const name = partId(own, kind);
    return { kind, name, config: merged(site.find((each) => each.name === name)?.config ?? {}, overlays[kind] ?? {}) };
  });
  const used = withSettings(dataDir, all, settings).filter(({ kind }) =>
    runningRoles(own, settings).some((role) => role === kind),
  );
  return Object.fromEntries(used.map(({ kind, config }) => [kind, config]));
}

function overlaysOf(own: NodeRecord, setup: NodeSetup): PartConfigs {
  const { nodes } = setup.state;
  const listen = { host: setup.network.bindAddress };
  const others = activeNodes(nodes, 'gateway').filter((node) => node !== own);
  const layout = siteLayout(setup);
  const timeZone = nodes[0]?.timeZone ?? 'UTC';
  const timeServer = hostPort(layout.host, portsOf(own).gateway.port);
  return {
    // With the local time server, a change of nodes affects only the links, which needs no restart.
    broker: {
      links: brokerLinks(setup.dataDir, setup.state, listen.host),
      ...(own.roles.includes('gateway') && { time: { servers: [timeServer] } }),
    },
    gateway: {
      broker: { removed: removedParts(nodes, 'broker') },
      // A gateway that does not list itself never bootstraps a cluster of its own.
      agreement: {
        listen,
        tls: gatewayTls(setup.dataDir, setup.state),
        ...(layout.engines?.etcd
          ? { advertise: own.host }
          : { members: (others.length > 0 ? others : [own]).map(raftMember) }),
      },
      membership: { listen: { port: portsOf(own).gossip }, takeoverAfterMs: TAKEOVER_AFTER_MS },
      timeZone: isTimeZone(timeZone) ? timeZone : 'UTC',
      // Otherwise this node's disk could be the only one with a reading from another node's broker.
      replication: { awaitOnline: true, backoffMsMax: 2_000 },
      log: { level: LOG_LEVEL },
    },
  };
}

function checkUnmanaged({ file, sections }: SettingsFile): void {
  const isSet = (section: unknown, path: string): boolean =>
    path.split('.').reduce((value, key) => Object(value)[key], section) !== undefined;
  const found = Object.entries(sections).flatMap(([name, section]) =>
    MANAGED_SETTINGS.filter((path) => isSet(section, path)).map((path) => `${name}.${path}`),
  );
  if (found.length === 0) return;
  const detail = `${file}: remove ${found.join(', ')}. \`lattice serve\` sets names, peers and ports itself; see --port-base.`;
  throw new LatticeError('CONFIG_INVALID', detail);
}
