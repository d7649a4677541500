import type { Registry } from 'prom-client';
import type { QueryAnswer } from '../../core/operations/gateway.ts';
import { parseQuery } from '../../core/protocol/fleet-query/parser.ts';
import {
  type DeviceMeta,
  isShadowKind,
  parseMeshTopic,
  parseShardTopic,
  type StateStatus,
  shardOf,
} from '../../core/protocol/index.ts';
import type { DurableLog } from '../../core/wal/index.ts';
import { answerQuery } from '../analytics/queries/answer.ts';
import { countLeftOver, Gatherer, SERIES, Statistics, TOTALS } from '../analytics/statistics/index.ts';
import { fillFieldMetrics, fillStatisticsMetrics } from '../api/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import { type GatewayConfig, otherSitesOf } from '../config.ts';
import { FleetState, SiteLink } from '../devices/live-state/index.ts';
import { CHANGE, type DeviceRegistry, shiftLastSeenOnSteps } from '../devices/registry/index.ts';
import { ShadowService, type Shadows } from '../devices/shadows/index.ts';
import { DeviceNames, EditLog } from '../edits/index.ts';
import { EditFilter } from '../pipeline/edit-filter.ts';
import type { BrokerSession } from './broker-session.ts';
import type { ClusterParts } from './cluster.ts';
import type { GatewayDeps } from './deps.ts';
import type { DeviceNotes } from './device-notes.ts';

export interface FleetPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  cluster: ClusterParts;
  broker: Pick<BrokerSession, 'send' | 'publish'>;
  /** For recovering the statistics after a crash. */
  buffer: Pick<DurableLog, 'read' | 'durablePosition'>;
  checkpointPosition: number;
  takenPosition: () => number;
  syncBuffer: () => Promise<void>;
  owns: (shard: number) => boolean;
}

/** Wires the shared fleet state, which syncs over gateway connections within a site and over broker links between sites. */
export class FleetParts implements DeviceNotes {
  readonly edits: EditLog;
  readonly names: DeviceNames;
  readonly filter: EditFilter;
  readonly #options: FleetPartsOptions;
  readonly #siteLink: SiteLink;
  readonly #stopped = new AbortController();
  #state: FleetState | undefined;
  #shadows: ShadowService | undefined;
  #gatherer: Gatherer | undefined;

  constructor(options: FleetPartsOptions) {
    this.#options = options;
    const { config, deps, broker } = options;
    const { clock, log } = deps;
    this.edits = new EditLog(config.site);
    this.names = new DeviceNames(this.edits);
    this.filter = new EditFilter(config.site, this.edits, () => {
      const { peers = 0, reachable = 0 } = this.shared?.progress ?? {};
      return 2 * reachable < peers;
    });
    this.#siteLink = new SiteLink({
      site: config.site,
      others: otherSitesOf(config),
      publish: broker.send,
      clock,
      log,
    });
  }

  get topics(): string[] {
    return this.#siteLink.topics;
  }

  get state(): FleetState | undefined {
    return this.#state;
  }

  get shared(): SharedState | undefined {
    return this.#state?.shared;
  }

  get shadows(): Shadows {
    return (this.#shadows as ShadowService).shadows;
  }

  get gatherer(): Gatherer | undefined {
    return this.#gatherer;
  }

  /** Call it after consensus and the clock are open. */
  async open(): Promise<void> {
    const { config, deps, cluster, buffer, checkpointPosition, takenPosition, syncBuffer, owns } = this.#options;
    let synced: Promise<void> | undefined;
    this.#state = await FleetState.open({
      ...deps,
      config: config.state,
      site: config.site,
      name: config.id,
      dataDir: config.dataDir,
      agreement: cluster.agreement,
      stamps: cluster.stamps,
      siteLink: this.#siteLink,
      isAlone: config.members.length === 1,
      beforeSave: () => synced,
      lazyCollections: [SERIES, TOTALS],
      isLowWear: config.buffer.wear === 'low',
      otherSites: otherSitesOf(config).map((other) => other.site),
    });
    this.#state.start();
    const { shared } = this.#state;
    this.edits.open(shared);
    this.#gatherer = new Gatherer({
      clock: cluster.meshClock,
      log: deps.log,
      shared,
      owns,
      ownName: (row) => (row.site === config.site ? this.names.ownName(row.device) : row.device),
      position: () => {
        // Syncs the buffer before the device statistics are saved. Otherwise a crash could remove an already counted reading from the
        // buffer, and the reading would be counted again when the broker redelivers it.
        synced = syncBuffer();
        return takenPosition();
      },
      isAlone: config.members.length === 1,
      isUnobserved: config.members.length === 1 && otherSitesOf(config).length === 0,
    });
    await countLeftOver(buffer, this.#gatherer, checkpointPosition);
    this.#gatherer.start();
    this.#startShadows(this.#state);
  }

  followClockSteps(registry: Pick<DeviceRegistry, 'devices'>): void {
    shiftLastSeenOnSteps({
      trust: this.#options.cluster.timeTrust,
      clock: this.#options.deps.clock,
      entries: () => registry.devices(),
      onShifted: (device) => this.#state?.noteValues(device, CHANGE.state),
      signal: this.#stopped.signal,
    });
  }

  /** Call it before stopping consensus. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#shadows?.stop();
    this.#gatherer?.stop();
    await this.#state?.stop();
  }

  /** Resolves when the message may be acknowledged. Undefined unless it is a shadow or inter-site sync message. */
  take(topic: string, payload: Uint8Array): Promise<void> | undefined {
    // Device messages arrive on shard topics; inter-site messages do not.
    const ofDevice = parseShardTopic(topic)?.topic;
    if (ofDevice !== undefined && isShadowKind(parseMeshTopic(ofDevice)?.kind ?? '')) {
      return this.#shadows?.requests.take(ofDevice, payload) ?? Promise.resolve();
    }
    const parsed = ofDevice === undefined ? parseMeshTopic(topic) : undefined;
    if (parsed?.kind !== 'sync') return undefined;
    this.#siteLink.deliver(parsed.device, payload);
    return Promise.resolve();
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    this.#state?.noteAvailability(site, device, availability);
    if (availability === 'online') this.#shadows?.noteOnline(site, this.names.ownName(device));
  }

  noteMeta(site: string, device: string, meta: DeviceMeta): void {
    this.#state?.noteMeta(site, device, meta);
  }

  remove(site: string, device: string): void {
    this.#state?.remove(site, device);
  }

  /** Throws QUERY_INVALID. */
  query(text: string): QueryAnswer {
    const query = parseQuery(text);
    this.#gatherer?.refresh();
    const { shared, devices } = this.#state as FleetState;
    const { config, cluster } = this.#options;
    const statistics = new Statistics(shared, (site, device, atMs) =>
      site === config.site ? this.names.moveSince(device, atMs)?.to : undefined,
    );
    return answerQuery(query, { statistics, devices }, cluster.meshClock.wallMs());
  }

  fillMetrics(registry: Registry): void {
    fillFieldMetrics(registry, this.#state?.fieldIssues ?? 0);
    if (this.#gatherer !== undefined) fillStatisticsMetrics(registry, this.#gatherer.leftOut);
  }

  status(): StateStatus {
    return (this.#state as FleetState).status();
  }

  #startShadows({ shared, devices }: FleetState): void {
    const { config, deps, cluster, broker, owns } = this.#options;
    const isOwner = (ofSite: string, device: string): boolean => owns(shardOf(ofSite, device));
    const { agreement, author, meshClock } = cluster;
    this.#shadows = new ShadowService({
      site: config.site,
      shared,
      agreement,
      author,
      isOwner,
      sites: cluster.sites,
      publish: broker.publish,
      otherSites: otherSitesOf(config).map((other) => other.site),
      isOffline: (of, device) => devices.get(of, this.names.nameOf(device) ?? device)?.availability === 'offline',
      clock: meshClock,
      random: deps.random.fork('shadows'),
      log: deps.log,
    });
    this.#shadows.start();
  }
}
