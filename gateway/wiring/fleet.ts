import type { Registry } from 'prom-client';
import {
  type DeviceMeta,
  isShadowKind,
  parseMeshTopic,
  parseShardTopic,
  type StateStatus,
  shardOf,
} from '../../core/protocol/index.ts';
import type { DurableLog } from '../../core/wal/index.ts';
import { type Answer, answerQuery, parseQuery } from '../analytics/queries/index.ts';
import { countLeftOver, Gatherer, Statistics } from '../analytics/statistics/index.ts';
import { fillFieldMetrics, fillStatisticsMetrics } from '../api/index.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import { type GatewayConfig, otherSitesOf } from '../config.ts';
import { FleetState, SiteLink } from '../devices/live-state/index.ts';
import { CHANGE, type DeviceEntry, type DeviceRegistry, shiftLastSeenOnSteps } from '../devices/registry/index.ts';
import { outcomeIn, Rollouts } from '../devices/rollouts/index.ts';
import { ShadowService, type Shadows } from '../devices/shadows/index.ts';
import { DeviceNames, EditLog } from '../edits/index.ts';
import type { GatewayDeps } from './deps.ts';
import type { DeviceNotes } from './device-notes.ts';
import type { SiteParts } from './site.ts';

export interface FleetPartsOptions {
  config: GatewayConfig;
  deps: GatewayDeps;
  site: SiteParts;
  /** Publishes at QoS 0; the receiver requests lost messages again. */
  publish: (topic: string, payload: Buffer) => void;
  /** Publishes at QoS 1; rejects while the broker is unreachable. */
  publishQos1: (topic: string, payload: string) => Promise<void>;
  /** For recovering the statistics after a crash. */
  buffer: Pick<DurableLog, 'read' | 'durablePosition'>;
  takenPosition: () => number;
  owns: (shard: number) => boolean;
}

/** Wires the shared fleet state, which syncs over gateway connections within a site and over broker links between sites. */
export class FleetParts implements DeviceNotes {
  readonly edits: EditLog;
  readonly names: DeviceNames;
  readonly #options: FleetPartsOptions;
  readonly #siteLink: SiteLink;
  readonly #stopped = new AbortController();
  #state: FleetState | undefined;
  #shadows: ShadowService | undefined;
  #gatherer: Gatherer | undefined;
  #rollouts: Rollouts | undefined;

  constructor(options: FleetPartsOptions) {
    this.#options = options;
    const { config, deps, publish } = options;
    const { clock, log } = deps;
    this.edits = new EditLog(config.site);
    this.names = new DeviceNames(this.edits);
    this.#siteLink = new SiteLink({ site: config.site, others: otherSitesOf(config), publish, clock, log });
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

  /** Undefined without consensus. */
  get shadows(): Shadows | undefined {
    return this.#shadows?.shadows;
  }

  /** Undefined if this gateway has no storage for OTA update artifacts. */
  get rollouts(): Rollouts | undefined {
    return this.#rollouts;
  }

  get gatherer(): Gatherer | undefined {
    return this.#gatherer;
  }

  /** Call it after consensus and the clock are open. */
  async open(): Promise<void> {
    const { config, deps, site, buffer, takenPosition, owns } = this.#options;
    this.#state = await FleetState.open({
      ...deps,
      config: config.state,
      site: config.site,
      name: config.id,
      dataDir: config.dataDir,
      agreement: site.agreement,
      stamps: site.stamps,
      siteLink: this.#siteLink,
      isAlone: config.members.length === 1,
      isLowWear: config.buffer.wear === 'low',
      otherSites: otherSitesOf(config).map((other) => other.site),
    });
    this.#state.start();
    const { shared } = this.#state;
    this.edits.open(shared);
    this.#gatherer = new Gatherer({
      clock: site.meshClock,
      log: deps.log,
      shared,
      owns,
      position: takenPosition,
      isAlone: config.members.length === 1,
      isUnobserved: config.members.length === 1 && otherSitesOf(config).length === 0,
    });
    await countLeftOver(buffer, this.#gatherer);
    this.#gatherer.start();
    this.#startShadows(this.#state);
    this.#startRollouts(this.#state);
  }

  followClockSteps(registry: Pick<DeviceRegistry, 'devices'>): void {
    shiftLastSeenOnSteps({
      trust: this.#options.site.timeTrust,
      clock: this.#options.deps.clock,
      entries: () => registry.devices(),
      onShifted: (device) => this.#state?.noteValues(device, CHANGE.state),
      signal: this.#stopped.signal,
    });
  }

  /** Call it before stopping consensus. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await this.#rollouts?.stop();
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

  /** The whole fleet, most recently seen first. This gateway's own entries override the replicated ones. */
  devices(own: Iterable<DeviceEntry>): DeviceEntry[] {
    const entries = new Map<string, DeviceEntry>();
    for (const entry of this.#state?.devices.entries() ?? []) entries.set(`${entry.site}/${entry.device}`, entry);
    for (const each of own) {
      const entry = this.device(each.site, each.device, each);
      if (entry !== undefined) entries.set(`${entry.site}/${entry.device}`, entry);
    }
    return [...entries.values()].sort((one, other) => (other.lastSeenMs ?? 0) - (one.lastSeenMs ?? 0));
  }

  /** `own` is the device's entry in this gateway's registry. */
  device(site: string, device: string, own: DeviceEntry | undefined): DeviceEntry | undefined {
    if (this.#state === undefined) return own;
    return own === undefined ? this.#state.devices.get(site, device) : this.#state.devices.complete(own);
  }

  /** Throws QUERY_INVALID. */
  query(text: string): Answer {
    const query = parseQuery(text);
    this.#gatherer?.refresh();
    const { shared, devices } = this.#state as FleetState;
    return answerQuery(query, { statistics: new Statistics(shared), devices }, this.#options.site.meshClock.wallMs());
  }

  fillMetrics(registry: Registry): void {
    fillFieldMetrics(registry, this.#state?.fieldIssues ?? 0);
    if (this.#gatherer !== undefined) fillStatisticsMetrics(registry, this.#gatherer.leftOut);
  }

  status(): StateStatus | undefined {
    return this.#state?.status();
  }

  #startShadows({ shared, devices }: FleetState): void {
    const { config, deps, site, publishQos1, owns } = this.#options;
    const isOwner = (ofSite: string, device: string): boolean => owns(shardOf(ofSite, device));
    const { agreement, author, meshClock } = site;
    if (agreement === undefined || author === undefined) return;
    this.#shadows = new ShadowService({
      site: config.site,
      shared,
      agreement,
      author,
      isOwner,
      publish: publishQos1,
      otherSites: otherSitesOf(config).map((other) => other.site),
      isOffline: (of, device) => devices.get(of, this.names.nameOf(device) ?? device)?.availability === 'offline',
      clock: meshClock,
      random: deps.random.fork('shadows'),
      log: deps.log,
    });
    this.#shadows.start();
  }

  #startRollouts({ devices }: FleetState): void {
    const { config, deps, site } = this.#options;
    const { agreement, sites, artifacts, meshClock } = site;
    const shadows = this.#shadows?.shadows;
    if (agreement === undefined || sites === undefined || artifacts === undefined || shadows === undefined) return;
    this.#rollouts = new Rollouts({
      group: agreement.coordinator,
      sites,
      artifacts,
      clock: meshClock,
      log: deps.log,
      onLeadership: (listener) => agreement.onLeadership(listener),
      scope: `${config.site}/rollouts/${agreement.driver}`,
      outcomeOf: (device, plan, progress) => outcomeIn(shadows.records.reported(device).state, plan, progress),
      isOffline: (key) => {
        const [of = '', device = ''] = key.split('/');
        return devices.get(of, this.names.nameOf(device) ?? device)?.availability === 'offline';
      },
      devices: () => Array.from(devices.entries(), (entry) => `${entry.site}/${this.names.ownName(entry.device)}`),
    });
    this.#rollouts.start();
  }
}
