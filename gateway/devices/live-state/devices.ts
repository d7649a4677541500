import {
  type DeviceMeta,
  deviceMetaSchema,
  type FieldRole,
  guessedKindOf,
  isNumberKind,
  isProbe,
  isRising,
  metricOf as knownMetric,
  type MetricSetting,
  type MetricValue,
  rolesOf,
  statedKindOf,
  unicodeForms,
} from '../../../core/protocol/index.ts';
import { migrateFreshness } from '../../../migrations/freshness.ts';
import type { SharedState } from '../../cluster/crdt/index.ts';
import { type MetricSettings, settingsOf } from '../../metrics/index.ts';
import { type BatteryScale, isBareBattery } from '../../series/index.ts';
import {
  type Arrival,
  type DeviceEntry,
  type LiveDevice,
  type RecalledArrival,
  withInferred,
} from '../registry/index.ts';
import { isEvent } from '../registry/quantity.ts';
import { issuesOf, outOfRangeOf } from './field-notes.ts';
import { type Freshness, freshnessOf, type SavedDevice, savedArrivals } from './freshness.ts';
import type { LastValues } from './last-values.ts';
import { DeviceLimits, leastLimitMs } from './limits.ts';
import {
  ACCOUNT_LEAF,
  ADDRESS_LEAF,
  AVAILABILITY_LEAF,
  BATTERY_PREFIX,
  DECODER_LEAVES,
  DELAYED_LEAF,
  DEVICES,
  FRESHNESS_LEAF,
  INPUT_LEAF,
  ISSUES_LEAF,
  LABEL_PREFIX,
  META_LEAF,
  MISFIT_PREFIX,
  metricLeaf,
  metricOf,
  OUT_OF_RANGE_PREFIX,
  RAW_PREFIX,
  REPORTING_LEAF,
  ROLE_PREFIX,
  ROUTE_LEAF,
  RULE_LEAF,
  SEEN_LEAF,
  SENT_UNIT_PREFIX,
  STATES_PREFIX,
  TYPE_PREFIX,
  UNIT_PREFIX,
} from './places.ts';

type Doc = ReturnType<SharedState['state']['doc']> & object;

export type Presence = Pick<
  DeviceEntry,
  'site' | 'device' | 'lastSeenMs' | 'availability' | 'meta' | 'input' | 'route'
>;

export class SharedDevices {
  /** Looks up the silence limit that the owner has set for a device. */
  silentAfterMsOf: (site: string, device: string) => number | undefined = () => undefined;
  readonly #state: SharedState['state'];
  readonly #own: Pick<LastValues, 'refresh' | 'unsaved'>;
  readonly #settings: MetricSettings;

  constructor(state: SharedState['state'], own: Pick<LastValues, 'refresh' | 'unsaved'>, settings: MetricSettings) {
    this.#settings = settings;
    this.#state = state;
    this.#own = own;
  }

  /** Sorted by key. */
  *entries(): Generator<DeviceEntry> {
    this.#own.refresh();
    const docs = [...this.#state.docs(DEVICES)].sort((one, other) => (one.key < other.key ? -1 : 1));
    for (const doc of docs) {
      const own = this.#own.unsaved(doc.key);
      const entry = own === undefined ? entryOf(doc, this.#settings) : this.complete(own.entry());
      if (entry !== undefined && !isProbe(entry.device)) yield entry;
    }
  }

  /** Lists the same devices as `entries()`, but unsorted and with only their names and saved last-seen times. */
  *known(): Generator<Pick<DeviceEntry, 'site' | 'device' | 'lastSeenMs'>> {
    this.#own.refresh();
    for (const doc of this.#state.docs(DEVICES)) {
      const [{ site, device }, lastSeenMs] = [nameOf(doc), seenMsOf(doc)];
      if (!isProbe(device) && (lastSeenMs ?? entryOf(doc, this.#settings)) !== undefined)
        yield { site, device, lastSeenMs };
    }
  }

  /** The devices of all sites that have sent a reading, unsorted. Unlike `entries()`, it flushes no pending values to the CRDT state. */
  *names(): Generator<{ site: string; device: string }> {
    for (const doc of this.#state.docs(DEVICES))
      if (seenMsOf(doc) !== undefined && !isProbe(nameOf(doc).device)) yield nameOf(doc);
  }

  /** Each device's latest value of a metric, in no particular order. */
  *newest(metric: string): Generator<{ site: string; device: string; value: MetricValue; seenMs: number | undefined }> {
    this.#own.refresh();
    const forms = unicodeForms(metric);
    for (const doc of this.#state.docs(DEVICES)) {
      const own = this.#own.unsaved(doc.key);
      const value = forms
        .map((name) => (own?.get(name) === undefined ? doc.leaf(metricLeaf(name))?.value : own.get(name)))
        .find((each) => each !== undefined);
      const { site, device } = nameOf(doc);
      if (isMetricValue(value) && !isProbe(device))
        yield { site, device, value, seenMs: own?.lastSeenMs ?? seenMsOf(doc) };
    }
  }

  /** The metrics that a device or a setting declares to be counters. Unlike `entries()`, it flushes no pending values to the CRDT state. */
  statedCounters(): Set<string> {
    const names = new Set<string>();
    const note = (...stated: Parameters<typeof statedKindOf>): void => {
      if ((statedKindOf(...stated) ?? 'measurement') !== 'measurement') names.add(stated[0]);
    };
    for (const doc of this.#state.docs(DEVICES)) {
      for (const [metric, { unit, kind }] of declaredIn(doc))
        note(metric, kind ? undefined : { kind: guessedKindOf(metric, unit) }, kind);
      for (const { leaf, value } of doc.leaves()) {
        if (typeof value !== 'string') continue;
        const measured = leaf.startsWith(UNIT_PREFIX) && leaf.slice(UNIT_PREFIX.length);
        if (measured) note(measured, { kind: guessedKindOf(measured, value) });
        if (leaf.startsWith(ROLE_PREFIX)) note(leaf.slice(ROLE_PREFIX.length), undefined, value as FieldRole);
      }
    }
    const own = [...this.#settings.keys()].flatMap((key) => [...(this.#settings.latest(key)?.settings ?? [])]);
    for (const [metric, setting] of [...own, ...(this.#settings.profiles?.all ?? []).flatMap(settingsOf)])
      note(metric, setting, guessedKindOf(metric, setting.unit) === 'measurement' ? undefined : 'counter');
    return names;
  }

  /** When each device of a site last sent a reading. */
  *lastSeen(site: string): Generator<[device: string, seenMs: number]> {
    for (const doc of this.#state.docs(DEVICES)) {
      const [name, seenMs] = [nameOf(doc), this.#own.unsaved(doc.key)?.lastSeenMs ?? seenMsOf(doc)];
      if (name.site === site && seenMs !== undefined && !isProbe(name.device)) yield [name.device, seenMs];
    }
  }

  /** The little that selecting and counting devices needs, for one site or for all. Far cheaper than `entries()`. */
  *presences(ofSite?: string): Generator<Presence> {
    for (const doc of this.#state.docs(DEVICES)) {
      const { site, device } = nameOf(doc);
      if (site !== (ofSite ?? site)) continue;
      const lastSeenMs = this.#own.unsaved(doc.key)?.lastSeenMs ?? seenMsOf(doc);
      if ((lastSeenMs ?? entryOf(doc, this.#settings)) === undefined) continue;
      const route = doc.leaf(ROUTE_LEAF)?.value;
      yield {
        site,
        device,
        lastSeenMs,
        availability: doc.leaf(AVAILABILITY_LEAF)?.value as Presence['availability'],
        meta: doc.leaf(META_LEAF)?.value as DeviceMeta | undefined,
        input: doc.leaf(INPUT_LEAF)?.value as string | undefined,
        route: typeof route === 'string' ? JSON.parse(route) : undefined,
      };
    }
  }

  /** A device's entry in the CRDT state. Its values and last-seen time may lag behind the local registry's; `complete` merges both. */
  get(site: string, device: string): DeviceEntry | undefined {
    const doc = this.#state.doc(DEVICES, `${site}/${device}`);
    return doc && entryOf(doc, this.#settings);
  }

  /** A device's newest entry. Unlike `entries`, it causes no write. */
  latest(site: string, device: string, own = this.#own.unsaved(`${site}/${device}`)): DeviceEntry | undefined {
    const doc = this.#state.doc(DEVICES, `${site}/${device}`);
    return own?.wasSeenAfter(((doc && seenMsOf(doc)) ?? 0) + 1) ? this.complete(own.entry()) : this.get(site, device);
  }

  limitsOf(entry: DeviceEntry): DeviceLimits {
    const { site, device } = entry;
    return new DeviceLimits(entry, this.#arrivals(`${site}/${device}`), this.silentAfterMsOf(site, device));
  }

  leastLimitMs(site: string, device: string, isForNow = false): number {
    const key = `${site}/${device}`;
    const doc = this.#state.doc(DEVICES, key);
    const lastSeenMs = this.#own.unsaved(key)?.lastSeenMs ?? (doc && seenMsOf(doc));
    const meta = doc?.leaf(META_LEAF)?.value as DeviceMeta | undefined;
    return leastLimitMs(this.#arrivals(key), { meta, lastSeenMs }, this.silentAfterMsOf(site, device), isForNow);
  }

  /** The saved freshness, updated with the device's unsaved readings. */
  freshness(own: LiveDevice): Freshness | undefined {
    return freshnessOf(own, savedIn(this.#state.doc(DEVICES, own.row.key)));
  }

  /** The saved arrivals of the device `key` (`site/device`), each with its time. */
  recall(key: string): RecalledArrival[] {
    const doc = this.#state.doc(DEVICES, key);
    const [saved, isDelayed] = [savedIn(doc), doc?.leaf(DELAYED_LEAF)?.value === true];
    return savedArrivals(saved).map((each) => ({ seenMs: saved.seenMs ?? Number.NaN, ...each, isDelayed }));
  }

  #arrivals(key: string): readonly Arrival[] {
    const [saved, own] = [savedIn(this.#state.doc(DEVICES, key)), this.#own.unsaved(key)];
    if (own !== undefined) saved.freshness = freshnessOf(own, saved);
    return savedArrivals(saved);
  }

  /** Whether the device `key` (`site/device`) has a saved last-seen time. */
  hasReported(key: string): boolean {
    return this.#state.doc(DEVICES, key)?.leaf(SEEN_LEAF)?.value !== undefined;
  }

  /** Whether a metric is an event. It reads a few leaves, since building the device's entry is too slow for the path of a reading. */
  isEvent(key: string, metric: string): boolean {
    const doc = this.#state.doc(DEVICES, key);
    const setting = this.#settings.latest(key)?.settings.get(metric);
    const notes = {
      settings: setting && { [metric]: setting },
      meta: doc?.leaf(META_LEAF)?.value,
      input: doc?.leaf(INPUT_LEAF)?.value,
      roles: doc?.leaf(ROLE_PREFIX + metric)?.value === 'event' ? { [metric]: 'event' } : undefined,
    };
    return isEvent(notes as Parameters<typeof isEvent>[0], metric);
  }

  /**
   * Calls the listener when any gateway removes a device that was added by a payload decoder or under another account, such as a bridge's.
   * Returns a function that unsubscribes.
   */
  onRemoval(listener: () => void): () => void {
    return this.#state.onChange(({ collection, key, leaf }) => {
      if (
        (leaf === INPUT_LEAF || leaf === ACCOUNT_LEAF) &&
        this.#state.doc(collection, key)?.leaf(leaf)?.value === undefined
      )
        listener();
    });
  }

  /** Calls the listener when any gateway changes the description of one of a site's devices. Returns a function that unsubscribes. */
  onMeta(site: string, listener: (device: string) => void): () => void {
    return this.#state.onChange(({ key, leaf }) => {
      if (leaf === META_LEAF && key.startsWith(`${site}/`)) listener(key.slice(site.length + 1));
    });
  }

  /** The unit that the device states for a metric that is not in the built-in table. */
  statedUnit(site: string, device: string, metric: string): string | undefined {
    return this.#state.doc(DEVICES, `${site}/${device}`)?.leaf(UNIT_PREFIX + metric)?.value as string | undefined;
  }

  /** A value of the type that an unavailable metric last had; a number if it has had none. */
  placeholder(site: string, device: string, metric: string): MetricValue {
    const type = this.#state.doc(DEVICES, `${site}/${device}`)?.leaf(TYPE_PREFIX + metric)?.value;
    return type === 'boolean' ? false : type === 'string' ? '' : 0;
  }

  /** When a device last went online or offline. */
  availabilityChangedMs(site: string, device: string): number | undefined {
    return this.#state.doc(DEVICES, `${site}/${device}`)?.leaf(AVAILABILITY_LEAF)?.stampMs;
  }

  /** What alert rules have seen of a device (`reporting`), when it was last seen, and when it went offline. */
  presence<T>(
    site: string,
    device: string,
  ): { reporting: T | undefined; seenMs: number | undefined; offlineMs: number | undefined } {
    const doc = this.#state.doc(DEVICES, `${site}/${device}`);
    const availability = doc?.leaf(AVAILABILITY_LEAF);
    return {
      reporting: doc?.leaf(REPORTING_LEAF)?.value as T | undefined,
      seenMs: doc && seenMsOf(doc),
      offlineMs: availability?.value === 'offline' ? availability.stampMs : undefined,
    };
  }

  /** The account that publishes for a device, such as a Zigbee bridge's. */
  accountOf(site: string, device: string): string | undefined {
    return this.#state.doc(DEVICES, `${site}/${device}`)?.leaf(ACCOUNT_LEAF)?.value as string | undefined;
  }

  meta(site: string, device: string): DeviceMeta | undefined {
    return metaOf(this.#state.doc(DEVICES, `${site}/${device}`)?.leaf(META_LEAF)?.value);
  }

  /** Merges the CRDT state into a local registry entry, which is fresher but has only what this process has ingested. */
  complete(own: DeviceEntry): DeviceEntry | undefined {
    const shared = this.get(own.site, own.device);
    // With third-party firmware (`input` is set), messages are sharded by topic, so another gateway may have newer data for the
    // device or have removed it.
    if (shared === undefined) return own.input === undefined ? own : undefined;
    if ((own.input ?? shared.input) !== undefined && (shared.lastSeenMs ?? 0) >= (own.lastSeenMs ?? 0)) return shared;
    const { lastSeenMs = shared.lastSeenMs } = own;
    const { availability = shared.availability, meta = shared.meta } = own.input === undefined ? own : shared;
    const raw = own.raw && { raw: { ...shared.raw, ...own.raw } };
    return { ...shared, ...raw, availability, meta, lastSeenMs, metrics: { ...shared.metrics, ...own.metrics } };
  }
}

function entryOf(doc: Doc, settings: MetricSettings): DeviceEntry | undefined {
  const metrics: DeviceEntry['metrics'] = {};
  const [stated, misfits]: [string[], string[]] = [[], []];
  let isThere = false;
  for (const { leaf, value } of doc.leaves()) {
    // Ignores the sensor-to-field name map: a message from before the device's removal may have restored it, so it does not prove
    // that the device exists.
    if (value === undefined || DECODER_LEAVES.includes(leaf)) continue;
    isThere = true;
    const metric = metricOf(leaf);
    if (metric !== undefined && (value === null || isMetricValue(value))) metrics[metric] = value;
    else if (leaf.startsWith(SENT_UNIT_PREFIX)) stated.push(leaf.slice(SENT_UNIT_PREFIX.length));
    else if (leaf.startsWith(MISFIT_PREFIX)) misfits.push(leaf.slice(MISFIT_PREFIX.length));
  }
  if (!isThere) return undefined;
  const availability = doc.leaf(AVAILABILITY_LEAF)?.value;
  const entry: DeviceEntry = {
    ...nameOf(doc),
    availability: availability === 'online' || availability === 'offline' ? availability : undefined,
    meta: metaOf(doc.leaf(META_LEAF)?.value),
    lastSeenMs: seenMsOf(doc),
    metrics,
    ...notesOf(doc, metrics, settings.latest(doc.key)?.settings),
  };
  return withInferred(entry, { stated, misfits });
}

function notesOf(
  doc: Doc,
  metrics: DeviceEntry['metrics'],
  settings?: ReadonlyMap<string, MetricSetting>,
): Partial<DeviceEntry> {
  const issues = issuesOf(doc.leaf(ISSUES_LEAF)?.value);
  const notes: Partial<DeviceEntry> = issues === undefined ? {} : { issues };
  const roles: Record<string, FieldRole> = Object.create(null);
  const kinds: Record<string, FieldRole> = Object.create(null);
  for (const { leaf, value } of doc.leaves()) {
    if (typeof value === 'number' && leaf.startsWith(RAW_PREFIX))
      notes.raw = { ...notes.raw, [leaf.slice(RAW_PREFIX.length)]: value };
    const counted = leaf.startsWith(OUT_OF_RANGE_PREFIX) ? outOfRangeOf(value) : undefined;
    if (counted !== undefined) {
      notes.outOfRange = { ...notes.outOfRange, [counted.field]: counted };
      notes.issues = [...(notes.issues ?? []), counted].sort((one, other) => other.lastMs - one.lastMs);
    }
    if (typeof value !== 'string') continue;
    if (leaf === INPUT_LEAF) notes.input = value;
    else if (leaf === RULE_LEAF) notes.rule = value;
    else if (leaf === ADDRESS_LEAF) notes.address = value;
    else if (leaf === ROUTE_LEAF) notes.route = JSON.parse(value);
    else if (leaf.startsWith(UNIT_PREFIX)) notes.units = { ...notes.units, [leaf.slice(UNIT_PREFIX.length)]: value };
    else if (leaf.startsWith(ROLE_PREFIX))
      (isNumberKind(value) ? kinds : roles)[leaf.slice(ROLE_PREFIX.length)] = value as FieldRole;
    else if (leaf.startsWith(BATTERY_PREFIX))
      notes.batteries = { ...notes.batteries, [leaf.slice(BATTERY_PREFIX.length)]: value as BatteryScale };
    else if (leaf.startsWith(STATES_PREFIX))
      notes.states = { ...notes.states, [leaf.slice(STATES_PREFIX.length)]: value };
    else if (leaf.startsWith(LABEL_PREFIX))
      notes.labels = { ...notes.labels, [leaf.slice(LABEL_PREFIX.length)]: value };
  }
  for (const [metric, { unit, kind, label }] of declaredIn(doc)) {
    if (unit !== undefined && knownMetric(metric) === undefined) notes.units = { [metric]: unit, ...notes.units };
    if (label !== undefined) notes.labels = { [metric]: label, ...notes.labels };
    if (kind !== undefined) (isNumberKind(kind) ? kinds : roles)[metric] ??= kind;
  }
  const all = rolesOf(metrics, roles);
  if (settings !== undefined && settings.size > 0) notes.settings = Object.fromEntries(settings);
  for (const [metric, { unit, label, states }] of settings ?? []) {
    // A battery keeps the unit that was confirmed, since it may be in percent or in volts.
    if (unit !== undefined && (knownMetric(metric) === undefined || isBareBattery(metric)))
      notes.units = { ...notes.units, [metric]: unit };
    if (label !== undefined) notes.labels = { ...notes.labels, [metric]: label };
    if (states !== undefined) notes.states = { ...notes.states, [metric]: states };
  }
  for (const metric of Object.keys({ ...roles, ...kinds, ...notes.settings })) {
    const kind = statedKindOf(metric, settings?.get(metric), kinds[metric] ?? roles[metric]);
    if (kind === undefined) continue;
    notes.kinds = { ...notes.kinds, [metric]: kind };
    if (isRising(kind)) all[metric] = 'counter';
    else if (all[metric] === 'counter') delete all[metric];
  }
  const stated = { input: notes.input, settings: notes.settings, roles };
  const action = Object.hasOwn(metrics, 'action') ? { action: true } : undefined;
  for (const metric in { ...action, ...roles, ...notes.settings }) {
    if (isEvent(stated, metric)) all[metric] = 'event';
    else if (all[metric] === 'event') delete all[metric];
  }
  return Object.keys(all).length === 0 ? notes : { ...notes, roles: all };
}

/** The metrics that the device describes in its `meta` message. */
function declaredIn(doc: Doc): [string, NonNullable<DeviceMeta['metrics']>[string]][] {
  return Object.entries((doc.leaf(META_LEAF)?.value as DeviceMeta | undefined)?.metrics ?? {});
}

function nameOf({ key }: Doc): { site: string; device: string } {
  const slash = key.indexOf('/');
  return { site: key.slice(0, slash), device: key.slice(slash + 1) };
}

function seenMsOf(doc: Doc): number | undefined {
  const seenMs = doc.leaf(SEEN_LEAF)?.value;
  return typeof seenMs === 'number' ? seenMs : undefined;
}

function savedIn(doc: Doc | undefined): SavedDevice {
  const metrics = (): string[] => {
    const names: string[] = [];
    for (const { leaf, value } of doc?.leaves() ?? []) {
      const name = value !== undefined && metricOf(leaf);
      if (name) names.push(name);
    }
    return names;
  };
  const freshness = migrateFreshness(doc?.leaf(FRESHNESS_LEAF)?.value, doc?.leaf(REPORTING_LEAF)?.value, metrics);
  return { metrics, seenMs: doc && seenMsOf(doc), freshness };
}

function metaOf(value: unknown): DeviceMeta | undefined {
  return value === undefined ? undefined : deviceMetaSchema.safeParse(value).data;
}

function isMetricValue(value: unknown): value is MetricValue {
  return typeof value === 'number' || typeof value === 'boolean' || typeof value === 'string';
}
