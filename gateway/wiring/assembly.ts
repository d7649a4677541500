import { join } from 'node:path';
import { Authenticator } from '../../core/auth/index.ts';
import { waitAtMost } from '../../core/base/time/index.ts';
import { createInputs } from '../../core/inputs/index.ts';
import { shardOf } from '../../core/protocol/index.ts';
import { livenessOf } from '../../core/protocol/liveness/index.ts';
import { followAccounts } from '../../core/site/accounts/index.ts';
import { editDevices, LabelMirror } from '../admin/index.ts';
import { adminAccess, RequestAudit } from '../api/index.ts';
import type { ConsensusConfig } from '../cluster/bootstrap/index.ts';
import { Collections, type Declaration } from '../collections/index.ts';
import { brokersOf, type GatewayConfig } from '../config.ts';
import { SharedStore } from '../devices/live-state/index.ts';
import { LatestFeed, storedHistory, windowTraits } from '../latest/index.ts';
import { Windows } from '../metrics/index.ts';
import { asGroup, copyTargets, createStore } from '../outputs/index.ts';
import { NameClaims, scratchStore } from '../pipeline/ingest/index.ts';
import { SiteInspector } from '../pipeline/trace/index.ts';
import { LiveSettings } from '../settings/index.ts';
import { BrokerSession } from './broker-session.ts';
import { claimEvidence, noteMarkedSince } from './claim-evidence.ts';
import { joinCluster } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import { decodeOptionsOf } from './device-notes.ts';
import { deviceDirectory } from './directory.ts';
import type { Features } from './features.ts';
import { FleetParts } from './fleet.ts';
import { createInputParts } from './inputs.ts';
import { lateFromMs } from './late-writes.ts';
import { LeaderTasks } from './leader-tasks.ts';
import { MeshTime } from './mesh-time.ts';
import { Readings } from './readings.ts';
import type { ReadingsOptions } from './readings-options.ts';
import { Scopes } from './scopes.ts';
import type { Services } from './services.ts';
import { ShardParts } from './shards.ts';
import { awaitBridgeRecords, sharedNames, trialName } from './shared-names.ts';
import { wholeStatus } from './status.ts';
import { FleetNotes, Naming, Ownership } from './subscriptions.ts';

const SETTINGS_WAIT_MS = 5_000;

interface AssemblyOptions {
  config: GatewayConfig;
  consensus: ConsensusConfig;
  deps: GatewayDeps;
  files: Pick<ReadingsOptions, 'buffer' | 'recovered' | 'letters' | 'boot'>;
  /** The collections that the features declare. */
  records: readonly Declaration[];
  /** None of them has started yet. */
  features: Features;
}

export interface Assembly {
  services: Services;
  /** The monotonic time at which the gateway began to start. */
  startedMs: number;
  /** Connects to a broker and begins to ingest. Call it once the features have started. */
  start(): Promise<void>;
  /** Stops the features, and then the services in reverse dependency order. One failure does not keep the others from flushing. */
  stop(closeApi: () => unknown): Promise<void>;
}

/** Builds the path of a reading, and what it needs before the gateway joins its cluster. Nothing connects or writes yet. */
function buildPipeline({ config, deps, files, features }: AssemblyOptions) {
  const meshTime = new MeshTime(deps.clock);
  const [{ clock }, { log }] = [meshTime, deps];
  const defaultZone =
    config.timeZone ?? config.defaultTimeZone ?? new Intl.DateTimeFormat().resolvedOptions().timeZone ?? 'UTC';
  const settings = new LiveSettings({ config, defaultZone, clock, log });
  const [notes, naming, ownership] = [new FleetNotes(config.site), new Naming(), new Ownership()];
  const { sharedName } = naming;
  const decoding = { ...decodeOptionsOf({ ...config, timeZone: settings.current.timeZone }), sharedName };
  settings.onChange(() => {
    decoding.timeZone = settings.current.timeZone;
  });
  const authenticator = new Authenticator({ ...config, clock: deps.clock });
  const { directory } = authenticator;
  const accounts = followAccounts({ ...config, directory, brokers: brokersOf(config.broker), clock: deps.clock, log });
  const store = createStore(config.store, { clock: deps.clock });
  const copies = config.copies.map((copy) => createStore(copy, { clock: deps.clock }));
  const asked = copyTargets(config.store, store, { clock: deps.clock });
  const outputs = [...asked, ...copies];
  const broker = new BrokerSession(config, deps);
  const declarations = new SharedStore(clock);
  const liveDeclarations = scratchStore(declarations);
  const claims = new NameClaims(declarations, naming);
  const bridges = new Set<string>();
  const inputs = createInputParts(config.inputs, declarations, clock, () => readings.intake.addedRules);
  const readings: Readings = new Readings({
    ...files,
    config,
    deps,
    meshClock: clock,
    timeZoneAt: settings.timeZoneAt,
    stores: outputs,
    asked: asked.length,
    reader: store,
    group: asGroup(store),
    // A gateway whose clock may be behind must not reject a device's timestamp as being in the future.
    knowsTime: () => meshTime.isKnown && !meshTime.mayBeBehind,
    publish: broker.publish,
    isInUse: (topic) => broker.isInUse(topic),
    devices: notes,
    features,
    isRemoteSite: (name) => features.get('connected')?.has(name) === true,
    urgentShards: () => features.get('switches')?.urgentShards(),
    inputs: inputs.decode,
    forkInputs: () => createInputs(config.inputs, liveDeclarations),
    claims,
    sharedName,
    declarations,
    accountsReady: (names, signal) =>
      awaitBridgeRecords({ deps, authenticator, bridges }, names, accounts.isBehind, signal),
    feedClient: broker.feed,
    owns: ownership.owns,
    beforeCommit: ownership.beforeCommit,
  });
  const basics = { config, clock, log, deps, meshTime, settings, authenticator, broker, store, copies };
  const services = { ...basics, decoding, inputs, declarations, liveDeclarations, claims, readings };
  return { services, notes, naming, ownership, accounts, bridges, outputs };
}

/** Builds a gateway's services in order, each from finished ones. It loads the saved state and joins the other gateways on the way. */
export async function assemble(options: AssemblyOptions): Promise<Assembly> {
  const { config, consensus, deps, records, features } = options;
  const startedMs = deps.clock.monotonicMs();
  const { services: early, notes, naming, ownership, accounts, bridges, outputs } = buildPipeline(options);
  const { clock, log, meshTime, settings, authenticator, broker, store, declarations, inputs, readings } = early;
  const [{ recovered, replicator, checkpoints }, { directory }] = [readings, authenticator];
  // Saves a checkpoint before anything is appended. If the buffer was truncated, new records reuse log positions that the previous
  // checkpoint may list as already processed.
  await checkpoints.save();
  await readings.retimer.open();

  const { topics } = broker;
  const cluster = await joinCluster({ config, consensus, deps, declarations: records, meshTime, settings, topics });
  const { agreement, author } = cluster;
  const group = agreement.coordinator;
  const collections = new Collections(records, { group, clock, author, keys: config });
  const admin = { config, authenticator, agreement, author, clock: deps.clock };
  const requestAudit = new RequestAudit(admin, join(config.dataDir, 'audit-pending.json'), log);
  await requestAudit.start();

  const fleet = await FleetParts.open({ ...early, cluster, notes, owns: ownership.mayOwn });
  const { state, names, edits } = fleet;
  notes.subscribe(fleet);
  const labels = new LabelMirror({ ...deps, group });
  const devices = deviceDirectory(config.site, fleet, readings.live.registry, labels, directory);
  state.devices.silentAfterMsOf = (site, device) => (site === config.site ? labels.silentAfterMsOf(device) : undefined);
  if (edits.edits.length > 0) {
    // A newly added store skips the buffered records that the other stores already have, since those records may hold readings that have
    // since been deleted or renamed.
    replicator.skipDelivered();
    await checkpoints.save();
  }
  declarations.open(state.shared);
  const known = { ...early, state, fleet, devices };
  naming.subscribe({ ...claimEvidence(known), sharedName: sharedNames(known) });
  noteMarkedSince(known);
  fleet.followClockSteps();
  const isTaken = (name: string, sinceMs: number): boolean => names.moveOnto(name, sinceMs) !== undefined;
  const history = storedHistory({ ...config, clock }, readings, store.volatility);
  const windows = new Windows({
    clock,
    history,
    timeZone: () => settings.current.timeZone,
    traitsOf: (device, field) => windowTraits(field, devices.entry(device)),
    isLocal: (device) => ownership.mayOwn(devices.live(device)?.shard ?? shardOf(config.site, devices.ownName(device))),
  });
  state.settings.onChange((key) => windows.refill(key.slice(config.site.length + 1)));
  const latest = new LatestFeed({ site: config.site, clock, entryOf: devices.entry, isTaken, log, windows });
  readings.live.onOlder = (batch, index) => latest.noteOlder(batch, index);
  readings.live.onNewest.push((batch, index) => latest.note(batch, index));
  readings.onShardsLost.push((lost) => latest.forget(lost));
  features.add({ onEdit: (event) => latest.onEdit(event), close: () => history.close() });

  const shards = await ShardParts.open({ ...early, cluster, shared: state.shared, client: broker.client });
  ownership.subscribe(shards);
  broker.client.setShards(shards.service.wanted);
  const leaderTasks = new LeaderTasks({
    ...deps,
    config,
    agreement,
    author,
    store,
    edits,
    settings,
    suspicions: cluster.membership,
    touched: recovered.touched,
    missed: () => replicator.status().reduce((sum, each) => sum + each.missed, 0),
    lateFromMs: (sinceMs) => lateFromMs(known, sinceMs),
    meshClock: clock,
    timeTrust: meshTime.trust,
  });
  leaderTasks.start();
  const entryOf = (site: string, device: string) => devices.entryIn(site, devices.nameOf(device, site));
  const inspector = new SiteInspector({
    config,
    clock,
    log,
    agreement,
    random: deps.random.fork('trace'),
    watch: readings.watch,
    feed: broker.feed,
    owners: () => shards.service.roles.entries.map(({ owner }) => owner),
    lastSeenMs: (site, device) => entryOf(site, device)?.lastSeenMs,
    pollOf: (site, device) => entryOf(site, device)?.meta?.poll,
    unread: inputs.unread,
  });

  const running = { ...known, cluster, shards, leaderTasks, features };
  const services: Services = {
    ...running,
    collections,
    admin,
    requestAudit,
    latest,
    inspector,
    owns: ownership.owns,
    scopes: new Scopes(config.site, { labels, settings: state.settings, names, gate: shards.settings }),
    authority: { keys: config, directory },
    currentAuthority: () =>
      editDevices(
        adminAccess(config).accountSite(),
        deps.clock,
        async ({ directory }) => ({ keys: config, directory }),
        {
          groups: ['users'],
        },
      ),
    trialName: (device, login) => trialName({ ...known, bridges }, device, login),
    status: (how) => wholeStatus(running, startedMs, how),
    livenessOf(entry) {
      const [{ site, device, lastSeenMs }, limits] = [entry, state.devices.limitsOf(entry)];
      const silence = limits.whole;
      const isAway = site === config.site && features.with('isAway').some((each) => each.isAway(device));
      const liveness = livenessOf({ lastSeenMs, silence, isAway }, clock.wallMs());
      return { silence, liveness };
    },
  };
  return {
    services,
    startedMs,
    async start() {
      leaderTasks.startJobs();
      await shards.migrate(config, deps);
      accounts.start();
      broker.start({ fleet, readings, shards, time: cluster.time });
      readings.start();
      const loaded = shards.start();
      readings.feed.start((unreachableMs) => shards.settings.mayFetch(unreachableMs) && state.profiles.isLoaded);
      // Waits briefly for a new gateway to receive the site's settings, so that `lattice status` normally succeeds right after startup.
      if (!shards.settings.hasCopy) await waitAtMost(clock, SETTINGS_WAIT_MS, loaded);
    },
    stop: (closeApi) =>
      runAll([
        ...features.shutdown('stop'),
        ...stopsOf(inspector, readings.feed, readings.live.stream, broker.client, latest),
        ...features.shutdown('close'),
        ...stopsOf(labels, accounts, shards, readings),
        closeApi,
        ...stopsOf(
          requestAudit,
          fleet,
          settings,
          leaderTasks,
          cluster.sites,
          cluster.time,
          cluster.membership,
          agreement,
        ),
        ...[readings.buffer.log, store, ...outputs].map((each) => () => each.close()),
      ]),
  };
}

const stopsOf = (...parts: { stop(): unknown }[]): (() => unknown)[] => parts.map((part) => () => part.stop());

/** Runs the steps in order, and then throws the first error. */
async function runAll(steps: (() => unknown)[]): Promise<void> {
  const errors: unknown[] = [];
  for (const step of steps) await Promise.try(step).catch((error: unknown) => errors.push(error));
  if (errors.length > 0) throw errors[0];
}
