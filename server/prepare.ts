import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import { LatticeError } from '../core/base/errors/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { ipv4Addresses, isLoopback } from '../core/net/index.ts';
import {
  checkPorts,
  checkSiteName,
  configFile,
  hasCounts,
  LOOPBACK,
  loadSecrets,
  loadSettings,
  type MeshCounts,
  type MeshNetwork,
  type NetworkChoice,
  readCounts,
  readSecrets,
  repairSettings,
  saveCounts,
  saveNetwork,
  settleNetwork,
} from '../core/site/local-mesh/index.ts';
import { isTrialFolder } from '../core/site/trial/index.ts';
import { withAck } from './ack-setting.ts';
import { checkSettings } from './config-check.ts';
import type { EngineOptions } from './engines/options.ts';
import { adoptEngines, withEngineOptions } from './engines/settle.ts';
import { type ChooseReplaced, createSite, joinSite } from './enrol.ts';
import { chooseFloating } from './floating-setting.ts';
import { type NodeState, ownRecord, readState, saveState } from './folder.ts';
import { type NodeSetup, runningRoles, siteLayout } from './plan.ts';
import { refuse } from './refuse.ts';
import { ROLES, type Role } from './roles.ts';
import { activeNodes, mergeRosters, type NodeRecord, nodeName, portsOf, removedParts } from './roster.ts';
import { decodeToken, hashOf, isLocalToken, type JoinToken } from './tokens.ts';
import { checkNoJoinBegun, finishJoin, isJoinUnfinished } from './unfinished-join.ts';

const ONE_OF_EACH: MeshCounts = { brokers: 1, gateways: 1, stores: 1 };

/** The options of `lattice serve`. Omitted ones default to the values saved in the data folder. */
export interface NodeChoice extends NetworkChoice, EngineOptions {
  site?: string | undefined;
  portBase?: number | undefined;
  roles?: Role[] | undefined;
  join?: string | undefined;
  chooseReplaced?: ChooseReplaced;
  /**
   * Before a node takes over a `lattice up` data folder, stores the readings queued in the processes that the node will not run: the shim,
   * and all brokers and gateways but the first. Throws if their queues do not drain.
   */
  drainFolder?: (dataDir: string, counts: MeshCounts, network: MeshNetwork) => Promise<void>;
  /** An IPv4 address, or `none`. */
  floatingAddress?: string | undefined;
  ack?: 'local' | 'replicated' | undefined;
}

/** Checks the options, settings and ports, and only then creates a site, joins one, or updates the node's record. */
export async function prepareNode(
  dataDir: string,
  choice: NodeChoice,
  warn: (text: string) => void = () => {},
): Promise<NodeSetup> {
  await finishJoin(dataDir);
  if (choice.join === undefined) checkNoJoinBegun(dataDir);
  const saved = isJoinUnfinished(dataDir) ? undefined : await readState(dataDir);
  if (saved !== undefined) checkEnrolled(dataDir, saved);
  const token = choice.join === undefined ? undefined : unspentToken(dataDir, decodeToken(choice.join), saved);
  checkSiteName(dataDir, choice.site);
  const network = await settleNetwork(dataDir, { ...choice, listen: choice.listen ?? (token && listenFor(token)) });
  let state = saved === undefined ? firstState(choice, network) : withChoice(saved, choice, network);
  if (saved === undefined && token === undefined) state = asFirstNode(dataDir, state);
  state = withFloating(state, choice, network);
  // A service's or container's options may name the real site's engines.
  const engines = isTrialFolder(dataDir) ? {} : choice;
  const settings = await withEngineOptions(dataDir, loadSettings(dataDir), engines, { siteId: state.siteId });
  await checkSettings({ dataDir, network, settings, state: token ? firstState({}, network) : state });
  const own = ownRecord(state);
  await checkPorts(
    siteLayout({ dataDir, state, network, settings }),
    tcpPorts({ ...own, roles: runningRoles(own, settings) }),
  );
  const hasMoreParts = state.nodes.length > 1 || existsSync(configFile(dataDir, 'shim'));
  const counts = saved === undefined && hasMoreParts ? readCounts(dataDir) : undefined;
  if (counts !== undefined && !choice.forceLayout) {
    await (choice.drainFolder ?? refuse(`${dataDir} must be drained first.`))(dataDir, counts, network);
    state = { ...state, drainedBrokers: removedParts(state.nodes, 'broker') };
  }
  if (token === undefined) for (const note of await adoptEngines(dataDir, settings)) warn(note);
  if (token !== undefined) state = await joinSite(dataDir, token, own, network, settings.engines, choice);
  else if (saved === undefined) {
    // The options are saved no later than the node's state, so that a plain start after a power cut has them.
    await saveNetwork(dataDir, network);
    state = await createSite(dataDir, withAck(state, choice.ack, systemClock.wallMs()), choice.site);
  } else if (state !== saved) await saveState(dataDir, state);
  if (token !== undefined && choice.floatingAddress !== undefined) {
    state = withFloating(state, choice, network);
    await saveState(dataDir, state);
  }
  const chosen = withAck(state, choice.ack, systemClock.wallMs());
  if (chosen !== state) await saveState(dataDir, chosen);
  state = chosen;
  // Records that the folder runs one process of each kind. Also does so if an earlier start ended between saving the node's state
  // and saving these process counts.
  const isCounted = state.drainedBrokers ? isDeepStrictEqual(readCounts(dataDir), ONE_OF_EACH) : hasCounts(dataDir);
  if (saved === undefined || !isCounted) await saveCounts(dataDir, ONE_OF_EACH);
  await saveNetwork(dataDir, network);
  await repairSettings(dataDir, { warn: (_, message) => warn(message) });
  return { dataDir, network, settings: loadSettings(dataDir), state, secrets: await loadSecrets(dataDir) };
}

export function firstState({ portBase, roles = [...ROLES] }: NodeChoice, { deviceHosts }: MeshNetwork): NodeState {
  const own = {
    number: 1,
    revision: 0,
    hostname: hostname(),
    host: deviceHosts[0] ?? LOOPBACK,
    ...(portBase && { portBase }),
    roles,
    keyPin: '',
  };
  return { siteId: randomUUID(), own: 1, nodes: [own] };
}

function checkEnrolled(dataDir: string, state: NodeState): void {
  const own = ownRecord(state);
  if (own.isRemoved) throw new LatticeError('NODE_REMOVED', `${nodeName(own)} was removed from its site.`);
  if (readSecrets(dataDir) !== undefined) return;
  throw new LatticeError('CONFIG_UNREADABLE', `${dataDir} has no secrets.json. Copy it from another node or a backup.`);
}

/** Returns the token, or undefined if this node already joined with it, as when a container restarts with the same command line. */
function unspentToken(dataDir: string, token: JoinToken, saved: NodeState | undefined): JoinToken | undefined {
  if (saved?.joinedWith === hashOf(token.secret)) return undefined;
  if (readSecrets(dataDir) === undefined) return token;
  return refuse(`${dataDir} already belongs to a site. Start it without --join, or join with an empty --data folder.`);
}

function listenFor(token: JoinToken): string {
  if (isLocalToken(token)) return LOOPBACK;
  return token.at[0]?.startsWith('[') ? '::' : '0.0.0.0';
}

function withChoice(state: NodeState, choice: NodeChoice, { bindAddress }: MeshNetwork): NodeState {
  const own = ownRecord(state);
  const { roles = own.roles, portBase = own.portBase } = choice;
  const dropped = own.roles.filter((role) => role !== 'console' && !roles.includes(role));
  if (dropped.length > 0) {
    refuse(
      `--roles leaves out ${dropped.join(', ')}, whose data is on this node. Remove the node and join it again with fewer roles.`,
    );
  }
  if (isLoopback(bindAddress) && activeNodes(state.nodes).some((node) => node !== own && !isLoopback(node.host))) {
    refuse(`With --listen ${bindAddress}, the other nodes could not reach this one. Use --listen 0.0.0.0.`);
  }
  if (roles.join() === own.roles.join() && portBase === own.portBase) return state;
  const changed = { ...own, ...(portBase && { portBase }), roles, revision: own.revision + 1 };
  return { ...state, nodes: mergeRosters(state.nodes, [changed]) };
}

function withFloating(state: NodeState, { floatingAddress }: NodeChoice, network: MeshNetwork): NodeState {
  const { floating: saved, nodes } = state;
  const machine = { network, interfaces: ipv4Addresses(), nowMs: systemClock.wallMs() };
  const floating = chooseFloating(floatingAddress, { saved, own: ownRecord(state), nodes, ...machine });
  return floating === saved ? state : { ...state, floating };
}

/** Builds the first node's state. If `lattice up` ran several brokers or gateways here, the extra ones become removed nodes. */
function asFirstNode(dataDir: string, state: NodeState): NodeState {
  const own = ownRecord(state);
  if (!own.roles.includes('broker') || !own.roles.includes('gateway')) {
    throw new LatticeError(
      'USAGE',
      'The first node of a site needs the roles broker and gateway. To add a node to a site, use --join.',
    );
  }
  const { brokers = 1, gateways = 1, stores = 1 } = readCounts(dataDir) ?? {};
  if (stores > 1)
    refuse(
      `${dataDir} spreads its readings over ${stores} stores. Move them with \`lattice backup\` and \`lattice restore --single-node\`.`,
    );
  const extra = Math.max(brokers, gateways) - 1;
  return {
    ...state,
    nodes: [own, ...Array.from({ length: extra }, (_, at) => ({ ...own, number: at + 2, isRemoved: true }))],
  };
}

function tcpPorts(own: NodeRecord): { port: number; purpose: string }[] {
  const { broker, gateway, store, console, api } = portsOf(own);
  const byRole = {
    broker: [
      broker.port,
      ...(broker.tlsPort ? [broker.tlsPort] : []),
      broker.wsPort,
      broker.linkPort,
      broker.metricsPort,
    ],
    gateway: [gateway.port, gateway.peerPort],
    store: [store.port],
    console: [console.port],
  };
  return [
    ...own.roles.flatMap((role) => byRole[role].map((port) => ({ port, purpose: role }))),
    { port: api, purpose: 'node API' },
  ];
}
