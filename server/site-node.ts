import { hostname } from 'node:os';
import { isDeepStrictEqual } from 'node:util';
import type { Logger } from 'pino';
import { codeOf, LatticeError, messageOf } from '../core/base/errors/index.ts';
import { serial } from '../core/base/structures/serial.ts';
import { systemClock as clock, delay, repeat, type Timer, waitAtMost } from '../core/base/time/index.ts';
import { interfaceAddresses, ipv4Addresses } from '../core/net/index.ts';
import { trustConfigured } from '../core/net/tls/index.ts';
import type { NodeView } from '../core/operations/node-api.ts';
import {
  certificateRenewer,
  type Endpoints,
  endpointsOf,
  readSecrets,
  type StoreChoice,
  saveEndpoints,
  saveEngines,
  tlsOf,
} from '../core/site/local-mesh/index.ts';
import { VERSION } from '../core/version.ts';
import { siteAck } from './ack-setting.ts';
import { builtInUsersTask } from './built-in-users.ts';
import { dhcpLeaseOf } from './dhcp.ts';
import { responderOf } from './discovery.ts';
import { FloatingAddress } from './floating-address.ts';
import { type FloatingChoice, laterChoice } from './floating-setting.ts';
import { type Credentials, type NodeState, ownRecord, readCredential, saveState } from './folder.ts';
import { NodeKeys } from './keys.ts';
import type { Sync } from './messages.ts';
import { type OwnAddress, ownAddress } from './own-address.ts';
import { Parts } from './parts.ts';
import { Peers } from './peers.ts';
import { type NodeSetup, partConfigs, runningRoles, siteLayout } from './plan.ts';
import { nextMemberChanges } from './raft-plan.ts';
import {
  activeNodes,
  apiAddress,
  mergeRosters,
  type NodeRecord,
  nodeName,
  partId,
  type Roster,
  storeSetOf,
} from './roster.ts';
import { sharedSettings } from './shared-settings.ts';
import { type Reported, siteNetwork, unreachableFrom, upgradeFindings, usableFloating } from './site-network.ts';
import { hashOf } from './tokens.ts';

const INTERVAL_MS = 1_000;
/**
 * While nothing changes, a node checks its addresses, its peers' rosters and the Raft membership only once in this many INTERVAL_MS ticks.
 */
const QUIET_TICKS = 5;
const RETRY_MS = 3_000;
const MEMBER_CHANGE_TIMEOUT_MS = 5_000;
/**
 * The longest wait for the other nodes to apply a new roster. It is half the request timeout of `lattice node remove`, which includes this
 * wait.
 */
const RECONFIGURE_TIMEOUT_MS = 30_000;

/** One node of a site. As the roster changes, it reconfigures its services, updates the Raft membership and copies readings. */
export class SiteNode {
  readonly setup: NodeSetup;
  readonly tls: Omit<Credentials, 'caKey'>;
  readonly parts: Parts;
  readonly keys: NodeKeys;
  readonly floating: FloatingAddress;
  readonly log: Logger;
  readonly #peers: Peers;
  readonly #onFatal: (error: unknown) => void;
  readonly #stopped = new AbortController();
  readonly #machine = { hostname: hostname(), timeZone: new Intl.DateTimeFormat().resolvedOptions().timeZone };
  readonly #renewCertificate: ReturnType<typeof certificateRenewer>;
  readonly #saving = serial();
  readonly #applying = serial();
  /** The roster from which the running services were last configured. */
  #applied: Roster | undefined;
  #appliedKeys: string | undefined;
  #appliedSettings: NodeSetup['settings'] | undefined;
  #address: OwnAddress | undefined;
  #dhcp: Endpoints['dhcp'];
  /** The floating address in mesh.json. */
  #savedFloating: string | undefined;
  #hasUnsavedEndpoints = false;
  readonly #tasks: (() => void)[] = [];
  /** Whether the gateways of the roster are exactly the Raft voters. */
  #isRaftSettled = false;
  #ticker: Timer | undefined;

  constructor(setup: NodeSetup, log: Logger, onFatal: (error: unknown) => void) {
    const read = (name: keyof Credentials): string => readCredential(setup.dataDir, name);
    this.setup = setup;
    this.log = log;
    this.#onFatal = onFatal;
    this.tls = { ca: read('ca'), cert: read('cert'), key: read('key') };
    this.#renewCertificate = certificateRenewer(setup.dataDir);
    this.parts = new Parts(log, onFatal);
    this.parts.isPeerHealthy = () => this.#peers.isAnyHealthy();
    this.parts.network = () => {
      const network = siteNetwork(setup.state.floating?.address, this.#reports());
      const peers = this.#peers.others.map((node) => ({
        name: nodeName(node),
        mismatch: this.#peers.mismatchOf(node),
      }));
      return {
        ...network,
        findings: [...network.findings, ...upgradeFindings(nodeName(this.own), peers)],
        dhcp: this.#dhcp,
      };
    };
    this.keys = new NodeKeys(setup);
    this.floating = new FloatingAddress(() => setup.state, this.parts, log);
    this.#peers = new Peers({
      tls: this.tls,
      log,
      state: () => setup.state,
      message: () => ({ ...this.status(), ...this.secrets() }),
      receive: async (sync) => {
        const { nodes, keys, store, floating } = sync;
        this.floating.inherit(sync);
        await this.merge(nodes, floating);
        await this.keys.refresh(keys);
        await this.followStore(store);
      },
    });
  }

  get own(): NodeRecord {
    return ownRecord(this.setup.state);
  }

  /** Throws NODE_REMOVED, or the startup error of the broker, gateway, store or console. */
  async start(): Promise<void> {
    // Start even on a full disk: the roster loop below saves any changes once there is space.
    const unlessDiskFull = (error: unknown): void => {
      if (codeOf(error) !== 'DISK_FULL') throw error;
    };
    await this.#followAddress().catch(unlessDiskFull);
    // Sync with the peers before starting any service, because the roster may have changed while this node was offline.
    await waitAtMost(clock, INTERVAL_MS, this.#peers.exchange().catch(unlessDiskFull));
    await this.apply();
    const exchange = async (): Promise<void> => {
      await this.#followAddress();
      await this.#peers.exchange((node) => this.#isSteady(node));
      if (!this.#stopped.signal.aborted) await this.#peers.updateSearch();
    };
    this.#loop(
      'exchange the roster',
      exchange,
      this.#unlessQuiet(() => this.#peers.others.every((node) => this.#isSteady(node))),
    );
    this.#loop(
      'serve the floating address',
      () => this.floating.refresh(),
      () => this.setup.state.floating !== undefined,
    );
    const responder = responderOf(this.setup, this.tls.ca, this.log);
    this.#stopped.signal.addEventListener('abort', () => responder?.stop());
    if (responder)
      this.#loop(
        'respond to mDNS',
        () => responder.refresh(),
        this.#unlessQuiet(() => true),
      );
    this.#loop('read the site key', () => this.keys.refresh());
    this.#loop('apply the built-in passwords', builtInUsersTask(this));
    this.#loop('apply the roster', () => this.apply().catch(this.#onFatal));
    this.#loop(
      'change the Raft membership',
      () => this.#reconcileRaft(),
      this.#unlessQuiet(() => this.#isRaftSettled),
    );
    this.#loop(
      'copy earlier readings',
      () => this.#seedStore(),
      () => this.setup.state.seededFor !== storeSetOf(this.setup.state.nodes),
    );
    if (this.#stopped.signal.aborted) return;
    this.#ticker = repeat(clock, INTERVAL_MS, () => {
      for (const task of this.#tasks) task();
    });
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#ticker?.cancel();
    this.floating.stop();
    await this.#applying(() => this.parts.stop());
    await this.#peers.stop();
  }

  /** Resolves once the merged roster is on disk. */
  merge(nodes: Roster, choice?: FloatingChoice): Promise<void> {
    return this.#update((state) => {
      const floating = laterChoice(state.floating, choice);
      return { ...state, nodes: mergeRosters(state.nodes, nodes), ...(floating && { floating }) };
    });
  }

  /** Makes one of this machine's addresses the node's own. */
  prefer(host: string): Promise<void> {
    return this.#update((state) => {
      const nodes = mergeRosters(state.nodes, [{ ...this.own, host, revision: this.own.revision + 1 }]);
      return { ...state, nodes, preferred: { address: host } };
    });
  }

  noteCall(peer: NodeRecord): void {
    this.#peers.noteCall(peer);
  }

  /** The site's keys and `--store` credentials. Send them only to active nodes of this site. */
  secrets(): Pick<Sync, 'keys' | 'store'> {
    return { keys: this.keys.current, store: this.setup.settings.engines?.store };
  }

  /** Switches to a peer's `--store` choice if it is newer than this node's. */
  followStore(store: StoreChoice | undefined): Promise<void> {
    return this.#saving(async () => {
      const { dataDir, settings } = this.setup;
      if (store === undefined || store.chosenMs <= (settings.engines?.store?.chosenMs ?? 0)) return;
      const engines = { ...settings.engines, store };
      await saveEngines(dataDir, engines);
      this.setup.settings = { ...settings, engines };
      this.log.warn(
        { store: store.target?.url ?? 'embedded' },
        'switching to the store that another node was started with',
      );
    });
  }

  /** Reconfigures the node's services if the roster, the site key or the `--store` choice has changed. */
  apply(): Promise<void> {
    return this.#applying(async () => {
      const { nodes } = this.setup.state;
      const keyState = this.keys.state;
      const { settings } = this.setup;
      const isApplied = nodes === this.#applied && keyState === this.#appliedKeys && settings === this.#appliedSettings;
      if (this.#stopped.signal.aborted) return;
      const isStale = this.#hasUnsavedEndpoints || this.#savedFloating !== this.#usableFloating();
      if (isApplied) return isStale ? this.#saveEndpoints() : undefined;
      if (this.own.isRemoved)
        throw new LatticeError('NODE_REMOVED', `${nodeName(this.own)} was removed from its site.`);
      trustConfigured(tlsOf(siteLayout(this.setup), this.setup.dataDir));
      const running = activeNodes(this.#peers.others, 'broker').filter((node) => this.#peers.statusOf(node));
      const online = running.map((node) => partId(node, 'broker'));
      const hasJoined = this.setup.state.joinedWith !== undefined;
      await this.parts.apply(partConfigs(this.setup), nodes, { online, hasJoined });
      await this.#saveEndpoints();
      this.#applied = nodes;
      this.#appliedKeys = keyState;
      this.#appliedSettings = settings;
    });
  }

  status(): Sync {
    const { siteId, nodes, seededFor } = this.setup.state;
    const settingsHash = hashOf(siteId + JSON.stringify(sharedSettings(this.setup.settings))).slice(0, 8);
    return {
      siteId,
      nodes,
      seededFor,
      settingsHash,
      version: VERSION,
      keyState: this.#appliedKeys,
      ...this.floating.status(),
      ...this.#ownReport(),
      runsWith: this.#applied && storeSetOf(this.#applied),
      isReconfiguring: nodes !== this.#applied,
    };
  }

  /** Sends the roster to the other nodes, and waits a limited time until the reachable ones have restarted their services with it. */
  async awaitReconfiguredPeers(): Promise<void> {
    const { signal } = this.#stopped;
    const deadlineMs = clock.monotonicMs() + RECONFIGURE_TIMEOUT_MS;
    while (!signal.aborted && clock.monotonicMs() < deadlineMs) {
      await this.#peers.exchange();
      if (!this.#peers.others.some((node) => this.#peers.statusOf(node)?.isReconfiguring)) return;
      await delay(clock, INTERVAL_MS / 4, signal);
    }
  }

  endpoints(): Endpoints {
    const { dataDir } = this.setup;
    const layout = siteLayout(this.setup);
    // Reread secrets.json, because `lattice user` may have changed passwords in it.
    const secrets = readSecrets(dataDir) ?? this.setup.secrets;
    const floatingAddress = this.#usableFloating();
    const nodes = [{ ...this.own, host: layout.host }, ...this.#peers.others];
    return {
      ...endpointsOf(layout, { dataDir, secrets, pidOf: () => process.pid }),
      ...(floatingAddress && { floatingAddress }),
      dhcp: this.#dhcp,
      nodes: nodes.map((node) => ({ name: nodeName(node), url: `https://${apiAddress(node)}`, keyPin: node.keyPin })),
    };
  }

  /** Contacts every node for its current state. */
  async list(): Promise<NodeView[]> {
    await this.#peers.exchange();
    const raft = await this.#applying(async () =>
      this.parts.agreement?.driver === 'raft' ? this.parts.agreement.status() : undefined,
    );
    const { nodes } = this.setup.state;
    return activeNodes(nodes).map((node) => {
      const status = node === this.own ? this.status() : this.#peers.statusOf(node);
      const roles = runningRoles(node, this.setup.settings);
      const gateway = partId(node, 'gateway');
      const from = unreachableFrom(node, this.#reports());
      const history = status?.seededFor === storeSetOf(nodes) ? 'complete' : 'copying';
      return {
        name: nodeName(node),
        hostname: node.hostname,
        address: apiAddress(node),
        roles,
        online: status !== undefined,
        version: status?.version,
        mismatch: this.#peers.mismatchOf(node),
        settingsHash: status?.settingsHash,
        keyState: status?.keyState,
        raft: status && raft?.leader === gateway ? 'leader' : raft?.members.find(({ name }) => name === gateway)?.role,
        history: status && roles.includes('store') ? history : undefined,
        holdsFloatingAddress: status?.holdsFloating,
        unreachableFrom: from.length > 0 ? from : undefined,
      };
    });
  }

  /**
   * Whether a peer can be polled less often: its broker is reachable, the site has no floating address, and the peer already runs with the
   * roster's set of stores.
   */
  #isSteady(node: NodeRecord): boolean {
    const { nodes, floating } = this.setup.state;
    const isLinked = this.parts.broker?.reachable().includes(partId(node, 'broker')) === true;
    return isLinked && floating?.address === undefined && this.#peers.statusOf(node)?.runsWith === storeSetOf(nodes);
  }

  #ownReport(): Reported[1] {
    const { servedHosts, isFloatingOffSubnet } = this.#address ?? {};
    return { servedHosts, isFloatingOffSubnet, cannotReach: this.#peers.oneWay };
  }

  #reports(): Reported[] {
    const { nodes } = this.setup.state;
    return activeNodes(nodes).map((node) => [node, node === this.own ? this.#ownReport() : this.#peers.statusOf(node)]);
  }

  #usableFloating(): string | undefined {
    const address = this.setup.state.floating?.address;
    return address && usableFloating(address, this.#reports());
  }

  async #saveEndpoints(): Promise<void> {
    if (!this.#hasUnsavedEndpoints) this.#dhcp = this.#usableFloating() ? undefined : await dhcpLeaseOf(this.own.host);
    this.#savedFloating = this.#usableFloating();
    try {
      await saveEndpoints(this.setup.dataDir, this.endpoints());
      this.#hasUnsavedEndpoints = false;
    } catch (error) {
      if (!this.#hasUnsavedEndpoints) this.log.warn({ reason: messageOf(error) }, 'failed to save mesh.json; retrying');
      this.#hasUnsavedEndpoints = true;
    }
  }

  #update(change: (state: NodeState) => NodeState): Promise<void> {
    return this.#saving(async () => {
      const state = change(this.setup.state);
      if (isDeepStrictEqual(state, this.setup.state) || this.#stopped.signal.aborted) return;
      await saveState(this.setup.dataDir, state);
      this.setup.state = state;
    });
  }

  /** Runs the step now, and every second while `isDue`. A slow or failing task does not delay the others. */
  #loop(task: string, step: () => Promise<void>, isDue = (): boolean => true): void {
    const { signal } = this.#stopped;
    let isRunning = false;
    const run = async (): Promise<void> => {
      isRunning = true;
      try {
        if (!signal.aborted) await step();
      } catch (error) {
        if (!signal.aborted) this.log.warn({ reason: messageOf(error) }, `failed to ${task}; retrying`);
        await delay(clock, RETRY_MS, signal);
      }
      isRunning = false;
    };
    this.#tasks.push(() => {
      if (!isRunning && isDue()) void run();
    });
    void run();
  }

  /**
   * Returns an `isDue` for `#loop`. It is true after a change of the setup or keys, while not `isSteady`, and on every QUIET_TICKS-th call.
   */
  #unlessQuiet(isSteady: () => boolean): () => boolean {
    let last: unknown[] = [];
    let ticks = 0;
    return () => {
      const { state, settings } = this.setup;
      const now = [state, this.keys.state, settings, this.#applied, this.#appliedKeys];
      const isSame = now.every((each, index) => each === last[index]);
      last = now;
      return ++ticks % QUIET_TICKS === 0 || !isSame || !isSteady();
    };
  }

  /** Updates this node's address in the roster as the machine's addresses change. */
  async #followAddress(): Promise<void> {
    const { own, setup } = this;
    const { state } = setup;
    this.#address = ownAddress(state, setup.network, { interfaces: interfaceAddresses(), subnets: ipv4Addresses() });
    const { host, deviceHosts, preferred } = this.#address;
    setup.network = { ...setup.network, floatingAddress: state.floating?.address, deviceHosts };
    // The next check repeats a save that fails, as on a full disk.
    if (!isDeepStrictEqual(preferred, state.preferred))
      await this.#update((now) => (now.preferred === state.preferred ? { ...now, preferred } : now)).catch(() => {});
    // Renew the certificate before peers learn of a new address. Only log a failure, so that a full disk does not stop the roster
    // exchange.
    await this.#renewCertificate(setup.network, clock.wallMs()).catch((error: unknown) =>
      this.log.warn({ reason: messageOf(error) }, 'failed to renew the server certificate'),
    );
    // Every node repeats the site's choice, because a tombstone may replace the record in which it was made.
    const ack = siteAck(setup.state.nodes);
    const current = { ...own, host, ...this.#machine, ...(ack && { ack }) };
    if (!isDeepStrictEqual(current, own)) await this.merge([{ ...current, revision: own.revision + 1 }]);
  }

  async #reconcileRaft(): Promise<void> {
    const { agreement } = this.parts;
    const { nodes } = this.setup.state;
    this.#isRaftSettled = false;
    if (agreement?.driver !== 'raft' || nodes !== this.#applied) return;
    const status = await agreement.status();
    const changes = status.role === 'leader' ? nextMemberChanges(nodes, status) : [];
    const wanted = activeNodes(nodes, 'gateway').map((node) => `${partId(node, 'gateway')} voter`);
    const present = status.members.map(({ name, role }) => `${name} ${role}`);
    this.#isRaftSettled = changes.length === 0 && isDeepStrictEqual(present.sort(), wanted.sort());
    if (changes.length > 0) await agreement.changeMembers(changes, MEMBER_CHANGE_TIMEOUT_MS);
  }

  async #seedStore(): Promise<void> {
    const storeSet = storeSetOf(this.setup.state.nodes);
    if (this.setup.state.seededFor === storeSet || !runningRoles(this.own, this.setup.settings).includes('store'))
      return;
    // Copy only once every gateway writes to the new set of stores, or readings written during the copy could be missed.
    const involved = this.#peers.others.filter(({ roles }) => roles.includes('store') || roles.includes('gateway'));
    const statuses = [this.status(), ...involved.map((node) => this.#peers.statusOf(node))];
    if (statuses.some((status) => status?.runsWith !== storeSet)) return;
    const { seedStore } = await import('./seed-store.ts');
    await seedStore(partConfigs(this.setup).store, this.#stopped.signal);
    await this.#update((state) => ({ ...state, seededFor: storeSet }));
  }
}
