import { once } from 'node:events';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { MessageChannel, Worker } from 'node:worker_threads';
import type { Logger } from 'pino';
import type { Broker, BrokerDeps } from '../broker/index.ts';
import { LatticeError, messageOf } from '../core/base/errors/index.ts';
import type { ChildMessage } from '../core/base/process/index.ts';
import { systemRandom } from '../core/base/random/index.ts';
import { systemClock as clock, type Timer } from '../core/base/time/index.ts';
import { LocalStore } from '../core/clients/store-client/index.ts';
import { hostPort, isWildcard } from '../core/net/index.ts';
import { type AcceptInProcess, openBrokerChannel, routeInProcess } from '../core/net/mqtt/index.ts';
import { merged } from '../core/site/local-mesh/index.ts';
import type { Consensus } from '../gateway/cluster/bootstrap/index.ts';
import type { GatewayService } from '../gateway/gateway.ts';
import type { GatewayDeps } from '../gateway/wiring/index.ts';
import { type Checker, HealthChecks, unmapped } from './health-checks.ts';
import type { PartConfigs } from './plan.ts';
import type { Role } from './roles.ts';
import { activeNodes, type Roster, removedParts } from './roster.ts';
import type { StoreThreadSettings } from './store-thread.ts';

/** Startup order. The roles of a stage start in parallel, and depend on those of the previous stage. */
const STAGES: Role[][] = [
  ['store', 'broker'],
  ['gateway', 'console'],
];

/** Automations resume this long after the last failed health check, so that a flapping fault does not toggle their switches. */
const RESUME_MS = 10_000;
/** How long after a failed health check a load balancer may still disconnect devices from this node. Allows for checks 5 minutes apart. */
const BALANCER_MS = 360_000;

interface Part {
  stop(): Promise<void>;
  broker?: Broker;
  services?: GatewayService['services'];
  features?: GatewayService['features'];
}

/** Runs this node's parts: its broker, gateway, store and console. Each part's code is imported when it first starts. */
export class Parts {
  readonly #startedMs = clock.monotonicMs();
  readonly #log: Logger;
  readonly #onFatal: (error: unknown) => void;
  readonly #running = new Map<Role, Part>();
  readonly #accept: AcceptInProcess = (stream) => this.broker?.acceptInProcess(stream);
  #configs: PartConfigs = {};
  readonly #checks = new HealthChecks();
  #isOnlyBroker = false;
  #resume: Timer | undefined;
  #mayDropUntilMs = Number.NEGATIVE_INFINITY;
  #unroute: (() => void) | undefined;
  /**
   * Pings the store's thread, and returns whether it answered the previous ping. True if the thread is starting or the node has no store.
   */
  pingStore = (): boolean => true;
  /** Asks the other nodes whether one accepts devices. */
  isPeerHealthy = async (): Promise<boolean> => false;
  /** Work that the gateway starts, but that outlasts it. */
  services: Pick<GatewayDeps, 'restorer' | 'nodeAdmin'> = {};
  network: GatewayDeps['network'];

  constructor(log: Logger, onFatal: (error: unknown) => void) {
    this.#log = log;
    this.#onFatal = onFatal;
  }

  /** The gateway's consensus service (Raft, etcd or ZooKeeper). Undefined if the node has no gateway, or while that restarts. */
  get agreement(): Consensus | undefined {
    return this.#running.get('gateway')?.services?.cluster.agreement;
  }

  /** Undefined if the node has no gateway, or while that restarts. */
  get requestAudit(): GatewayService['services']['requestAudit'] | undefined {
    return this.#running.get('gateway')?.services?.requestAudit;
  }

  /** Undefined if the node has no broker, or while that starts or restarts. */
  get broker(): Broker | undefined {
    return this.#running.get('broker')?.broker;
  }

  /**
   * Answers a health check: returns why devices should use another node, or undefined if this one can acknowledge their messages.
   * keepalived and load balancers disconnect the devices after a few failed checks, so if no other node can take them, this first sends the
   * switches their safe states.
   */
  checkHealth(checker: Checker | 'peer'): string | undefined {
    const { broker } = this;
    if (broker === undefined) return 'its broker is not running';
    const reason = broker.unavailableReason();
    if (checker === 'peer') return reason;
    this.#checks.note(checker, clock.monotonicMs());
    if (broker.isWatchingAlone()) {
      // The disk is failing, but no other broker is reachable. Report healthy to keep the floating address, so that readings still arrive
      // and can raise alerts.
      if (checker.startsWith('floating')) return undefined;
      // If no switchable device connects from the address that sent this health check, the sender is probably an uptime monitor and not a
      // load balancer. Failing its check then disconnects no switch, so the automations need not be suspended.
      const carriesSwitch = broker.switchAddresses().some((address) => checker === `balancer ${unmapped(address)}`);
      if (this.#isOnlyBroker && !carriesSwitch) return reason;
    }
    if (reason === undefined) return undefined;
    if (checker.startsWith('balancer')) this.#mayDropUntilMs = clock.monotonicMs() + BALANCER_MS;
    void this.#suspendIfStranded();
    return reason;
  }

  /** Suspends the automations if no node accepts devices, and resolves with true in that case. */
  async #suspendIfStranded(): Promise<boolean> {
    const { broker } = this;
    if (broker?.unavailableReason() === undefined) return false;
    // A broker with a disk fault stops learning of its peers' health, so ask the other nodes directly in that case.
    const hasAlternative = broker.hasDiskFault() ? await this.isPeerHealthy() : broker.hasAlternative();
    if (hasAlternative || broker !== this.broker) return false;
    this.#running.get('gateway')?.features?.get('switches')?.suspend();
    this.#resumeLater();
    return true;
  }

  #resumeLater(): void {
    this.#resume?.cancel();
    this.#resume = clock.setTimer(RESUME_MS, async () => {
      // A node with a failed disk and no reachable peer can still run automations, but not while a load balancer may disconnect devices: a
      // switch could be left on with no way to turn it off.
      const canRunAlone = this.broker?.isWatchingAlone() && clock.monotonicMs() >= this.#mayDropUntilMs;
      if (!canRunAlone && (await this.#suspendIfStranded())) return;
      this.#running.get('gateway')?.features?.get('switches')?.resume();
    });
  }

  /** Starts missing parts and restarts those whose configuration changed. New broker peers are applied without a restart. */
  async apply(configs: PartConfigs, roster: Roster, sitePeers: BrokerDeps['sitePeers']): Promise<void> {
    const withoutPeers = (config = {}): unknown => merged(config, { links: { peers: [] } });
    await this.stop(
      (role) => !isDeepStrictEqual(withoutPeers(configs[role]), withoutPeers(this.#configs[role])),
      configs.broker !== undefined,
    );
    this.#configs = configs;
    this.#isOnlyBroker = activeNodes(roster, 'broker').length === 1;
    const address = brokerAddressOf(configs);
    this.#unroute?.();
    this.#unroute = address === undefined ? undefined : routeInProcess(address, this.#accept);
    const started = Promise.withResolvers<void>();
    for (const stage of STAGES) {
      await allFinished(
        stage.map(async (role) => {
          if (configs[role] && !this.#running.has(role))
            this.#running.set(role, await this.#start(role, roster, started.promise, sitePeers));
        }),
      );
    }
    started.resolve();
    const { broker } = this;
    if (broker === undefined) return;
    const { brokerConfigSchema } = await import('../broker/index.ts');
    broker.setPeers(brokerConfigSchema.parse(configs.broker).links.peers, removedParts(roster, 'broker'));
  }

  async stop(isChosen: (role: Role) => boolean = () => true, isRestart = false): Promise<void> {
    const stopMs = clock.monotonicMs();
    for (const role of STAGES.flat().reverse().filter(isChosen)) {
      const part = this.#running.get(role);
      this.#running.delete(role);
      if (role === 'gateway') this.#resume?.cancel();
      if (part?.broker) {
        const hasAlternative = part.broker.hasAlternative();
        part.broker.willReconnect = (address, localAddress) =>
          isRestart || (hasAlternative && this.#checks.isDirected(address, localAddress, stopMs));
      }
      await part
        ?.stop()
        .catch((error: unknown) => this.#log.error({ part: role, reason: messageOf(error) }, 'failed to stop cleanly'));
    }
    if (this.#running.size === 0) this.#unroute?.();
  }

  async #start(
    role: Role,
    roster: Roster,
    allStarted: Promise<void>,
    sitePeers: BrokerDeps['sitePeers'],
  ): Promise<Part> {
    const config = this.#configs[role];
    const log = this.#log.child({ part: role });
    switch (role) {
      case 'store': {
        const address = brokerAddressOf(this.#configs);
        const broker = address === undefined ? undefined : openBrokerChannel(address, this.#accept);
        const store = await startStoreThread({ config, level: log.level, broker }, this.#onFatal);
        this.pingStore = store.ping;
        return store;
      }
      case 'gateway':
        return startNodeGateway(config, roster, log, { ...this.services, network: this.network });
      case 'broker': {
        const { brokerConfigSchema, startBroker } = await import('../broker/index.ts');
        return startBroker(brokerConfigSchema.parse(config), log, allStarted, sitePeers);
      }
      case 'console': {
        const { consoleConfigSchema, startConsole } = await import('../dashboards/index.ts');
        return startConsole(consoleConfigSchema.parse(config), { clock, log, startedMs: this.#startedMs });
      }
    }
  }
}

/** The host:port by which the other parts know this node's broker. */
function brokerAddressOf({ broker }: PartConfigs): string | undefined {
  const listen = broker?.['listen'] as { host: string; port: number } | undefined;
  return listen && hostPort(isWildcard(listen.host) ? '127.0.0.1' : listen.host, listen.port);
}

/** Like Promise.all, but waits for every promise to settle before it rejects. */
async function allFinished(work: Promise<void>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}

async function startNodeGateway(
  raw: unknown,
  roster: Roster,
  log: Logger,
  services: Partial<GatewayDeps>,
): Promise<Part> {
  const { gatewayConfigSchema } = await import('../gateway/config.ts');
  const { startGateway } = await import('../gateway/gateway.ts');
  const { forceSoleVoter } = await import('../gateway/cluster/consensus/index.ts');
  const config = gatewayConfigSchema.parse(raw);
  log.level = config.log.level;
  const gone = removedParts(roster, 'gateway');
  if (config.agreement?.driver === 'raft' && gone.length > 0 && activeNodes(roster, 'gateway').length === 1) {
    const { salvageConsensus } = await import('../gateway/cluster/bootstrap/index.ts');
    const address = config.agreement.members[0]?.address ?? '';
    await salvageConsensus({ dataDir: config.dataDir, name: config.id, address, gone, clock, log });
    // Only log a failure, because the gateway can ingest readings even with a damaged Raft log.
    await forceSoleVoter({ directory: join(config.dataDir, 'consensus'), name: config.id, gone }, clock).catch(
      (error: unknown) => log.error({ reason: messageOf(error) }, 'failed to drop removed nodes from the Raft log'),
    );
  }
  const piInstaller = async () => (await import('../firmware-shim/flash/pi-installer.ts')).piInstaller;
  return startGateway(config, { clock, random: systemRandom(), log, piInstaller, ...services });
}

async function startStoreThread(
  settings: StoreThreadSettings,
  onFatal: (error: unknown) => void,
): Promise<Part & { ping(): boolean }> {
  const { port1, port2: localPort } = new MessageChannel();
  const transferList = settings.broker ? [localPort, settings.broker.port] : [localPort];
  const options = { name: 'store', workerData: { ...settings, localPort }, transferList };
  const worker = new Worker(new URL('store-thread.ts', import.meta.url), options);
  const exited = new Promise((resolve) => worker.once('exit', resolve));
  const [message] = (await once(worker, 'message')) as [ChildMessage];
  if (message.type === 'failed') throw new LatticeError(message.code, `store: ${message.detail}`);
  worker.on('error', onFatal);
  LocalStore.attach((message.detail as { url: string }).url, port1);
  let [hasAnswered, isStopped] = [true, false];
  worker.on('message', () => (hasAnswered = true));
  return {
    ping() {
      if (isStopped || !hasAnswered) return isStopped;
      hasAnswered = false;
      worker.postMessage('ping');
      return true;
    },
    async stop() {
      worker.postMessage('stop');
      await exited;
      isStopped = true;
    },
  };
}
