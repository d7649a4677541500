import type { Duplex } from 'node:stream';
import type { AccountDirectory } from '../core/auth/index.ts';
import { damageProblems } from '../core/files/index.ts';
import { discoveryFilters } from '../core/inputs/index.ts';
import type { LocalFeed } from '../core/net/mqtt/index.ts';
import { listenError } from '../core/process/index.ts';
import { type BridgeState, type BrokerHealth, HEALTH_INTERVAL_MS, meshTopic } from '../core/protocol/index.ts';
import { repeat, type Timer } from '../core/time/index.ts';
import { Bridges } from './bridge/index.ts';
import type { BrokerConfig } from './config/config.ts';
import { WRITE_DELAYS_MS } from './config/ingest.ts';
import { Counters } from './counters.ts';
import { createFederation, type FederationOptions, type LinkFederation } from './federation/index.ts';
import { InputRules } from './feed/index.ts';
import { Balancer, clientUrls, followHealths, loopBusyMeter } from './load-balancing/index.ts';
import { HEALTH_WINDOWS, type HealthSources, measureHealth } from './monitoring/health.ts';
import { LinkGaps } from './monitoring/link-gaps.ts';
import { LossLog } from './monitoring/loss-log.ts';
import { MetricsServer } from './monitoring/metrics/server.ts';
import { MosquittoTopics } from './monitoring/mosquitto-topics.ts';
import { SocketTraffic } from './monitoring/socket-traffic.ts';
import { SystemTopics } from './monitoring/system-topics.ts';
import { DeviceWatch } from './monitoring/tracing/device-watch.ts';
import { announcerTest, permissionsOf } from './mqtt/auth/index.ts';
import { FastPath } from './mqtt/fast-path/fast-path.ts';
import {
  HOLD_MS,
  Ingress,
  LinkPacer,
  type Listeners,
  MessageRouter,
  MqttServer,
  OfflineSessions,
  openListeners,
  Roaming,
  ShareDispatch,
} from './mqtt/server/index.ts';
import { ShareRouter } from './mqtt/shared-subscriptions/index.ts';
import { type BrokerStore, renewIncarnation } from './persistence/journal/index.ts';
import type { BatchMessage, Session, ShareTarget, VolatileMessage } from './persistence/state/index.ts';
import { LostSessions } from './session-failover/index.ts';
import { clientIdOf } from './session-migration/index.ts';
import { BrokerBridgePort } from './wiring/bridge-port.ts';
import { type BrokerData, type BrokerDataDeps, openBrokerData } from './wiring/broker-data.ts';
import { BrokerFederationPort } from './wiring/federation-port.ts';
import { createFeed, type Feed } from './wiring/feed.ts';
import { lazyHttpInput } from './wiring/http-input.ts';
import { fireOrphanedWills, fireWill } from './wiring/orphaned-wills.ts';
import type { BrokerReplication } from './wiring/replication.ts';

export interface BrokerDeps extends BrokerDataDeps {
  /** Default: createFederation. */
  federate?: (options: FederationOptions) => LinkFederation;
}

export interface BrokerAddresses {
  id: string;
  host: string;
  port: number;
  wsPort: number | undefined;
  tlsPort?: number;
  linkPort: number | undefined;
  metricsPort: number | undefined;
}

export interface Broker {
  /** Valid once start() has resolved. */
  readonly addresses: BrokerAddresses;
  /** Ids of the other reachable brokers. */
  reachable(): readonly string[];
  /** Why devices should use another broker now; undefined if this one can acknowledge their messages. Cheap to call. */
  unavailableReason(): string | undefined;
  /** Whether another broker is known to accept devices. */
  hasAlternative(): boolean;
  /** Set it before stop(): whether the address that a client uses will soon be served again. If not, a switch gets its safe state. */
  willReconnect: (address: string, localAddress?: string) => boolean;
  /** Replaces `links.peers` without disconnecting clients. Messages that wait for a `removed` broker are discarded. */
  setPeers(peers: BrokerConfig['links']['peers'], removed: readonly string[]): void;
  /** Serves MQTT on a stream from this process, as on a socket. Undefined unless the broker is listening. */
  acceptInProcess(stream: Duplex): LocalFeed | undefined;
  /** In configuration order. */
  bridges(): BridgeState[];
  /** Throws PORT_TAKEN, DATA_LOCKED or DISK_FAILED. */
  start(): Promise<void>;
  /** Closes every connection, syncs and writes a checkpoint. Idempotent. */
  stop(): Promise<void>;
}

const SWEEP_INTERVAL_MS = 60_000;
/** With replication, a session counts as lost if no broker has adopted it in this time. */
const ADOPTION_MS_MAX = 20_000;
/** Caps a packet at this fraction (1/n) of the journal's size, because an oversized record would evict the whole journal. */
const PACKETS_IN_JOURNAL_MIN = 4;

export async function createBroker(config: BrokerConfig, deps: BrokerDeps): Promise<Broker> {
  // Logs show the id that the client sent, not its session key.
  const serializers = { clientId: (key: unknown) => (typeof key === 'string' ? clientIdOf(key) : key) };
  const log = deps.log.child({}, { serializers });
  const fittingBytes = Math.floor(config.journal.bytesMax / PACKETS_IN_JOURNAL_MIN);
  const limits = { ...config.limits, packetBytesMax: Math.min(config.limits.packetBytesMax, fittingBytes) };
  return new RunningBroker({ ...config, limits }, { ...deps, log }, await openBrokerData(config, deps));
}

class RunningBroker implements Broker {
  willReconnect: Broker['willReconnect'] = () => false;
  readonly #config: BrokerConfig;
  readonly #deps: BrokerDeps;
  readonly #store: BrokerStore;
  readonly #counters = new Counters(HEALTH_WINDOWS);
  readonly #messageRouter: MessageRouter;
  readonly #ingress: Ingress;
  readonly #server: MqttServer;
  readonly #roaming: Roaming;
  readonly #offline: OfflineSessions;
  readonly #lostSessions: LostSessions;
  readonly #federation: LinkFederation;
  readonly #replication: BrokerReplication | undefined;
  readonly #pacer: LinkPacer;
  readonly #feed: Feed;
  readonly #watch: DeviceWatch;
  readonly #bridges: Bridges;
  readonly #healthSources: HealthSources;
  readonly #balancer: Balancer;
  readonly #linkGaps: LinkGaps;
  readonly #lossLog: LossLog;
  readonly #systemTopics: SystemTopics;
  readonly #mosquittoTopics: MosquittoTopics;
  readonly #traffic = new SocketTraffic();
  readonly #directory: AccountDirectory;
  readonly #metrics: MetricsServer | undefined;
  readonly #timers: Timer[] = [];
  readonly #httpServer: ReturnType<typeof lazyHttpInput>;
  readonly #port: BrokerFederationPort;
  readonly #stopped = new AbortController();
  #listeners: Listeners | undefined;
  #stopping: Promise<void> | undefined;

  constructor(
    config: BrokerConfig,
    deps: BrokerDeps,
    { store, authenticator, incarnation, drainMark, wasDraining, replicate }: BrokerData,
  ) {
    const { clock, log } = deps;
    this.#config = config;
    this.#deps = deps;
    this.#store = store;
    store.queue.onCommit = (tookMs) => this.#counters.committed(tookMs);
    const messageRouter = new MessageRouter(store);
    this.#messageRouter = messageRouter;
    this.#lossLog = new LossLog({ journal: store.log, clock, log });
    messageRouter.onDropped = (session, dropped) => this.#lossLog.dropped(session, dropped);
    const shares = new ShareRouter<Session>({
      brokerId: config.id,
      groups: store.state.shares,
      clientIdOf: ({ clientId }) => clientId,
      isConnected: (session) => messageRouter.isConnected(session),
      loadOf: ({ queue }) => queue.size,
      shareNodes: (topic) => this.#federation.shareNodes(topic),
    });
    this.#linkGaps = new LinkGaps({
      brokerId: config.id,
      clock,
      publish: (gap, onRefused) => {
        const topic = meshTopic(config.site, config.id, 'linkgap');
        this.#ingress.publishOwn(topic, Buffer.from(JSON.stringify(gap)), { qos: 1, onRefused });
      },
    });
    const { siteKey, links } = config;
    this.#pacer = new LinkPacer({ messageRouter, clock, queueMessagesMax: config.limits.sessionQueueMessagesMax });
    const port = this.#createFederationPort(incarnation, shares);
    if (replicate !== undefined) port.gate = { onAdvanced: () => {} };
    this.#port = port;
    const federate = deps.federate ?? createFederation;
    this.#federation = federate({
      port,
      config: links,
      siteKey,
      clock,
      random: deps.random,
      log,
      limits: { backlogAgeMsMax: links.backlogAgeMsMax },
    });
    this.#replication = replicate?.({
      federation: this.#federation,
      port,
      evictClients: (reason) => this.#server.evictAll(reason),
      publishHealth: () => this.#listeners && this.#balancer.publishHealth(),
    });
    const dispatch = new ShareDispatch({ store, router: shares, counters: this.#counters, log });
    messageRouter.onOrphaned = (message, filter) => dispatch.orphaned(message, filter);
    messageRouter.onDetached = (session, isPersistent) => dispatch.memberGone(session, isPersistent);
    const isConnected = (account: string): boolean => this.#server.isConnected(account);
    const { directory } = authenticator;
    this.#directory = directory;
    const inputs = new InputRules({
      config,
      store,
      clock,
      permissionsOf: (user) => permissionsOf({ ...config, directory }, user),
    });
    this.#watch = new DeviceWatch({ config, directory, clock, isConnected, routeOf: inputs.routeOf });
    this.#feed = this.#createFeed(port, inputs, shares);
    const { ingress, hotPath } = this.#createPublishPaths(port, inputs, shares);
    this.#ingress = ingress;
    const { claimTimeoutMs, transferTimeoutMs } = config.sessions;
    const incarnationNow = (): string => port.incarnation;
    const moving = { incarnation: incarnationNow, store, messageRouter, clock, log, claimTimeoutMs, transferTimeoutMs };
    const offline = new OfflineSessions({
      config,
      store,
      ingress,
      clock,
      log,
      isClockSynced: this.#feed.isClockSynced,
    });
    this.#offline = offline;
    this.#roaming = new Roaming({ ...moving, offline, cluster: this.#federation });
    const graceMs = this.#replication === undefined ? 0 : ADOPTION_MS_MAX;
    this.#lostSessions = new LostSessions({ config, store, port, cluster: this.#federation, clock, log, graceMs });
    this.#server = this.#createServer(authenticator, hotPath);
    this.#httpServer = lazyHttpInput({
      config,
      authenticator,
      store,
      ingress,
      intake: this.#feed.intake,
      observer: this.#watch,
      counters: this.#counters,
      clock,
      log,
      onLogin: (identity) => this.#server.noteLogin(identity),
      isDraining: () => this.#balancer.isDraining,
      isStopping: () => this.#stopped.signal.aborted,
    });
    const bridgePort = new BrokerBridgePort({
      brokerId: config.id,
      siteKey,
      packetBytesMax: config.limits.packetBytesMax,
      store,
      messageRouter,
      ingress: this.#ingress,
    });
    this.#bridges = new Bridges({ configs: config.bridges, port: bridgePort, clock, random: deps.random, log });
    this.#healthSources = this.#createHealthSources();
    const publishSystem = (topic: string, payload: Buffer): void => messageRouter.publishSystem(topic, payload);
    this.#systemTopics = new SystemTopics(publishSystem);
    this.#mosquittoTopics = new MosquittoTopics(publishSystem);
    this.#balancer = this.#createBalancer({ drainMark, wasDraining }, publishSystem);
    this.#metrics = this.#createMetrics(authenticator);
  }

  #createFederationPort(incarnation: string, shares: ShareRouter<Session>): BrokerFederationPort {
    const config = this.#config;
    const deps = this.#deps;
    const store = this.#store;
    const messageRouter = this.#messageRouter;
    return new BrokerFederationPort({
      brokerId: config.id,
      incarnation,
      renewIncarnation: () => {
        // Reset the feed epoch too: a peer has seen a newer journal than this one, so feed offsets would be reused.
        store.state.feed.epoch = undefined;
        return renewIncarnation(config.dataDir, deps.random);
      },
      store,
      messageRouter,
      pacer: this.#pacer,
      shares,
      noteGap: (to, cause, count) => this.#linkGaps.note(to, cause, count),
    });
  }

  #createFeed(port: BrokerFederationPort, inputs: InputRules, shares: ShareRouter<Session>): Feed {
    const config = this.#config;
    const deps = this.#deps;
    const store = this.#store;
    const messageRouter = this.#messageRouter;
    const [directory, observer] = [this.#directory, this.#watch];
    return createFeed(config, {
      ...deps,
      inspect: (inquiry, topics, passesLinks) => observer.inspect(inquiry, topics, passesLinks),
      store,
      inputs,
      isAnnouncer: announcerTest({ ...config, directory }, discoveryFilters(config.inputs)),
      federation: this.#federation,
      copies: this.#replication?.copies,
      filters: port,
      isSubscribed: (topic) =>
        messageRouter.clean.match(topic).length + store.state.index.match(topic).length > 0 || shares.isShared(topic),
      onRefused: (error, messages) => {
        this.#counters.dropped += messages;
        this.#ingress.noteRefusal(error);
      },
    });
  }

  /** Creates the general PUBLISH handler (`ingress`) and, unless it is disabled, the fast path. */
  #createPublishPaths(
    port: BrokerFederationPort,
    inputs: InputRules,
    shares: ShareRouter<Session>,
  ): { ingress: Ingress; hotPath: FastPath | undefined } {
    const config = this.#config;
    const store = this.#store;
    const messageRouter = this.#messageRouter;
    const { clock, log } = this.#deps;
    const observer = this.#watch;
    const { recorder, relay } = this.#feed;
    const shared = {
      recorder,
      inputs,
      site: config.site,
      store,
      messageRouter,
      counters: this.#counters,
      clock,
      onVolatile: (message: VolatileMessage, targets?: readonly ShareTarget[]) => port.emitVolatile(message, targets),
      mustFollow: (topic: string) => this.#federation.mustFollow(topic),
      isWantedElsewhere: (topic: string) => this.#federation.isWanted(topic),
    };
    const ingress = new Ingress({
      ...shared,
      feed: relay,
      observer,
      brokerId: config.id,
      log,
      limits: config.limits,
      shares,
      onCommand: (identity, payload) => this.#balancer.command(identity, payload),
    });
    const isWanted = ({ retain, shares: targets, topic }: Pick<BatchMessage, 'retain' | 'shares' | 'topic'>): boolean =>
      retain || targets !== undefined || this.#federation.isWanted(topic);
    store.onPublished = (position, record) => {
      const messages = record.kind === 'batch' ? record.messages : [record];
      if (messages.some(isWanted)) port.noteWanted(position);
      for (const { qos, topic } of messages) if (qos === 0) port.emitJournalledVolatile(topic, position);
    };
    const onWanted = (position: number): void => port.noteWanted(position);
    const onRefused = (error: unknown): void => ingress.noteRefusal(error);
    const commandTopic = meshTopic(config.site, config.id, 'cmd');
    const own = {
      delaysMs: WRITE_DELAYS_MS[config.wear],
      commandTopic,
      observer,
      onWanted,
      onRefused,
      holdMs: HOLD_MS,
    };
    return { ingress, hotPath: config.hotPath ? new FastPath({ ...shared, shares, ...own }) : undefined };
  }

  #createServer(authenticator: BrokerData['authenticator'], hotPath: FastPath | undefined): MqttServer {
    const config = this.#config;
    const store = this.#store;
    const messageRouter = this.#messageRouter;
    const { clock, log } = this.#deps;
    return new MqttServer({
      authenticator,
      config,
      store,
      messageRouter,
      ingress: this.#ingress,
      intake: this.#feed.intake,
      observer: this.#watch,
      roaming: this.#roaming,
      offline: this.#offline,
      hasAlternative: () => this.hasAlternative(),
      serverReference: () => this.#balancer.serverReference(),
      counters: this.#counters,
      clock,
      log,
      interestSettled: () => this.#federation.interestSettled(config.links.interestWaitMsMax),
      isDraining: () => this.#balancer.isDraining,
      ...(hotPath && { openFastPath: (connection, stream) => hotPath.openFastPath(connection, stream) }),
    });
  }

  #createHealthSources(): HealthSources {
    const config = this.#config;
    const store = this.#store;
    const messageRouter = this.#messageRouter;
    const { clock } = this.#deps;
    const { monitor } = this.#feed;
    return {
      brokerId: config.id,
      startedMs: clock.monotonicMs(),
      clock,
      counters: this.#counters,
      server: this.#server,
      store,
      messageRouter,
      links: () => this.#federation.states(),
      streams: () => this.#federation.streams(),
      bridges: () => this.#bridges.states(),
      rssBytes: () => process.memoryUsage.rss(),
      loopBusy: loopBusyMeter(),
      isDraining: () => this.#balancer.isDraining,
      problems: () => [...damageProblems(config.dataDir), ...monitor.problems()],
      intake: () => monitor.state(),
      replication: () => this.#replication?.state(),
      urls: () => clientUrls({ ...this.addresses, advertise: config.listen.advertise, isTls: config.tls?.required }),
      limits: config.limits,
    };
  }

  #createBalancer(
    { drainMark, wasDraining }: Pick<BrokerData, 'drainMark' | 'wasDraining'>,
    publishSystem: (topic: string, payload: Buffer) => void,
  ): Balancer {
    const config = this.#config;
    const deps = this.#deps;
    const store = this.#store;
    const { clock, log } = this.#deps;
    return new Balancer({
      brokerId: config.id,
      site: config.site,
      clock,
      random: deps.random.fork('balance'),
      log,
      healths: followHealths(store.state.retained, config.site),
      publishHealth: () => this.#publishHealth(),
      publishSystem,
      publish: (topic, payload) => this.#ingress.publishOwn(topic, payload),
      drainableClients: () => this.#server.drainableClients(),
      wasDraining,
      remember: (isDraining) => drainMark.set(isDraining),
    });
  }

  #createMetrics(authenticator: BrokerData['authenticator']): MetricsServer | undefined {
    const config = this.#config;
    const deps = this.#deps;
    const store = this.#store;
    if (config.metrics === undefined) return undefined;
    // Give Prometheus scrapes their own event loop utilization meter, because each reading resets the meter's interval.
    const sources = { ...this.#healthSources, loopBusy: loopBusyMeter() };
    return new MetricsServer({
      tls: config.tls,
      log: deps.log,
      config: config.metrics,
      authenticator,
      health: () => measureHealth(sources),
      stamps: store.hlc,
      retained: () => store.state.retained.entries(),
      alive: () => ({ id: config.id, isDraining: this.#balancer.isDraining, journalFault: store.fault }),
    });
  }

  get addresses(): BrokerAddresses {
    const { id, listen } = this.#config;
    return {
      id,
      host: listen.host,
      port: this.#listeners?.port ?? listen.port,
      wsPort: this.#listeners?.wsPort,
      ...(this.#listeners?.tlsPort && { tlsPort: this.#listeners.tlsPort }),
      linkPort: this.#federation.listening()?.port,
      metricsPort: this.#metrics?.port,
    };
  }

  reachable(): readonly string[] {
    return this.#federation.reachable();
  }

  hasAlternative(): boolean {
    // The links of a broker that is cut off may still seem to be up.
    const silent = this.#replication?.silentPeers() ?? [];
    return this.#balancer.isAnyAvailable(this.reachable().filter((id) => !silent.includes(id)));
  }

  unavailableReason(): string | undefined {
    if (this.#balancer.isDraining) return 'it is draining';
    const replication = this.#replication?.state();
    if (replication?.canAcknowledge === false) return `it cannot make a second copy: ${replication.reason}`;
    return this.#store.fault && `it cannot write its journal (${this.#store.fault})`;
  }

  setPeers(peers: BrokerConfig['links']['peers'], removed: readonly string[]): void {
    this.#federation.setPeers?.(peers, removed);
    this.#replication?.setPeers(peers, removed);
    this.#lostSessions.check(removed);
  }

  acceptInProcess(stream: Duplex): LocalFeed | undefined {
    const connection = this.#listeners?.acceptInProcess(stream);
    return connection && this.#feed.localFeed(connection);
  }

  bridges(): BridgeState[] {
    return this.#bridges.states();
  }

  async start(): Promise<void> {
    const { clock, log } = this.#deps;
    this.#lossLog.damage();
    await this.#server.start();
    this.#offline.start();
    const policy = { ...this.#config, directory: this.#directory };
    const wills = { store: this.#store, ingress: this.#ingress, offline: this.#offline, policy };
    const failover = this.#replication?.keepSessions({
      ...this.#deps,
      ...wills,
      config: this.#config,
      port: this.#port,
      federation: this.#federation,
      copies: this.#replication.copies,
      peers: this.#replication.peers,
      roaming: this.#roaming,
      server: this.#server,
      directory: this.#directory,
      lostSessions: this.#lostSessions,
      fireWill: (will, stampMs) => fireWill(wills, will, stampMs),
      traffic: this.#traffic,
      stopped: this.#stopped.signal,
    });
    await fireOrphanedWills(wills, failover && ((clientId) => failover.rejoin.hold(clientId)));
    try {
      await this.#bridges.start();
      this.#replication?.start();
      // Start links before accepting clients, so that their messages are queued for the peers.
      await this.#startLinks();
      await this.#metrics?.start();
      this.#listeners = await openListeners({
        config: this.#config,
        clock,
        log,
        serve: (stream, address, certificate) => this.#server.serve(stream, address, certificate),
        observer: this.#watch,
        httpServer: this.#httpServer,
        onSocket: (socket) => this.#traffic.watch(socket),
        onRefused: () => {
          this.#counters.refused += 1;
        },
      });
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.#balancer.start();
    this.#feed.monitor.start(() => this.#balancer.publishHealth());
    this.#timers.push(
      repeat(clock, HEALTH_INTERVAL_MS, () => {
        this.#counters.rotate();
        this.#balancer.publishHealth();
        this.#linkGaps.flush();
        this.#lostSessions.check();
      }),
      repeat(clock, SWEEP_INTERVAL_MS, () => this.#sweep()),
    );
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  async #stop(): Promise<void> {
    for (const timer of this.#timers) timer.cancel();
    this.#feed.monitor.stop();
    this.#pacer.stop();
    this.#balancer.stop();
    this.#listeners?.refuse();
    this.#roaming.stop();
    this.#offline.stop();
    this.#lostSessions.stop();
    this.#stopped.abort();
    await this.#metrics?.stop();
    if (this.#replication !== undefined) {
      // Clients leave while the links are still up, so that none is acknowledged with one copy.
      await this.#bridges.stop();
      await this.#server.stop(this.willReconnect);
      await this.#replication.stop();
    }
    await this.#federation.stop();
    this.#linkGaps.flush();
    await this.#bridges.stop();
    await this.#server.stop(this.willReconnect);
    // Also closes sockets that never sent CONNECT, which the server does not track.
    await this.#listeners?.close();
    await this.#feed.stop();
    this.#watch.stop();
    await this.#store.close();
  }

  async #startLinks(): Promise<void> {
    const { listen } = this.#config.links;
    try {
      await this.#federation.start();
    } catch (error) {
      throw listen === undefined ? error : listenError(error, listen.host, listen.port);
    }
  }

  #publishHealth(): BrokerHealth {
    const health = measureHealth(this.#healthSources);
    const topic = meshTopic(this.#config.site, this.#config.id, 'health');
    this.#ingress.publishOwn(topic, Buffer.from(JSON.stringify(health)), { retain: true });
    this.#systemTopics.update(health);
    const offline = [...this.#store.state.sessions.values()].filter((each) => each.offlineSinceMs !== undefined).length;
    this.#mosquittoTopics.update(health, { ...this.#traffic.totals(), offline });
    return health;
  }

  async #sweep(): Promise<void> {
    const { clock, log } = this.#deps;
    this.#lossLog.damage();
    this.#store.state.retained.expire(clock.wallMs());
    this.#store.state.retained.forgetTombstones(clock.wallMs() - this.#config.limits.tombstoneAgeMsMax);
    try {
      await this.#offline.sweep();
    } catch (error) {
      log.warn({ error }, 'session expiry failed; retrying in a minute');
    }
  }
}
