import type { Registry } from 'prom-client';
import type { QueryAnswer } from '../../core/operations/gateway.ts';
import { parseQuery } from '../../core/protocol/fleet-query/parser.ts';
import { isShadowKind, parseMeshTopic, parseShardTopic, shardOf } from '../../core/protocol/index.ts';
import { answerQuery } from '../analytics/queries/answer.ts';
import { countLeftOver, Gatherer, SERIES, Statistics, TOTALS } from '../analytics/statistics/index.ts';
import { fillFieldMetrics, fillStatisticsMetrics } from '../api/index.ts';
import { type GatewayConfig, otherSitesOf } from '../config.ts';
import { FleetState, SiteLink } from '../devices/live-state/index.ts';
import { CHANGE, shiftLastSeenOnSteps } from '../devices/registry/index.ts';
import { ShadowService, type Shadows } from '../devices/shadows/index.ts';
import type { DeviceNames, EditLog } from '../edits/index.ts';
import type { EditFilter } from '../pipeline/edit-filter.ts';
import type { BrokerSession } from './broker-session.ts';
import type { Cluster } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import type { MeshTime } from './mesh-time.ts';
import type { Readings } from './readings.ts';

export interface FleetPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  cluster: Cluster;
  meshTime: MeshTime;
  broker: Pick<BrokerSession, 'send' | 'publish'>;
  readings: Readings;
  notes: Pick<FleetParts, 'edits' | 'names' | 'filter'>;
  owns: (shard: number) => boolean;
}

/** Wires the shared fleet state, which syncs over gateway connections within a site and over broker links between sites. */
export class FleetParts {
  readonly edits: EditLog;
  readonly names: DeviceNames;
  readonly filter: EditFilter;
  readonly state: FleetState;
  readonly gatherer: Gatherer;
  readonly shadows: Shadows;
  readonly #options: FleetPartsOptions;
  readonly #siteLink: SiteLink;
  readonly #shadows: ShadowService;
  readonly #stopped = new AbortController();

  static async open(options: FleetPartsOptions): Promise<FleetParts> {
    const { config, deps, cluster, meshTime, broker, readings, notes, owns } = options;
    const [{ site, members }, others] = [config, otherSitesOf(config)];
    const siteLink = new SiteLink({ ...deps, site, others, publish: broker.send });
    let synced: Promise<void> | undefined;
    const state = await FleetState.open({
      ...deps,
      config: config.state,
      site,
      name: config.id,
      dataDir: config.dataDir,
      agreement: cluster.agreement,
      stamps: meshTime.stamps,
      siteLink,
      isAlone: members.length === 1,
      beforeSave: () => synced,
      lazyCollections: [SERIES, TOTALS],
      isLowWear: config.buffer.wear === 'low',
      otherSites: others.map((other) => other.site),
    });
    state.start();
    notes.edits.open(state.shared);
    const gatherer = new Gatherer({
      clock: meshTime.clock,
      log: deps.log,
      shared: state.shared,
      owns,
      ownName: (row) => (row.site === site ? notes.names.ownName(row.device) : row.device),
      position: () => {
        // Syncs the buffer before the device statistics are saved. Otherwise a crash could remove an already counted reading from the
        // buffer, and the reading would be counted again when the broker redelivers it.
        synced = readings.buffer.sync();
        return readings.intake.takenPosition;
      },
      isAlone: members.length === 1,
      isUnobserved: members.length === 1 && others.length === 0,
    });
    await countLeftOver(readings.buffer.log, gatherer, readings.recovered.checkpointPosition);
    gatherer.start();
    const fleet = new FleetParts(options, siteLink, state, gatherer);
    fleet.#shadows.start();
    return fleet;
  }

  private constructor(options: FleetPartsOptions, siteLink: SiteLink, state: FleetState, gatherer: Gatherer) {
    const { config, deps, cluster, meshTime, broker, notes, owns } = options;
    [this.#options, this.#siteLink, this.state, this.gatherer] = [options, siteLink, state, gatherer];
    [this.edits, this.names, this.filter] = [notes.edits, notes.names, notes.filter];
    this.#shadows = new ShadowService({
      profiles: {
        isLoaded: () => state.profiles.isLoaded,
        settings: () => state.profiles.shadowSettings,
        of: (own) => state.profiles.shadowOf(this.names.nameOf(own) ?? own),
        devices: () => state.devices.lastSeen(options.config.site).map(([device]) => this.names.ownName(device)),
        onChange: (listener) => state.profiles.onChange((device) => listener(device && this.names.ownName(device))),
      },
      site: config.site,
      shared: state.shared,
      agreement: cluster.agreement,
      author: cluster.author,
      sites: cluster.sites,
      isOwner: (site, device) => owns(shardOf(site, device)),
      publish: broker.publish,
      otherSites: otherSitesOf(config).map((other) => other.site),
      isOffline: (of, device) =>
        state.devices.get(of, notes.names.nameOf(device) ?? device)?.availability === 'offline',
      clock: meshTime.clock,
      random: deps.random.fork('shadows'),
      log: deps.log,
    });
    this.shadows = this.#shadows.shadows;
  }

  followClockSteps(): void {
    shiftLastSeenOnSteps({
      trust: this.#options.meshTime.trust,
      clock: this.#options.deps.clock,
      entries: () => this.#options.readings.live.registry.devices(),
      onShifted: (device) => this.state.noteValues(device, CHANGE.state),
      signal: this.#stopped.signal,
    });
  }

  /** Call it before stopping consensus. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#shadows.stop();
    this.gatherer.stop();
    await this.state.stop();
  }

  /** Resolves when the message may be acknowledged. Undefined unless it is a shadow or inter-site sync message. */
  take(topic: string, payload: Uint8Array): Promise<void> | undefined {
    // Device messages arrive on shard topics; inter-site messages do not.
    const ofDevice = parseShardTopic(topic)?.topic;
    if (ofDevice !== undefined && isShadowKind(parseMeshTopic(ofDevice)?.kind ?? '')) {
      return this.#shadows.requests.take(ofDevice, payload);
    }
    const parsed = ofDevice === undefined ? parseMeshTopic(topic) : undefined;
    if (parsed?.kind !== 'sync') return undefined;
    this.#siteLink.deliver(parsed.device, payload);
    return Promise.resolve();
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    this.state.noteAvailability(site, device, availability);
    if (availability === 'online') this.#shadows.noteOnline(site, this.names.ownName(device));
  }

  /** Throws QUERY_INVALID. */
  query(text: string): QueryAnswer {
    const query = parseQuery(text);
    this.gatherer.refresh();
    const { shared, devices } = this.state;
    const { config, meshTime } = this.#options;
    const statistics = new Statistics(shared, (site, device, atMs) =>
      site === config.site ? this.names.moveSince(device, atMs)?.to : undefined,
    );
    return answerQuery(query, { statistics, devices }, meshTime.clock.wallMs());
  }

  fillMetrics(registry: Registry): void {
    fillFieldMetrics(registry, this.state.fieldIssues);
    fillStatisticsMetrics(registry, this.gatherer.leftOut);
  }
}
