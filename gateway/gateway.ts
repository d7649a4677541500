import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { FastifyInstance } from 'fastify';
import { followAccounts } from '../core/accounts/index.ts';
import { Authenticator, derivedPassword } from '../core/auth/index.ts';
import { useEncryption } from '../core/encryption/index.ts';
import { codeOf, ERROR_CODES, messageOf } from '../core/errors/index.ts';
import { damageProblems, makePrivateDirectory } from '../core/files/index.ts';
import { explainMessage, withRules } from '../core/inputs/index.ts';
import { hostPort, tlsUrl } from '../core/net/index.ts';
import { listenError, type Service } from '../core/process/index.ts';
import {
  FEED_REQUEST_TOPIC,
  FEED_RESPONSE_TOPIC,
  type GatewayStatus,
  HEALTH_INTERVAL_MS,
  HOME_ASSISTANT_STATUS_TOPIC,
  meshTopic,
  parseMeshTopic,
  parseShardTopic,
  SHARD_COUNT,
  shardPreference,
  shardsOwnedBy,
  sumAccounts,
} from '../core/protocol/index.ts';
import { delay, repeat, type TimeDoubt, type Timer } from '../core/time/index.ts';
import { secureApp, trustConfigured } from '../core/tls/index.ts';
import { type DurableLog, openLog } from '../core/wal/index.ts';
import { SiteInputs } from './admin/index.ts';
import { type AlertService, fillAlertMetrics } from './alerts/index.ts';
import {
  adminRoutes,
  automationRoutes,
  boardRoutes,
  createApi,
  decodeRoutes,
  deviceRoutes,
  editRoutes,
  exportRoutes,
  inputRoutes,
  isStoredNumber,
  metricRoutes,
  prometheusRoutes,
  storeRoutes,
} from './api/index.ts';
import { GatewayTopics } from './clock-sync/time-topics.ts';
import { withMembership } from './cluster/membership/index.ts';
import { brokersOf, type GatewayConfig, withStoreAccount } from './config.ts';
import { SharedStore } from './devices/live-state/index.ts';
import { inputProblems } from './devices/registry/index.ts';
import { gatewayHealth } from './health.ts';
import { asGroup, copyTargets, createStore, type TimeSeriesStore } from './outputs/index.ts';
import { LOW_WEAR, logOptionsOf, unknownRecordFormat } from './pipeline/buffer/index.ts';
import { type Recovered, recover } from './pipeline/checkpoint/index.ts';
import { DeadLetterStore } from './pipeline/dead-letters/index.ts';
import { FeedClient } from './pipeline/feed/index.ts';
import { MeshClient, watchOffDelays } from './pipeline/ingest/index.ts';
import { SiteInspector } from './pipeline/trace/index.ts';
import { decodeOptionsOf } from './wiring/device-notes.ts';
import {
  type AutomationParts,
  bufferDirectoryOf,
  checkGatewayFormats,
  createAlerts,
  createFormulas,
  createInputParts,
  createSiteMetrics,
  EditParts,
  FleetParts,
  followPolledDevices,
  type GatewayDeps,
  type InputParts,
  type PollingParts,
  progressFileOf,
  Readings,
  renamedShadows,
  ShardParts,
  SiteParts,
  startAutomations,
} from './wiring/index.ts';

const SUBSCRIBE_TIMEOUT_MS = 5_000;
/** Topic kinds that are fetched from the brokers' feed. Only messages in the legacy journal format 1 still arrive by subscription. */
const FED_KINDS = new Set(['state', 'backfill', 'gap', 'linkgap']);
/** Clock states in which this gateway's time may be behind, so it cannot reject a device's timestamp as being in the future. */
const UNKNOWN_TIME = new Set<TimeDoubt | undefined>(['implausible', 'behind']);

export interface GatewayService extends Service {
  agreement: SiteParts['agreement'];
  automations: Pick<AutomationParts['engine'], 'suspend' | 'resume'> | undefined;
}

/** Starts a gateway, which buffers the readings of its shards and copies them to the store. */
export async function startGateway(given: GatewayConfig, deps: GatewayDeps): Promise<GatewayService> {
  const config = withStoreAccount(given);
  await useEncryption(config);
  trustConfigured(config.tls);
  await makePrivateDirectory(config.dataDir);
  await checkGatewayFormats(config);
  const buffer = await openLog(
    { directory: bufferDirectoryOf(config), ...logOptionsOf(config.buffer), checkRecord: unknownRecordFormat },
    { clock: deps.clock },
  );
  if (config.buffer.wear === 'low') deps.log.info(LOW_WEAR);
  try {
    for (const gap of buffer.gaps) deps.log.error({ code: 'BUFFER_DAMAGED', ...gap }, ERROR_CODES.BUFFER_DAMAGED.what);
    const recovered = await recover(progressFileOf(config), buffer, deps.log);
    const letters = await DeadLetterStore.open({ directory: join(config.dataDir, 'dead-letters'), clock: deps.clock });
    return await new Gateway(config, deps, buffer, recovered, letters).start();
  } catch (error) {
    await buffer.close();
    throw error;
  }
}

class Gateway {
  readonly #config: GatewayConfig;
  readonly #deps: GatewayDeps;
  readonly #buffer: DurableLog;
  readonly #startedMs: number;
  /** The store for queries: a single store, or a client for its group. */
  readonly #store: TimeSeriesStore;
  /** The replication targets, starting with the primary store or its group's members. */
  readonly #copies: readonly TimeSeriesStore[];
  readonly #site: SiteParts;
  readonly #fleet: FleetParts;
  readonly #declarations: SharedStore;
  readonly #inputs: InputParts;
  readonly #readings: Readings;
  readonly #client: MeshClient;
  readonly #feedClient: FeedClient;
  /** This gateway's shards under static sharding. */
  readonly #fixedShards: number[];
  readonly #authenticator: Authenticator;
  readonly #accounts: ReturnType<typeof followAccounts>;
  readonly #timeTopic: string;
  readonly #topics: GatewayTopics;
  /** Undefined under static sharding. */
  #shards: ShardParts | undefined;
  #inspector: SiteInspector | undefined;
  #alerts: AlertService | undefined;
  #edits: EditParts | undefined;
  #offDelays: { stop(): void } | undefined;
  #formulaTasks: { stop(): void } | undefined;
  #automations: AutomationParts | undefined;
  #polling: PollingParts | undefined;
  #health: Timer | undefined;
  #stopping: Promise<void> | undefined;

  constructor(
    config: GatewayConfig,
    deps: GatewayDeps,
    buffer: DurableLog,
    recovered: Recovered,
    letters: DeadLetterStore,
  ) {
    const { clock, random, log } = deps;
    this.#config = config;
    this.#deps = deps;
    this.#buffer = buffer;
    this.#startedMs = clock.monotonicMs();
    this.#authenticator = new Authenticator({ ...config, clock });
    const { directory } = this.#authenticator;
    this.#accounts = followAccounts({ ...config, directory, brokers: brokersOf(config.broker), clock, log });
    this.#store = createStore(config.store, { clock });
    const asked = copyTargets(config.store, this.#store, { clock });
    this.#copies = [...asked, ...config.copies.map((copy) => createStore(copy, { clock }))];
    this.#timeTopic = meshTopic(config.site, config.id, 'time');
    this.#site = new SiteParts(config, deps);
    this.#topics = new GatewayTopics({
      isUp: () => this.#client.isUp,
      publish: (topic, payload) => this.#client.publish(topic, payload, { qos: 0, retain: false }),
    });
    this.#fleet = new FleetParts({
      config,
      deps,
      site: this.#site,
      publish: (topic, payload) => this.#topics.publish(topic, payload),
      publishQos1: (topic, payload) => this.#client.publish(topic, payload, { qos: 1, retain: false }),
      buffer,
      takenPosition: () => {
        // Syncs the buffer whenever statistics are saved; otherwise readings lost in a crash would be counted again on
        // redelivery.
        void this.#readings.buffer.sync();
        return this.#readings.intake.takenPosition;
      },
      owns: (shard) => this.#shards === undefined || this.#shards.service.roles.of(shard) === 'owner',
    });
    this.#fixedShards = shardsOwnedBy(config.id, config.members);
    this.#feedClient = new FeedClient(
      clock,
      (payload) => this.#client.publish(FEED_REQUEST_TOPIC, payload, { qos: 0, retain: false }),
      () => this.#client.localFeed,
    );
    this.#declarations = new SharedStore(this.#site.meshClock);
    this.#inputs = createInputParts(
      config.inputs,
      this.#declarations,
      this.#site.meshClock,
      () => this.#readings.intake.addedRules,
    );
    this.#readings = new Readings({
      config,
      deps,
      buffer,
      recovered,
      letters,
      meshClock: this.#site.meshClock,
      stores: this.#copies,
      asked: asked.length,
      reader: this.#store,
      group: asGroup(this.#store),
      knowsTime: () => this.#site.knowsTime && !UNKNOWN_TIME.has(this.#site.timeTrust.doubt()),
      publish: async (topic, payload, retain, qos = 1) => {
        const isUnwanted = qos === 0 && !retain && this.#client.localFeed?.hasSubscribers(topic) === false;
        if (!isUnwanted) await this.#client.publish(topic, payload, { qos, retain });
      },
      isInUse: (topic) => {
        const { localFeed } = this.#client;
        return localFeed === undefined || localFeed.hasSubscribers(topic) || localFeed.hasRetained(topic);
      },
      devices: this.#fleet,
      inputs: this.#inputs.decode,
      declarations: this.#declarations,
      feedClient: this.#feedClient,
      owns: (shard) => this.#owns(shard),
      beforeCommit: () => this.#shards?.watermarks.publish(),
    });
    this.#client = new MeshClient({
      clock,
      log,
      random: random.fork('brokers'),
      brokers: brokersOf(config.broker),
      tls: config.tls,
      gatewayId: config.id,
      password: derivedPassword(config.siteKey, 'gateway', config.id),
      shards: this.#fixedShards,
      onSubscribed: (shards) => {
        this.#shards?.service.subscribed(shards);
        this.#readings.feed.restart();
      },
      onClosed: () => this.#feedClient.disconnected(),
      filters: [HOME_ASSISTANT_STATUS_TOPIC, this.#timeTopic, ...this.#fleet.topics],
      take: (topic, payload) => this.#take(topic, payload),
    });
  }

  async start(): Promise<GatewayService> {
    const { clock } = this.#deps;
    await this.#readings.saveProgress();
    await this.#readings.retimer.open();
    const { recovered, replicator } = this.#readings;
    const missed = (): number => replicator.status().reduce((sum, store) => sum + store.missed, 0);
    await this.#site.open(this.#store, this.#topics, { touched: recovered.touched, missed, edits: this.#fleet.edits });
    await this.#fleet.open();
    if (this.#fleet.edits.edits.length > 0) {
      // The buffer may still hold readings that were deleted or renamed in the stores.
      replicator.skipDelivered();
      await this.#readings.saveProgress();
    }
    if (this.#fleet.shared !== undefined) this.#declarations.open(this.#fleet.shared);
    this.#fleet.followClockSteps(this.#readings.registry);
    await this.#openShards();
    this.#site.leaderTasks?.start();
    this.#alerts = createAlerts({
      automationProblems: () => this.#automations?.service.problems(),
      config: this.#config,
      deps: this.#deps,
      site: this.#site,
      fleet: this.#fleet,
      readings: this.#readings,
      stores: [this.#store, ...this.#copies.slice(this.#copies.length - this.#config.copies.length)],
      publish: (topic, payload) => this.#client.publish(topic, payload, { qos: 1, retain: false }),
      owns: (shard) => this.#owns(shard),
    });
    this.#alerts?.engine.start();
    const parts = {
      config: this.#config,
      deps: this.#deps,
      site: this.#site,
      fleet: this.#fleet,
      readings: this.#readings,
      accounts: this.#authenticator.directory,
    };
    this.#automations = await startAutomations({ ...parts, alerts: this.#alerts, decode: this.#inputs.decode });
    const { api, url } = await this.#listen();
    // Builds the URL from the bound address, since for a wildcard address Fastify's own URL names loopback.
    const { address, port } = api.server.address() as AddressInfo;
    this.#site.listens(`${this.#config.tls?.required ? 'https' : 'http'}://${hostPort(address, port)}`);
    this.#accounts.start();
    this.#client.start();
    this.#readings.start();
    this.#shards?.start();
    this.#readings.feed.start();
    // A broker that refuses this gateway's session still carries commands to polled switches.
    const isBrokerUp = (): boolean => this.#client.isUp || this.#automations?.effects.isConnected === true;
    this.#polling = followPolledDevices({ ...parts, isBrokerUp });
    this.#health = repeat(clock, HEALTH_INTERVAL_MS, () => this.#publishHealth());
    // Clients may publish once the gateway is ready, so wait for the subscription, but not indefinitely for an unreachable
    // broker.
    await Promise.race([this.#client.subscribed, delay(clock, SUBSCRIBE_TIMEOUT_MS)]);
    return {
      detail: { id: this.#config.id, http: url },
      agreement: this.#site.agreement,
      automations: this.#automations?.engine,
      stop: () => {
        this.#stopping ??= this.#stop(api);
        return this.#stopping;
      },
    };
  }

  /** Stops components in reverse dependency order. One failure does not keep the others from flushing. */
  async #stop(api: FastifyInstance): Promise<void> {
    this.#health?.cancel();
    this.#formulaTasks?.stop();
    this.#offDelays?.stop();
    const stops = [
      () => this.#automations?.stop(),
      () => this.#polling?.stop(),
      () => this.#inspector?.stop(),
      () => this.#edits?.stop(),
      () => this.#readings.feed.stop(),
      () => this.#readings.stream.stop(),
      () => this.#client.stop(),
      () => this.#alerts?.engine.stop(),
      () => this.#accounts.stop(),
      () => this.#shards?.stop(),
      () => this.#readings.stop(),
      () => api.close(),
      () => this.#fleet.stop(),
      () => this.#site.stop(),
      () => this.#buffer.close(),
      ...[this.#store, ...this.#copies].map((store) => () => store.close()),
    ];
    const errors: unknown[] = [];
    for (const stop of stops) {
      try {
        await stop();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  async #openShards(): Promise<void> {
    this.#shards = await ShardParts.open({
      config: this.#config,
      deps: this.#deps,
      site: this.#site,
      readings: this.#readings,
      client: this.#client,
    });
    if (this.#shards !== undefined) this.#client.setShards(this.#shards.service.wanted);
  }

  async #listen(): Promise<{ api: FastifyInstance; url: string }> {
    const { http, tls } = this.#config;
    const { registry, replicator } = this.#readings;
    this.#inspector = new SiteInspector({
      config: this.#config,
      clock: this.#site.meshClock,
      random: this.#deps.random.fork('trace'),
      log: this.#deps.log,
      watch: this.#readings.watch,
      feed: this.#feedClient,
      agreement: this.#site.agreement,
      owners: () =>
        this.#shards?.service.roles.entries.map(({ owner }) => owner) ??
        Array.from({ length: SHARD_COUNT }, (_, shard) => shardPreference(shard, this.#config.members)[0] ?? ''),
      lastSeenMs: (site, device) => this.#fleet.device(site, device, registry.get(site, device))?.lastSeenMs,
      pollOf: (site, device) => this.#fleet.device(site, device, registry.get(site, device))?.meta?.poll,
      unread: this.#inputs.unread,
    });
    const api = createApi({
      trace: this.#inspector,
      authenticator: this.#authenticator,
      status: () => this.#wholeStatus(),
      health: () => ({
        id: this.#config.id,
        brokerUp: this.#client.isUp,
        storeUp: replicator.isStoreUp,
        problems: this.#problems(),
      }),
      devices: () => this.#fleet.devices(registry.entries()),
      device: (site, device) => this.#fleet.device(site, device, registry.get(site, device)),
      timestampOf: (entry) => registry.timestampOf(entry),
      shared: this.#fleet.shared,
      query: (text) => this.#fleet.query(text),
      agreement: this.#site.agreement,
      author: this.#site.author,
      seen: (status) => withMembership(status, this.#site.membership?.status()),
      clock: this.#deps.clock,
      fillMetrics: (metrics) => {
        this.#site.fillMetrics(metrics);
        this.#fleet.fillMetrics(metrics);
        this.#readings.alerts.fillMetrics(metrics);
        fillAlertMetrics(metrics, this.#alerts?.engine.status());
      },
      fleet: this.#site.sites,
      shadows: this.#fleet.shadows && renamedShadows(this.#fleet.shadows, this.#config.site, this.#fleet.names),
      time: this.#site.timeService(),
      shards: this.#shards?.service,
      delivery: this.#readings,
      alerts: this.#alerts,
      jobs: this.#site.leaderTasks,
      artifacts: this.#site.artifacts,
      keys: this.#config,
      rollouts: this.#fleet.rollouts,
    });
    const { agreement, author, artifacts } = this.#site;
    const admin = {
      authenticator: this.#authenticator,
      config: this.#config,
      agreement,
      author,
      artifacts,
      backups: this.#site.leaderTasks?.backups,
      shared: this.#fleet.shared,
      clock: this.#deps.clock,
    };
    const { site, inputs } = this.#config;
    adminRoutes(api, admin);
    automationRoutes(api, this.#config, this.#automations?.service);
    const directory = this.#alerts?.engine.directory;
    prometheusRoutes(api, { site, clock: this.#site.meshClock, state: this.#fleet.state, registry, directory });
    storeRoutes(api, this.#config, this.#deps.clock);
    exportRoutes(api, {
      site,
      store: this.#config.store,
      timeZone: decodeOptionsOf(this.#config).timeZone,
      device: (name) => this.#fleet.device(site, name, registry.get(site, name)),
      setting: (name, metric) => this.#fleet.state?.settings.latest(`${site}/${name}`)?.settings.get(metric),
      calibrations: (name, metric) => this.#fleet.state?.settings.calibrations(`${site}/${name}`, metric) ?? [],
      clock: this.#site.meshClock,
    });
    deviceRoutes(
      api,
      admin,
      (device) => this.#fleet.device(site, device, registry.get(site, device)) !== undefined,
      this.#fleet.names,
      () => this.#fleet.devices(registry.entries()),
    );
    const boards = boardRoutes(api, admin, this.#fleet.names, (name) =>
      this.#fleet.device(site, name, registry.get(site, name)),
    );
    this.#edits = new EditParts({
      config: this.#config,
      deps: this.#deps,
      site: this.#site,
      fleet: this.#fleet,
      readings: this.#readings,
      moveHooks: [
        ({ from, to, by, kind }) => this.#alerts?.moveDevice(from, to, by, kind === 'merge'),
        ({ from, to, kind }) => this.#automations?.service.moveDevice(from, to, kind === 'merge'),
        ({ from, to, by }) => boards?.moveDevice(from, to, by),
      ],
      publish: (topic, payload) => this.#topics.publish(topic, payload),
      owns: (shard) => this.#owns(shard),
    });
    editRoutes(api, { service: this.#edits.service, log: this.#fleet.edits, names: this.#fleet.names }, admin);
    inputRoutes(api, this.#siteInputs(this.#inspector), admin);
    const metrics = createSiteMetrics(site, this.#fleet, this.#readings, this.#inspector, (name, metric) =>
      isStoredNumber({ site, store: this.#config.store, clock: this.#deps.clock }, name, metric),
    );
    const publishing = {
      site,
      clock: this.#site.meshClock,
      owns: (shard: number) => this.#owns(shard),
      publish: (topic: string, payload: string) => this.#client.publish(topic, payload, { qos: 1, retain: false }),
    };
    this.#offDelays = watchOffDelays(this.#declarations, publishing);
    const { formulas, tasks } = createFormulas(publishing, metrics, this.#fleet, this.#readings);
    this.#formulaTasks = tasks;
    metricRoutes(api, site, { metrics, formulas }, admin);
    decodeRoutes(
      api,
      () => withRules(inputs, this.#readings.intake.addedRules),
      decodeOptionsOf(this.#config),
      this.#site.meshClock,
      this.#declarations,
    );
    secureApp(api, tls, this.#deps.log);
    try {
      const url = await api.listen(http);
      return { api, url: tls?.required ? tlsUrl(url) : url };
    } catch (error) {
      throw listenError(error, http.host, http.port);
    }
  }

  #siteInputs(inspector: SiteInspector): SiteInputs {
    const { site, inputs: config } = this.#config;
    const clock = this.#site.meshClock;
    return new SiteInputs({
      config,
      clock,
      feed: this.#feedClient,
      unreadAtGateways: (sampled) => inspector.unread(sampled),
      fieldsOf: (name) => {
        const device = this.#fleet.device(site, name, this.#readings.registry.get(site, name));
        return device?.input === 'rule' ? [] : Object.keys(device?.metrics ?? {});
      },
      explain: (message, addedRules) =>
        explainMessage(
          { ...message, addedRules, receivedMs: Math.round(clock.wallMs()), isTrial: true },
          {
            ...decodeOptionsOf(this.#config),
            inputs: this.#inputs.decode,
            inputsConfig: withRules(config, addedRules),
          },
        ),
    });
  }

  #take(topic: string, payload: Uint8Array): Promise<void> | undefined {
    if (topic === FEED_RESPONSE_TOPIC) {
      this.#feedClient.deliver(payload);
      return undefined;
    }
    if (topic === this.#timeTopic) {
      this.#topics.deliver(this.#timeTopic, payload);
      return undefined;
    }
    if (topic === HOME_ASSISTANT_STATUS_TOPIC) {
      if (Buffer.from(payload).toString('utf8') === 'online') this.#readings.discovery.announceAll();
      else this.#readings.discovery.retainStates();
      return undefined;
    }
    return this.#fleet.take(topic, payload) ?? this.#takeOfShard(topic, payload);
  }

  #takeOfShard(topic: string, payload: Uint8Array): Promise<void> | undefined {
    const { intake } = this.#readings;
    const of = parseShardTopic(topic);
    if (of === undefined) return undefined;
    if (FED_KINDS.has(parseMeshTopic(of.topic)?.kind ?? '')) {
      return this.#shards?.mirrored.has(of.shard) ? undefined : intake.take(topic, payload);
    }
    if (!this.#owns(of.shard)) return undefined;
    const answer = this.#site.time?.answer(topic, payload);
    // Publishes the time response without a retry, since a device that gets none asks again.
    if (answer !== undefined) this.#topics.publish(answer.topic, Buffer.from(answer.payload));
    // A health report refused by a full buffer is dropped without closing the connection; the next follows in seconds.
    return intake.take(topic, payload).catch((error: unknown) => {
      this.#deps.log.debug({ code: codeOf(error), topic }, 'failed to buffer a report');
    });
  }

  #owns(shard: number): boolean {
    return this.#shards === undefined
      ? this.#fixedShards.includes(shard)
      : this.#shards.service.roles.of(shard) === 'owner';
  }

  #problems(): NonNullable<GatewayStatus['problems']> {
    const errors = [this.#readings.fault, this.#site.agreement?.failure].filter((error) => error !== undefined);
    return errors.map((error) => ({ code: codeOf(error), reason: messageOf(error) }));
  }

  #inputProblems(): NonNullable<GatewayStatus['problems']> {
    return [...this.#readings.registry.devices()].flatMap((live) => {
      if (live.meta?.inputs === undefined || !this.#owns(live.shard)) return [];
      const own = live.entry();
      return inputProblems(this.#fleet.device(own.site, own.device, own) ?? own);
    });
  }

  async #wholeStatus(): Promise<GatewayStatus> {
    const [agreement] = await Promise.all([this.#site.agreement?.status(), this.#readings.feed.refresh()]);
    const status = {
      ...this.#status(),
      delivery: this.#readings.delivery(),
      // The status lists more problems than /health, which has only those that a restart may fix.
      problems: [
        ...this.#problems(),
        ...this.#readings.retimer.problems(),
        ...(this.#automations?.service.problems() ?? []),
        ...(this.#polling?.service?.problems() ?? []),
        ...this.#inputProblems(),
        ...damageProblems(this.#config.dataDir),
        ...(this.#site.leaderTasks?.problems ?? []),
      ],
      alerts: this.#alerts?.engine.status(),
      polling: this.#polling?.service?.status(),
    };
    if (agreement === undefined) return status;
    return { ...status, agreement: withMembership(agreement, this.#site.membership?.status()) };
  }

  #status(): GatewayStatus {
    const { id, site } = this.#config;
    const { replicator, registry, latency } = this.#readings;
    const { time, membership } = this.#site;
    const state = this.#fleet.status();
    this.#readings.noteDrained();
    const sharding = this.#shards?.status();
    const repairs = this.#site.leaderTasks?.repairs ?? [];
    const { refusal } = this.#readings;
    const account =
      sharding === undefined
        ? this.#readings.account(this.#fixedShards)
        : sumAccounts([sharding.own, ...sharding.owned.map((owned) => owned.account)]);
    return {
      id,
      site,
      uptimeS: Math.round((this.#deps.clock.monotonicMs() - this.#startedMs) / 1000),
      brokerUp: this.#client.isUp,
      storeUp: replicator.isStoreUp,
      store: this.#store.name,
      stores: this.#readings.stores(),
      ...(repairs.length === 0 ? {} : { repairs }),
      deadLetters: this.#readings.letters.size,
      shards: sharding?.owned.map(({ shard }) => shard) ?? this.#fixedShards,
      devices: registry.size,
      account,
      written: { ...this.#readings.recovered.tally.written },
      ...(sharding === undefined ? {} : { sharding }),
      buffer: {
        readings: account.buffered,
        bytes: this.#buffer.bytes,
        lostPositions: lostPositions(this.#buffer),
        givenUp: this.#readings.givenUp,
        ...(refusal === undefined ? {} : { refuses: refusal }),
      },
      stream: this.#readings.stream.status(),
      latencyMs: latency.percentiles(),
      ...(membership === undefined ? {} : { membership: membership.status() }),
      ...(time === undefined ? {} : { time: time.status() }),
      ...(state === undefined ? {} : { state }),
    };
  }

  #publishHealth(): void {
    if (!this.#client.isUp) return;
    const health = gatewayHealth(this.#status(), Math.round(this.#site.meshClock.wallMs()));
    const topic = meshTopic(this.#config.site, this.#config.id, 'health');
    this.#client.publish(topic, JSON.stringify(health), { qos: 0, retain: true }).catch((error: unknown) => {
      this.#deps.log.warn({ reason: messageOf(error) }, 'failed to publish health');
    });
  }
}

function lostPositions(log: DurableLog): number {
  return log.gaps.reduce((total, { fromPosition, toPosition }) => total + toPosition - fromPosition + 1, 0);
}
