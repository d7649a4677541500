import { hash } from 'node:crypto';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { codeOf, messageOf } from '../../../core/base/errors/index.ts';
import { recordDamage } from '../../../core/base/files/index.ts';
import type { Random } from '../../../core/base/random/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import { type DeviceMeta, deviceKey, isProbe, type StateStatus, type Values } from '../../../core/protocol/index.ts';
import { guessesUnits } from '../../../core/protocol/units/assumed.ts';
import type { Consensus } from '../../cluster/bootstrap/index.ts';
import { type Place, SharedState, type StateValue, siteName } from '../../cluster/crdt/index.ts';
import { FormulaBook, MetricSettings, Profiles, Samples } from '../../metrics/index.ts';
import type { DeviceEntry, LiveDevice } from '../registry/index.ts';
import type { StateConfig } from './config.ts';
import { SharedDevices } from './devices.ts';
import { type FieldNote, FieldNotes } from './field-notes.ts';
import { GatewayLink } from './gateway-link.ts';
import { LastValues } from './last-values.ts';
import { MetricBudget } from './metric-budget.ts';
import {
  ADDRESS_LEAF,
  AVAILABILITY_LEAF,
  BATTERY_PREFIX,
  DECODER_LEAVES,
  DELAYED_LEAF,
  DEVICES,
  FRESHNESS_LEAF,
  INPUT_LEAF,
  META_LEAF,
  MISFIT_PREFIX,
  metricLeaf,
  PROBE_PREFIX,
  RAW_PREFIX,
  REPORTING_LEAF,
  ROUTE_LEAF,
  SEEN_LEAF,
  TYPE_PREFIX,
} from './places.ts';
import type { SiteLink } from './site-link.ts';

export interface FleetStateOptions {
  /** Additional CRDT collections that, like the devices' collection, change with every reading. Peers' writes to them are saved lazily. */
  lazyCollections?: readonly string[];
  config: StateConfig;
  /** Writes devices' latest values less often to spare flash storage, since each write costs a disk sync on every gateway. */
  isLowWear?: boolean;
  /** Awaited before each disk write of the CRDT state, so that the data which the state refers to is saved first. Never rejects. */
  beforeSave?: () => Promise<void> | undefined;
  site: string;
  /** This gateway's name. */
  name: string;
  dataDir: string;
  agreement: Pick<Consensus, 'transport' | 'onMembers' | 'onLeadership'>;
  /** No other gateway has a copy of the state. */
  isAlone?: boolean;
  otherSites: readonly string[];
  siteLink: SiteLink | undefined;
  clock: Clock;
  /** Mesh time, for hybrid logical timestamps. */
  stamps: { clock: Pick<Clock, 'wallMs' | 'monotonicMs'>; uncertaintyMs: () => number };
  random: Random;
  log: Logger;
}

const LOW_WEAR_FACTOR = 10;
/** A reading this soon after a device went offline may have been sent before, or as its last. */
const BACK_ONLINE_MS = 2_000;
const LOG_INTERVAL_MS = 60_000;
const STATE_LOSS =
  'Entries of the device list, latest values, reported state and statistics may be missing until their devices publish again. No reading is lost.';

export class FleetState {
  readonly shared: SharedState;
  readonly devices: SharedDevices;
  readonly settings: MetricSettings;
  readonly profiles: Profiles;
  readonly budget: MetricBudget;
  readonly formulas: FormulaBook;
  readonly samples: Samples = new Samples({
    isFresh: ({ key, metric }, ageMs) => {
      const [site = '', device = ''] = key.split('/');
      if (this.devices.hasReported(key) && ageMs <= this.devices.leastLimitMs(site, device)) return true;
      const entry = this.devices.latest(site, device);
      return entry !== undefined && ageMs <= this.devices.limitsOf(entry).staleAfterMs(metric);
    },
    isEvent: ({ key, metric }) => this.devices.isEvent(key, metric),
    recalibrated: (...args) => this.settings.recalibrated(...args),
    get: (key, leaf) => this.#get(key, leaf),
    set: (key, leaf, sample) => this.#set(key, leaf, sample),
  });
  readonly #options: FleetStateOptions;
  readonly #lastValues: LastValues;
  readonly #fieldNotes: FieldNotes;
  readonly #link: GatewayLink;
  readonly #stops: (() => void)[] = [];
  #members: string[] = [];
  #isLeader = false;
  #stopHearingSites: (() => void) | undefined;
  #loggedFullMs = Number.NEGATIVE_INFINITY;

  private constructor(options: FleetStateOptions, shared: SharedState, link: GatewayLink) {
    this.#options = options;
    this.shared = shared;
    this.#link = link;
    const atStart = shared.state.vector();
    this.#fieldNotes = new FieldNotes(
      {
        get: (key, leaf) => this.#get(key, leaf),
        set: (key, leaf, value) => this.#set(key, leaf, value),
        isInherited: (key, leaf) => {
          const entry = shared.state.leaf({ collection: DEVICES, key, leaf });
          return entry?.replica !== shared.state.replica || entry.counter <= (atStart.get(entry.replica) ?? 0);
        },
      },
      () => options.stamps.clock.wallMs(),
    );
    this.budget = new MetricBudget({
      state: shared.state,
      clock: options.stamps.clock,
      docsMax: options.config.docsMax,
      namesMax: options.config.metricNamesMax,
      set: (key, leaf, value) => this.#set(key, leaf, value),
    });
    this.#lastValues = new LastValues({
      clock: options.clock,
      intervalMs: options.config.lastValueIntervalMs * (options.isLowWear ? LOW_WEAR_FACTOR : 1),
      isAlone: () => options.otherSites.length === 0 && this.#members.every((member) => member === options.name),
      write: (key, leaf, value) => {
        if (this.#get(key, leaf) !== value) shared.write({ collection: DEVICES, key, leaf }, value);
      },
      beforeWrite: (device) => {
        this.#set(device.row.key, FRESHNESS_LEAF, this.devices.freshness(device) as StateValue | undefined);
        this.#set(device.row.key, DELAYED_LEAF, device.isDelayed || undefined);
      },
      read: (key, leaf) => this.#get(key, leaf),
      // Restores the record of which input (firmware type) the device uses, in case another gateway removed the device while it
      // still reports to this one.
      onWritten: (device) => {
        const { row, input } = device;
        this.#noteIfBack(device);
        this.samples.save(row.key);
        if (input !== undefined) this.noteInput(row.site, row.device, input);
      },
      onFlushed: () => this.#fieldNotes.flush(),
      onRefused: (error) => this.#noteFull(error),
    });
    this.profiles = new Profiles(options.site, shared);
    shared.state.onChange(({ key, leaf }) => {
      if (leaf === META_LEAF && key.startsWith(`${options.site}/`))
        this.profiles.noteChanged(key.slice(options.site.length + 1));
    });
    this.settings = new MetricSettings({
      profiles: this.profiles,
      shared,
      clock: options.clock,
      nowMs: () => options.stamps.clock.wallMs(),
      isAlone: () => this.#members.every((member) => member === options.name),
    });
    this.formulas = new FormulaBook(this.settings);
    this.devices = new SharedDevices(shared.state, this.#lastValues, this.settings);
  }

  /** Rejects if the disk is unusable. */
  static async open(options: FleetStateOptions): Promise<FleetState> {
    const { config, site, name, dataDir, agreement, siteLink, clock, random, log } = options;
    const { transport } = agreement;
    let members: string[] = [name];
    let opened: FleetState | undefined;
    const link = new GatewayLink({
      transport,
      log,
      onMessage: (from, message) => opened?.shared.receive(from, message),
      onRefused: (_from, reason) => opened?.shared.noteRefused(reason),
    });
    const directory = join(dataDir, 'state');
    const shared = await SharedState.open({
      site,
      name,
      clock,
      random: random.fork('state'),
      log,
      directory,
      ...(options.isAlone && {
        onDamage: () => recordDamage(dataDir, { code: 'STATE_DAMAGED', file: directory, lost: STATE_LOSS }),
      }),
      beforeSave: options.beforeSave,
      beforeExport: () => {
        if (opened !== undefined) opened.#lastValues.flush();
      },
      hlc: transport.hlc,
      link: {
        send: (to, message) => {
          if (!to.startsWith('site/')) link.send(to, message);
          // Checks leadership again, since it may have changed while the message waited for a disk sync.
          else if (opened?.speaksForSite) siteLink?.send(to, message);
        },
      },
      flushIntervalMs: config.flushIntervalMs,
      lazyCollections: [DEVICES, ...(options.lazyCollections ?? [])],
      pullIntervalMs: config.pullIntervalMs,
      docsMax: config.docsMax,
      isAgreed: (replica) => members.some((member) => replica.startsWith(`${site}/${member}~`)),
    });
    opened = new FleetState(options, shared, link);
    opened.#stops.push(agreement.onMembers((names) => (members = names)));
    return opened;
  }

  /** Only the leader syncs with other sites. */
  get speaksForSite(): boolean {
    return this.#isLeader;
  }

  start(): void {
    const { agreement } = this.#options;
    this.#link.start();
    this.shared.start();
    const { transport } = agreement;
    this.#stops.push(
      agreement.onMembers((names) => {
        this.#members = names;
        this.#tellPeers();
      }),
      agreement.onLeadership((token) => {
        this.#lead(token !== undefined);
        this.#tellPeers();
      }),
      transport.onPeerUp(() => this.#tellPeers()),
      transport.onPeerDown(() => this.#tellPeers()),
    );
  }

  /** Idempotent. */
  async stop(): Promise<void> {
    for (const stop of this.#stops.splice(0)) stop();
    this.#lead(false);
    this.#lastValues.stop();
    await this.shared.stop();
    this.#link.stop();
  }

  /** Call when a device's values or last-seen time have changed. `change` is a bit mask of CHANGE flags. */
  noteValues(device: LiveDevice, change: number): void {
    this.#lastValues.note(device, change);
    if (device.availability === 'offline') this.#noteIfBack(device);
  }

  /**
   * Marks an offline device online if it has reported since, as after a will that came late. This also runs when the device's values are
   * written, because another gateway may have received the will.
   */
  #noteIfBack(device: LiveDevice): void {
    const { site, device: name, key } = device.row;
    const leaf = this.shared.state.doc(DEVICES, key)?.leaf(AVAILABILITY_LEAF);
    if (leaf?.value !== 'offline' || device.reportedMs <= leaf.stampMs + BACK_ONLINE_MS) return;
    device.availability = 'online';
    this.noteAvailability(site, name, 'online');
  }

  /** Call before another gateway takes these shards over. A later write could replace the newer values that it receives. */
  saveValuesOf(shards: ReadonlySet<number>): void {
    this.#lastValues.flushShards(shards);
  }

  saveValuesSoon(site: string, device: string): void {
    this.#lastValues.writeSoon(deviceKey(site, device));
  }

  /** Records the first value of each new metric, which reserves its name. Returns the reasons for refused names. */
  admit(
    site: string,
    device: string,
    values: Values,
    seenMs: number,
    account: string,
  ): Map<string, string> | undefined {
    const key = deviceKey(site, device);
    const names = Object.keys(values).filter((name) => this.#get(key, metricLeaf(name)) === undefined);
    if (names.length === 0 || isProbe(device)) return undefined;
    const refused = this.budget.admit(key, names, account);
    for (const name of names) if (!refused.has(name)) this.#set(key, metricLeaf(name), values[name]);
    if (this.#get(key, SEEN_LEAF) === undefined) this.#set(key, SEEN_LEAF, Math.round(seenMs));
    return refused;
  }

  /** The unit that a device has stated for a field, even if that is not written yet. */
  unitOf(site: string, device: string, field: string): string | undefined {
    return this.#fieldNotes.unitOf(deviceKey(site, device), field);
  }

  noteFields(site: string, device: string, note: FieldNote, seenMs: number): void {
    this.#fieldNotes.note(deviceKey(site, device), note, seenMs);
    this.#lastValues.flushSoon();
  }

  noteOutOfRange(key: string, metric: string, raw: number, seenMs: number, reason?: string): void {
    this.#fieldNotes.noteOutOfRange(key, metric, raw, seenMs, reason);
    this.#lastValues.flushSoon();
  }

  /** Writes the pending units and labels to the devices' entries. */
  saveFields(): void {
    this.#fieldNotes.flush();
  }

  noteMisfit(key: string, metric: string): void {
    this.#set(key, MISFIT_PREFIX + metric, true);
  }

  /** The number of payload fields since startup that could not be stored as they were sent. */
  get fieldIssues(): number {
    return this.#fieldNotes.issueCount;
  }

  noteInput(site: string, device: string, input: string, address?: string, route?: object): void {
    const key = deviceKey(site, device);
    if (address !== undefined) this.#set(key, ADDRESS_LEAF, address);
    if (route !== undefined) this.#set(key, ROUTE_LEAF, JSON.stringify(route));
    const first = this.#get(key, INPUT_LEAF);
    // A firmware's decoder knows the device's units, even if a rule has happened to read its first message.
    if (first === undefined || (first === 'rule' && !guessesUnits(input))) this.#set(key, INPUT_LEAF, input);
  }

  clearInput(site: string, device: string): void {
    for (const leaf of [INPUT_LEAF, ADDRESS_LEAF, ROUTE_LEAF]) this.#set(deviceKey(site, device), leaf, undefined);
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    this.#set(deviceKey(site, device), AVAILABILITY_LEAF, availability);
  }

  noteReporting(site: string, device: string, reporting: object): void {
    this.#set(deviceKey(site, device), REPORTING_LEAF, reporting as StateValue);
  }

  probesOf<T>(site: string): {
    get(device: string, metric: string): T | undefined;
    set(device: string, metric: string, state: T): void;
  } {
    return {
      get: (device, metric) => this.#get(deviceKey(site, device), PROBE_PREFIX + metric) as T | undefined,
      set: (device, metric, state) => this.#set(deviceKey(site, device), PROBE_PREFIX + metric, state as StateValue),
    };
  }

  noteMeta(site: string, device: string, meta: DeviceMeta): void {
    this.#set(deviceKey(site, device), META_LEAF, meta as StateValue);
  }

  /** Deletes the device's last values, availability, description and metric settings on every gateway. */
  remove(site: string, device: string): void {
    this.#lastValues.flush(deviceKey(site, device));
    const leaves = [...(this.shared.state.doc(DEVICES, deviceKey(site, device))?.leaves() ?? [])];
    for (const { leaf } of leaves) this.#set(deviceKey(site, device), leaf, undefined);
  }

  /** Deletes one metric's latest value on every gateway. */
  forgetMetric(site: string, device: string, metric: string): void {
    for (const leaf of [
      metricLeaf(metric),
      RAW_PREFIX + metric,
      TYPE_PREFIX + metric,
      BATTERY_PREFIX + metric,
      PROBE_PREFIX + metric,
      `${PROBE_PREFIX}${metric}~switch`,
    ])
      this.#set(deviceKey(site, device), leaf, undefined);
  }

  /** Replaces a latest value that was deleted from the store. */
  correctValue(site: string, device: string, metric: string, value: Values[string]): void {
    this.forgetMetric(site, device, metric);
    this.#set(deviceKey(site, device), metricLeaf(metric), value);
  }

  /** Replaces the live state of `to` with that of `from`. */
  copyDevice(site: string, from: string, to: string): void {
    this.clearDevice(site, to);
    for (const { leaf, value } of this.#liveLeaves(site, from)) this.#set(deviceKey(site, to), leaf, value);
  }

  /** Saves the values that arrived under a device's former name, if the copy under its new name was made before them. */
  carryOver({ site, metrics, raw, lastSeenMs = 0 }: DeviceEntry, to: string): void {
    const key = deviceKey(site, to);
    this.#lastValues.flush(key);
    if (Math.round(lastSeenMs) <= (this.devices.get(site, to)?.lastSeenMs ?? 0)) return;
    for (const [name, value] of Object.entries(metrics)) {
      this.#set(key, metricLeaf(name), value);
      this.#set(key, RAW_PREFIX + name, raw?.[name]);
    }
    this.#set(key, SEEN_LEAF, Math.round(lastSeenMs));
  }

  clearDevice(site: string, device: string): void {
    for (const { leaf } of this.#liveLeaves(site, device)) this.#set(deviceKey(site, device), leaf, undefined);
  }

  /** Leaves out what a decoder looks up under the device's own name, also after a rename. */
  #liveLeaves(site: string, device: string) {
    this.#lastValues.flush(deviceKey(site, device));
    const leaves = this.shared.state.doc(DEVICES, deviceKey(site, device))?.leaves() ?? [];
    return [...leaves].filter(({ leaf }) => !DECODER_LEAVES.includes(leaf));
  }

  status(): StateStatus {
    const { shared } = this;
    const { docs, entries, removals, logBytes, checkpointBytes } = shared.sizes;
    const { refused } = shared.counters;
    return {
      replica: shared.state.replica,
      isWhole: shared.isWhole,
      version: Object.fromEntries(shared.state.vector()),
      digest: hash('sha256', shared.state.digest.groups()).slice(0, 16),
      docs,
      entries,
      removals,
      logBytes,
      checkpointBytes,
      held: shared.sync.heldCount,
      waitsFor: shared.sync.stability.missing(),
      peers: this.#peers().map((name) => ({ name, lag: shared.sync.lagOf(name) })),
      // Excludes messages from unknown peers, which are harmless: a peer can connect before we know it, and then resends.
      refused: Object.values(refused).reduce((sum, count) => sum + count, 0) - refused.unknownPeer,
      diverged: shared.counters.diverged,
    };
  }

  #get(key: string, leaf: string): unknown {
    return this.shared.state.doc(DEVICES, key)?.leaf(leaf)?.value;
  }

  #set(key: string, leaf: string, value: StateValue | undefined): void {
    const place: Place = { collection: DEVICES, key, leaf };
    // Skips unchanged values, since retained messages are redelivered on each connection.
    const known = this.shared.state.leaf(place)?.value;
    if (known === value || (typeof known === 'object' && JSON.stringify(known) === JSON.stringify(value))) return;
    try {
      this.shared.write(place, value);
    } catch (error) {
      if (codeOf(error) === 'STATE_FULL') this.budget.noteRefused(key, 'is not listed');
      this.#noteFull(error);
    }
  }

  /** The leader syncs with other sites on behalf of its site. */
  #lead(isLeader: boolean): void {
    this.#isLeader = isLeader;
    this.#stopHearingSites?.();
    this.#stopHearingSites = isLeader
      ? this.#options.siteLink?.onMessage((from, message) => this.shared.receive(from, message))
      : undefined;
  }

  #peers(): string[] {
    const { name, agreement, otherSites } = this.#options;
    const up = this.#members.filter((member) => member !== name && agreement.transport.isUp(member));
    return this.#isLeader ? [...up, ...otherSites.map(siteName)] : up;
  }

  #tellPeers(): void {
    const { name, otherSites } = this.#options;
    const others = this.#members.filter((member) => member !== name);
    // Sets the peers only once the membership has loaded; until then it is unknown who must acknowledge changes.
    if (this.#members.length > 0) this.shared.setPeers(this.#peers(), [...others, ...otherSites.map(siteName)]);
  }

  #noteFull(error: unknown): void {
    const { clock, log } = this.#options;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#loggedFullMs < LOG_INTERVAL_MS) return;
    this.#loggedFullMs = nowMs;
    log.error({ reason: messageOf(error) }, 'failed to write device data to the CRDT state; readings are still stored');
  }
}
