import { join } from 'node:path';
import type { Logger } from 'pino';
import { followAccounts } from '../../core/accounts/index.ts';
import { Authenticator, type Authority } from '../../core/auth/index.ts';
import { createInputs } from '../../core/inputs/index.ts';
import { type Liveness, livenessOf, type SilenceLimit } from '../../core/liveness/index.ts';
import type { DecodeOptions } from '../../core/protocol/index.ts';
import { type Clock, waitAtMost } from '../../core/time/index.ts';
import { editDevices, LabelMirror } from '../admin/index.ts';
import { type AdminApi, adminAccess, type Expiry, RequestAudit } from '../api/index.ts';
import type { Collections, Declaration } from '../collections/index.ts';
import { brokersOf, type GatewayConfig } from '../config.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import { SharedStore } from '../devices/live-state/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import { LatestFeed } from '../latest/index.ts';
import { asGroup, copyTargets, createStore, type TimeSeriesStore } from '../outputs/index.ts';
import { NameClaims, type ScratchStore, scratchStore } from '../pipeline/ingest/index.ts';
import { SiteInspector } from '../pipeline/trace/index.ts';
import type { LiveSettings } from '../settings/index.ts';
import { BrokerSession } from './broker-session.ts';
import { claimEvidence, noteMarkedSince } from './claim-evidence.ts';
import { ClusterParts } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import { decodeOptionsOf } from './device-notes.ts';
import { type DeviceDirectory, deviceDirectory } from './directory.ts';
import { Features } from './features.ts';
import { FleetParts } from './fleet.ts';
import { createInputParts, type InputParts } from './inputs.ts';
import { lateFromMs } from './late-writes.ts';
import { Readings, type ReadingsOptions } from './readings.ts';
import { Scopes } from './scopes.ts';
import type { ConnectedSites, Switches } from './services.ts';
import { ShardParts } from './shards.ts';
import { awaitBridgeRecords, sharedNames } from './shared-names.ts';

const SETTINGS_WAIT_MS = 5_000;

/** The services of one gateway, on which its features are built. Features get it after `open` and before `start`. */
export class Site {
  readonly config: GatewayConfig;
  readonly deps: GatewayDeps;
  readonly log: Logger;
  /** Its wallMs() is mesh time, the time that the site's nodes synchronize to. `deps.clock` has this machine's own time. */
  readonly clock: Clock;
  /** The site's name, present time zone and trusted accounts. */
  readonly decoding: DecodeOptions;
  readonly settings: LiveSettings;
  readonly features: Features;
  /** Each device's newest values, for the features that evaluate rules. */
  readonly latest: LatestFeed;
  readonly authenticator: Authenticator;
  /** The store for queries: a single store, or a client for its group. */
  readonly store: TimeSeriesStore;
  /** The extra outputs, which only receive readings. */
  readonly copies: readonly TimeSeriesStore[];
  readonly cluster: ClusterParts;
  readonly fleet: FleetParts;
  readonly broker: BrokerSession;
  /** What devices have declared about their messages, such as Home Assistant discovery. */
  readonly declarations: SharedStore;
  /** Like `declarations`, plus what was declared in messages that could not be stored. */
  readonly liveDeclarations: ScratchStore;
  readonly claims: NameClaims;
  /** The accounts of the remote bridges whose messages this process has decoded. */
  readonly bridges = new Set<string>();
  readonly inputs: InputParts;
  readonly readings: Readings;
  readonly devices: DeviceDirectory;
  readonly scopes: Scopes;
  readonly startedMs: number;
  shards!: ShardParts;
  /** Asks the site's other gateways and its brokers about a device or topic. Set by `open`. */
  inspector!: SiteInspector;
  /** Set by `open`. */
  requestAudit!: RequestAudit;
  /** Set by the hub feature as it starts. */
  connected: ConnectedSites | undefined;
  /** Set by the automations feature as it starts. */
  switches: Switches | undefined;
  /** Counts the readings that a retention deletes. Set by the problems feature as it starts. */
  expiry: Expiry | undefined;
  readonly #accounts: ReturnType<typeof followAccounts>;
  readonly #outputs: readonly TimeSeriesStore[];

  constructor(
    config: GatewayConfig,
    deps: GatewayDeps,
    files: Pick<ReadingsOptions, 'buffer' | 'recovered' | 'letters' | 'boot'>,
    collections: readonly Declaration[],
  ) {
    const { clock, log } = deps;
    const cluster = new ClusterParts(config, deps, collections);
    this.config = config;
    this.deps = deps;
    this.log = log;
    this.cluster = cluster;
    this.clock = cluster.meshClock;
    this.latest = new LatestFeed({
      site: config.site,
      clock: this.clock,
      entryOf: (device) => this.devices.entry(device),
      isTaken: (name, sinceMs) => this.fleet.names.moveOnto(name, sinceMs) !== undefined,
      log,
    });
    this.features = new Features(this.latest);
    this.settings = cluster.settings;
    this.decoding = decodeOptionsOf({ ...config, timeZone: this.settings.current.timeZone });
    this.settings.onChange(() => {
      this.decoding.timeZone = this.settings.current.timeZone;
    });
    this.startedMs = clock.monotonicMs();
    this.authenticator = new Authenticator({ ...config, clock });
    const { directory } = this.authenticator;
    this.#accounts = followAccounts({ ...config, directory, brokers: brokersOf(config.broker), clock, log });
    this.store = createStore(config.store, { clock });
    this.copies = config.copies.map((copy) => createStore(copy, { clock }));
    const asked = copyTargets(config.store, this.store, { clock });
    this.#outputs = [...asked, ...this.copies];
    this.fleet = new FleetParts({
      config,
      deps,
      cluster,
      broker: {
        send: (...message) => this.broker.send(...message),
        publish: (topic, payload) => this.broker.publish(topic, payload),
      },
      buffer: files.buffer,
      checkpointPosition: files.recovered.checkpointPosition,
      takenPosition: () => this.readings.intake.takenPosition,
      syncBuffer: () => this.readings.buffer.sync(),
      owns: (shard) => this.shards === undefined || this.owns(shard),
    });
    this.broker = new BrokerSession(this);
    this.declarations = new SharedStore(this.clock);
    this.liveDeclarations = scratchStore(this.declarations);
    this.decoding.sharedName = sharedNames(this);
    this.claims = new NameClaims(this.declarations, claimEvidence(this));
    this.inputs = createInputParts(config.inputs, this.declarations, this.clock, () => this.readings.intake.addedRules);
    this.readings = new Readings({
      ...files,
      config,
      deps,
      meshClock: this.clock,
      timeZoneAt: this.settings.timeZoneAt,
      stores: this.#outputs,
      asked: asked.length,
      reader: this.store,
      group: asGroup(this.store),
      // A gateway whose clock may be behind must not reject a device's timestamp as being in the future.
      knowsTime: () => cluster.knowsTime && !cluster.mayBeBehind,
      publish: this.broker.publish,
      isInUse: (topic) => this.broker.isInUse(topic),
      devices: this.fleet,
      features: this.features,
      latest: this.latest,
      isRemoteSite: (name) => this.connected?.has(name) === true,
      urgentShards: () => this.switches?.urgentShards(),
      inputs: this.inputs.decode,
      forkInputs: () => createInputs(config.inputs, this.liveDeclarations),
      claims: this.claims,
      sharedName: this.decoding.sharedName,
      declarations: this.declarations,
      accountsReady: (accounts, signal) => awaitBridgeRecords(this, accounts, this.#accounts.isBehind, signal),
      feedClient: this.broker.feed,
      owns: this.owns,
      beforeCommit: () => this.shards.watermarks.publish(),
    });
    const labels = new LabelMirror(() => ({ ...deps, group: cluster.agreement.coordinator }));
    this.devices = deviceDirectory(config.site, this.fleet, this.readings.live.registry, labels, directory);
    this.scopes = new Scopes(config.site, () =>
      !this.shards.settings.hasCopy ? undefined : { labels, settings: this.state.settings, names: this.fleet.names },
    );
  }

  /** Whether this gateway ingests the devices of a shard. */
  readonly owns = (shard: number): boolean =>
    this.shards?.settings.hasCopy === true && this.shards.service.roles.of(shard) === 'owner';

  /** A device's silence limit, and its state by that limit now. */
  livenessOf(entry: DeviceEntry): { silence: SilenceLimit; liveness: Liveness; overdue?: string[] } {
    const [{ site, device, lastSeenMs }, limits] = [entry, this.state.devices.limitsOf(entry)];
    const [silence, overdue] = [limits.whole, Object.keys(entry.metrics).filter((metric) => limits.isOverdue(metric))];
    const isAway = site === this.config.site && this.features.with('isAway').some((each) => each.isAway(device));
    return {
      silence,
      liveness: livenessOf({ lastSeenMs, silence, isAway }, this.clock.wallMs()),
      ...(overdue.length > 0 && { overdue }),
    };
  }

  /** The CRDT state that the gateways share. */
  get state(): FleetState {
    return this.fleet.state as FleetState;
  }

  get collections(): Collections {
    return this.cluster.collections;
  }

  /** What a route needs to check access and to write to the audit log. */
  get admin(): AdminApi {
    const { config, authenticator, cluster, deps } = this;
    return { config, authenticator, agreement: cluster.agreement, author: cluster.author, clock: deps.clock };
  }

  /** What a token's issuer is checked against. */
  get authority(): Authority {
    return { keys: this.config, directory: this.authenticator.directory };
  }

  /** Like `authority`, with the brokers' users, since this gateway's copy lags after it was offline. Rejects with UNREACHABLE. */
  currentAuthority(): Promise<Authority> {
    const { config: keys, deps } = this;
    return editDevices(adminAccess(keys).accountSite(), deps.clock, async ({ directory }) => ({ keys, directory }), {
      groups: ['users'],
    });
  }

  /** Loads the saved state and joins the other gateways. */
  async open(): Promise<void> {
    const { config, deps, cluster, fleet, readings, broker, devices } = this;
    const { recovered, replicator, checkpoints } = readings;
    // Saves a checkpoint before anything is appended. If the buffer was truncated, new records reuse log positions that the previous
    // checkpoint may list as already processed.
    await checkpoints.save();
    await readings.retimer.open();
    const missed = (): number => replicator.status().reduce((sum, store) => sum + store.missed, 0);
    await cluster.open(this.store, broker.topics, {
      touched: recovered.touched,
      missed,
      lateFromMs: (sinceMs) => lateFromMs(this, sinceMs),
      edits: fleet.edits,
    });
    this.requestAudit = new RequestAudit(this.admin, join(config.dataDir, 'audit-pending.json'), deps.log);
    await this.requestAudit.start();
    await fleet.open();
    this.state.devices.silentAfterMsOf = (site, device) =>
      site === config.site ? devices.labels.silentAfterMsOf(device) : undefined;
    if (fleet.edits.edits.length > 0) {
      // A newly added store skips the buffered records that the other stores already have, since those records may hold readings that have
      // since been deleted or renamed.
      replicator.skipDelivered();
      await checkpoints.save();
    }
    this.declarations.open(this.state.shared);
    noteMarkedSince(this);
    fleet.followClockSteps(readings.live.registry);
    this.shards = await ShardParts.open({
      config,
      deps,
      cluster,
      readings,
      shared: this.state.shared,
      client: broker.client,
    });
    broker.client.setShards(this.shards.service.wanted);
    cluster.leaderTasks.start();
    this.inspector = new SiteInspector({
      config,
      clock: this.clock,
      random: deps.random.fork('trace'),
      log: deps.log,
      watch: readings.watch,
      feed: broker.feed,
      agreement: cluster.agreement,
      owners: () => this.shards.service.roles.entries.map(({ owner }) => owner),
      lastSeenMs: (site, device) => devices.entryIn(site, devices.nameOf(device, site))?.lastSeenMs,
      pollOf: (site, device) => devices.entryIn(site, devices.nameOf(device, site))?.meta?.poll,
      unread: this.inputs.unread,
    });
  }

  /** Connects to a broker and begins to ingest. */
  async start(): Promise<void> {
    this.cluster.leaderTasks.startJobs();
    await this.shards.migrate(this);
    this.#accounts.start();
    this.broker.client.start();
    this.readings.start();
    const loaded = this.shards.start();
    this.readings.feed.start((unreachableMs) => this.shards.settings.mayFetch(unreachableMs));
    // Waits briefly for a new gateway to receive the site's settings, so that `lattice status` normally succeeds right after startup.
    if (!this.shards.settings.hasCopy) await waitAtMost(this.clock, SETTINGS_WAIT_MS, loaded);
  }

  /** Stops the features, and then the services in reverse dependency order. One failure does not keep the others from flushing. */
  async stop(closeApi: () => unknown): Promise<void> {
    const { features, readings } = this;
    const stops = [
      ...features.shutdown('stop'),
      () => this.inspector.stop(),
      () => readings.feed.stop(),
      () => readings.live.stream.stop(),
      () => this.broker.client.stop(),
      () => this.latest.stop(),
      ...features.shutdown('close'),
      () => this.devices.labels.stop(),
      () => this.#accounts.stop(),
      () => this.shards.stop(),
      () => readings.stop(),
      closeApi,
      () => this.requestAudit.stop(),
      () => this.fleet.stop(),
      () => this.cluster.stop(),
      () => readings.buffer.log.close(),
      ...[this.store, ...this.#outputs].map((store) => () => store.close()),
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
}
