import { LatticeError } from '../core/base/errors/index.ts';
import { hostPort } from '../core/net/index.ts';
import { isTimeZone } from '../core/protocol/index.ts';
import {
  coordinatorIn,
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
} from '../core/site/local-mesh/index.ts';
import { siteAck } from './ack-setting.ts';
import { type NodeState, ownRecord } from './folder.ts';
import { brokerLinks, gatewayTls } from './mutual-tls.ts';
import { ROLES, type Role } from './roles.ts';
import { activeNodes, type NodeRecord, nodeName, partId, portsOf, raftMember, removedParts } from './roster.ts';

/** The replication factor for readings. In a site of up to this many nodes, each has every reading and can work alone. */
export const STORE_COPIES = 3;
/** A gateway takes over an unreachable owner's shards after this long. Longer than a normal failover by the leader. */
const TAKEOVER_AFTER_MS = 5_000;
/**
 * Failure detection between gateways (SWIM), at half the default probe rate. A silent gateway is declared dead after one probe period plus
 * the suspicion timeout, 2.25 s in total.
 */
const PROBING = { probePeriodMs: 500, suspicionPeriods: 3.5 };
/** Makes clock synchronization send fewer probes. At the default rate, they would be the largest cost of an idle site. */
const CLOCK_PROBING = { probesPerRound: 4, stableBackoff: 5 };
export const LOG_LEVEL = process.env['LATTICE_LOG_LEVEL'] ?? 'warn';

/** Settings that users may not override: other nodes and commands derive them from the roster, and could no longer connect. */
const MANAGED_SETTINGS = [
  'ack',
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

/** The addresses of all brokers, gateways and stores of the site, with this node's listed first. */
export function siteLayout(setup: Omit<NodeSetup, 'secrets'> & Partial<NodeSetup>): MeshLayout {
  const { dataDir, state, network, settings, secrets } = setup;
  const own = ownRecord(state);
  const alone = planMesh({ brokers: 1, gateways: 1, devices: 0, demo: false, portBase: own.portBase, network });
  const nodes = [own, ...state.nodes.filter((node) => node !== own)];
  const parts = <R extends Role>(role: R) =>
    activeNodes(nodes, role).map((node) => ({
      ...portsOf(node)[role],
      id: partId(node, role),
      remoteHost: node === own ? undefined : node.host,
    }));
  // If no node has the store role, use the default local address: gateways buffer until a store joins, unless one is external.
  const [store = alone.stores[0], ...stores] = parts('store');
  return {
    ...alone,
    site: secrets?.site ?? alone.site,
    tls: tlsSettingsOf(dataDir, settings),
    engines: siteEngines(settings),
    brokers: parts('broker'),
    gateways: parts('gateway'),
    stores: [store, ...stores],
    store: { ...alone.store, copies: STORE_COPIES },
    console: parts('console')[0] ?? alone.console,
  };
}

/** The roles that a node actually runs: `store` is skipped, but stays in the roster, while the site uses an external store. */
export function runningRoles({ roles }: Pick<NodeRecord, 'roles'>, settings: SettingsFile): Role[] {
  return roles.filter((role) => role !== 'store' || runsEmbeddedStore(siteEngines(settings)));
}

/**
 * Builds the configuration of each role on this node in three layers: the `lattice up` defaults, the multi-node settings from
 * overlaysOf, and the user's overrides. Throws CONFIG_INVALID.
 */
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
  const machines = activeNodes(nodes).map((node) => ({
    name: nodeName(node),
    hostname: node.hostname,
    parts: runningRoles(node, setup.settings).flatMap((role) => (role === 'console' ? [] : partId(node, role))),
  }));
  return {
    console: { nodes: machines },
    // The broker uses only this node's time server, so that a roster change alters only its links and needs no restart.
    broker: {
      links: brokerLinks(setup.dataDir, setup.state, listen.host),
      ...(siteAck(nodes)?.mode === 'replicated' && { ack: 'replicated' }),
      ...(own.roles.includes('gateway') && { time: { servers: [timeServer] } }),
    },
    gateway: {
      broker: { removed: removedParts(nodes, 'broker'), drained: setup.state.drainedBrokers },
      // `members` omits this gateway if there are others, so that it joins their Raft cluster instead of bootstrapping its own.
      agreement: {
        listen,
        tls: gatewayTls(setup.dataDir, setup.state),
        ...(coordinatorIn(layout.engines)
          ? { advertise: own.host }
          : { members: (others.length > 0 ? others : [own]).map(raftMember) }),
      },
      membership: { ...PROBING, listen: { port: portsOf(own).gossip }, takeoverAfterMs: TAKEOVER_AFTER_MS },
      time: CLOCK_PROBING,
      machines: Object.fromEntries(machines.flatMap(({ name, parts }) => parts.map((part) => [part, name]))),
      defaultTimeZone: isTimeZone(timeZone) ? timeZone : 'UTC',
      // Wait for all online replicas, or this node's disk could hold the only copy of a reading fetched from another node.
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
  const advice = found.some((path) => path.endsWith('.ack'))
    ? 'Use `lattice serve --ack`, which applies to every node of the site.'
    : '`lattice serve` sets names, peers and ports itself; see --site and --port-base.';
  const detail = `${file}: remove ${found.join(', ')}. ${advice}`;
  throw new LatticeError('CONFIG_INVALID', detail);
}
