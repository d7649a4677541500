import { messageOf } from '../../../core/base/errors/index.ts';
import { makePrivateDirectory } from '../../../core/base/files/index.ts';
import { delay, systemClock } from '../../../core/base/time/index.ts';
import { isLoopback } from '../../../core/net/index.ts';
import {
  certificateRenewer,
  checkPorts,
  credentialsOf,
  type Endpoints,
  EndpointsFile,
  endpointsOf,
  isPortFree,
  keyStateOf,
  LOOPBACK,
  listenHostOf,
  loadEndpoints,
  loadSecrets,
  loadSettings,
  type MeshChoice,
  type MeshLayout,
  type MeshSecrets,
  meshConfigs,
  networkOf,
  type ProcessConfig,
  planMesh,
  readSecrets,
  readSiteName,
  runsEmbeddedStore,
  type SettingsFile,
  saveCounts,
  saveEndpoints,
  saveNetwork,
  shimConfig,
  tlsSettingsOf,
  trustEndpoints,
  withSettings,
} from '../../../core/site/local-mesh/index.ts';
import { gatewayStatus } from '../../clients/gateway-api.ts';
import { meshShards } from '../../clients/mesh-shards.ts';
import { probePaths, warningOf } from '../../offline/doctor/trace.ts';
import { memberWarnings } from '../../views/member-warnings.ts';
import type { Supervised } from './supervised.ts';
import { Supervisor, type SupervisorOptions } from './supervisor.ts';

/** How long startup waits for the end-to-end probes. */
const PATHS_TIMEOUT_MS = 10_000;
/** Limit on probe warnings: eight brokers and sixteen gateways make 128 paths, which usually fail for the same reason. */
const WARNINGS_MAX = 3;
/** How often to check whether the server certificate needs renewing for a new address. */
const RENEW_INTERVAL_MS = 10_000;
/** How often secrets.json is checked for a `lattice key rotate`. */
const KEYS_INTERVAL_MS = 1_000;

export interface MeshRunOptions
  extends MeshChoice,
    Pick<SupervisorOptions, 'entry' | 'env' | 'onRestarting' | 'onFatal' | 'onFault'> {
  dataDir: string;
  onWarning: (text: string) => void;
}

export class MeshRun {
  readonly #options: MeshRunOptions;
  readonly #layout: MeshLayout;
  readonly #supervisor: Supervisor;
  readonly #file: EndpointsFile;
  #secrets: MeshSecrets | undefined;
  #listenHosts = new Map<string, string | undefined>();
  #isReady = false;
  readonly #stopped = new AbortController();

  constructor(options: MeshRunOptions) {
    this.#options = options;
    this.#layout = planMesh({
      ...options,
      site: readSiteName(options.dataDir),
      tls: tlsSettingsOf(options.dataDir, loadSettings(options.dataDir)),
    });
    this.#supervisor = new Supervisor({
      ...options,
      onReady: () => {
        // Rewrites mesh.json, since a restarted process has a new pid, which `status` and scripts read from that file.
        if (this.#isReady) void this.#file.save();
      },
    });
    this.#file = new EndpointsFile({
      dataDir: options.dataDir,
      endpoints: () => this.endpoints(),
      onFailed: (error) => options.onWarning(`mesh.json could not be saved: ${messageOf(error)}`),
    });
  }

  /**
   * Starts the parts in dependency order, probes every path, and starts the devices last. A slow probe is only a warning, since
   * after an outage it queues behind the backlog. Throws PORT_TAKEN, PORT_UNUSABLE, and a process's startup error.
   */
  async start(): Promise<Endpoints> {
    const { dataDir, demo } = this.#options;
    await makePrivateDirectory(dataDir);
    await checkPorts(this.#layout);
    // Saves the process counts first, before any broker can accept a message for the other processes.
    await saveCounts(dataDir, this.#options);
    await saveNetwork(dataDir, networkOf(this.#layout));
    const [secrets] = await Promise.all([loadSecrets(dataDir), this.#checkTlsPorts()]);
    this.#secrets = secrets;
    const settings = loadSettings(dataDir);
    const configs = this.#configsOf(secrets, settings);
    this.#listenHosts = new Map(configs.map((config) => [config.name, listenHostOf(config)]));
    this.#warnOfNetwork();
    const probed = this.#startAndProbe(configs);
    await Promise.all([probed, demo && this.#startDevices(configs, probed)]);
    this.#isReady = true;
    await this.#file.save();
    this.#followKeys(settings).catch((error: Error) => this.#options.onFatal?.(error));
    return this.endpoints();
  }

  /** Idempotent. */
  stop(): Promise<void> {
    this.#stopped.abort();
    return this.#supervisor.stop();
  }

  processOf(name: string): Supervised {
    return this.#supervisor.processOf(name);
  }

  endpoints(): Endpoints {
    const secrets = this.#secrets as MeshSecrets;
    const endpoints = endpointsOf(this.#layout, {
      secrets,
      dataDir: this.#options.dataDir,
      pidOf: (id) => this.#supervisor.pidOf(id),
      listenHosts: this.#listenHosts,
    });
    return { ...endpoints, ...this.#credentials(secrets) };
  }

  /** The current logins, read back from mesh.json since `lattice user` updates them there while the mesh runs. */
  #credentials(secrets: MeshSecrets): ReturnType<typeof credentialsOf> {
    if (!this.#isReady) return credentialsOf(secrets);
    try {
      const { username, password, reader } = loadEndpoints(this.#options.dataDir);
      return { username, password, reader };
    } catch {
      return credentialsOf(secrets);
    }
  }

  #configsOf(secrets: MeshSecrets, settings: SettingsFile): ProcessConfig[] {
    const { dataDir } = this.#options;
    const shim = shimConfig(this.#layout, secrets, dataDir);
    const configs = withSettings(dataDir, [...meshConfigs(this.#layout, secrets, dataDir), shim], settings);
    return configs.filter(({ kind }) => kind !== 'store' || runsEmbeddedStore(this.#layout.engines));
  }

  /** Restarts every process when the keys in secrets.json change. Settings are not reloaded. */
  async #followKeys(settings: SettingsFile): Promise<void> {
    const { dataDir, demo, onWarning } = this.#options;
    const { signal } = this.#stopped;
    for (; !signal.aborted; await delay(systemClock, KEYS_INTERVAL_MS, signal)) {
      // Ignores a read error, so that a secrets.json that is being edited does not stop the mesh.
      const secrets = await (async () => readSecrets(dataDir))().catch(() => undefined);
      if (secrets === undefined || keyStateOf(secrets) === keyStateOf(this.#secrets as MeshSecrets)) continue;
      onWarning('The site key or its grace period changed; restarting.');
      this.#secrets = secrets;
      const configs = this.#configsOf(secrets, settings);
      await this.#supervisor.stopProcesses();
      await this.#supervisor.startParts(configs);
      if (demo) await this.#startDevices(configs);
    }
  }

  async #startAndProbe(configs: readonly ProcessConfig[]): Promise<void> {
    await this.#supervisor.startParts(configs, this.#prepareCertificate());
    // Saved early: the simulator needs this file, and so does a user who debugs a hanging start.
    await saveEndpoints(this.#options.dataDir, this.endpoints());
    trustEndpoints(this.endpoints());
    await this.#warnOfPaths();
    await this.#warnOfMembers();
  }

  async #checkTlsPorts(): Promise<void> {
    const { onWarning } = this.#options;
    const network = networkOf(this.#layout);
    for (const broker of this.#layout.brokers) {
      if (broker.tlsPort === undefined || (await isPortFree(network.bindAddress, broker.tlsPort))) continue;
      onWarning(`Port ${broker.tlsPort} is in use; ${broker.id} accepts TLS on port ${broker.port} only.`);
      broker.tlsPort = undefined;
    }
  }

  async #prepareCertificate(): Promise<void> {
    const [network, renew] = [networkOf(this.#layout), certificateRenewer(this.#options.dataDir)];
    await renew(network, systemClock.wallMs());
    void this.#keepRenewing(() => renew(network, systemClock.wallMs()));
  }

  async #keepRenewing(renew: () => Promise<void>): Promise<void> {
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      await renew().catch((error: unknown) =>
        this.#options.onWarning(`The server certificate could not be renewed: ${messageOf(error)}`),
      );
      await delay(systemClock, RENEW_INTERVAL_MS, signal);
    }
  }

  #warnOfNetwork(): void {
    const { onWarning } = this.#options;
    const { bindAddress, advertise, deviceHosts } = networkOf(this.#layout);
    if (!isLoopback(bindAddress) && advertise === undefined && deviceHosts.every(isLoopback)) {
      onWarning('This machine has no network address to give to devices. Restart when it has one, or use --advertise.');
    }
    const overridden = [...this.#listenHosts].filter(([, host]) => host !== undefined && host !== bindAddress);
    if (overridden.length === 0) return;
    const list = overridden.map(([name, host]) => `${name} listens on ${host}`).join(', ');
    onWarning(`settings.yaml overrides --listen ${bindAddress}: ${list}.`);
  }

  async #warnOfPaths(): Promise<void> {
    const endpoints = this.endpoints();
    const shards = await meshShards(endpoints).catch(() => undefined);
    const results = await probePaths(endpoints, systemClock, PATHS_TIMEOUT_MS, shards);
    const warnings = results.map(warningOf).filter((warning) => warning !== undefined);
    for (const warning of warnings.slice(0, WARNINGS_MAX)) this.#options.onWarning(warning);
    const left = warnings.length - WARNINGS_MAX;
    if (left > 0) this.#options.onWarning(`${left} more paths failed; see \`lattice doctor\`.`);
  }

  async #warnOfMembers(): Promise<void> {
    const endpoints = this.endpoints();
    const answers = await Promise.allSettled(endpoints.gateways.map((gateway) => gatewayStatus(endpoints, gateway)));
    const statuses = answers.flatMap((answer) =>
      answer.status === 'fulfilled' && answer.value.agreement.driver === 'raft' ? [answer.value.agreement] : [],
    );
    const { gateways } = this.#layout;
    const running = gateways.map(({ id, peerPort }) => ({ id, address: `${LOOPBACK}:${peerPort}` }));
    for (const warning of memberWarnings(running, statuses)) this.#options.onWarning(warning);
  }

  async #startDevices(configs: readonly ProcessConfig[], after?: Promise<void>): Promise<void> {
    const { dataDir, devices } = this.#options;
    const options = ['--data', dataDir, '--demo', '--devices', String(devices)];
    await Promise.all([
      ...configs.filter(({ kind }) => kind === 'shim').map((shim) => this.#supervisor.startConfigured(shim, after)),
      this.#supervisor.start('sim', 'sim', options, after),
    ]);
  }
}
