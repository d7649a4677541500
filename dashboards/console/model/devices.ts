import type { Sees } from '../../../core/auth/index.ts';
import { livenessOf, type SilenceLimit } from '../../../core/liveness/index.ts';
import type { DeviceSnapshot } from '../../../core/operations/device-view.ts';
import { isRetired } from '../../../core/operations/devices.ts';
import type { SiteDevice } from '../../../core/operations/sites.ts';
import { DEVICES_MAX } from '../../../core/process/index.ts';
import {
  type Attributes,
  type Decoded,
  type DeviceMeta,
  factOf,
  locationKey,
  type MetricValue,
  PAYLOAD_LIMITS,
  type Reading,
  SIMULATOR,
  statedKindOf,
  valuesOf,
} from '../../../core/protocol/index.ts';
import type { Bucket, ImportedDevice } from '../../../core/store-client/index.ts';
import { markedUnits } from '../../../core/units/index.ts';
import { chartRolesOf, trendMetricOf } from './metric-order.ts';
import { RateMeter } from './rates.ts';
import { visibleRow } from './scoped.ts';
import { type Searched, searched } from './search.ts';
import { Spark } from './spark.ts';
import type { DeviceList, DeviceRow, DeviceSort, DeviceState, DeviceView, Overview } from './types.ts';

/** Applies until a gateway has supplied the device's limit. */
const UNKNOWN = { limitMs: 600_000 };
/** Twice this many device names fit in a URL. */
const REFRESHED_MAX = 100;

export interface Instant {
  wallMs: number;
  monotonicMs: number;
}

/** Set by an operator; overrides the name and area that the device reports. */
export interface DeviceDetails {
  label?: string | undefined;
  location?: string | undefined;
  attributes?: Attributes | undefined;
  hasAccount?: boolean;
}

/** What a gateway has found for a view: each device in alarm with its rank, and the devices that pass the battery filter. */
export interface Found {
  alarms?: ReadonlyMap<string, number> | undefined;
  batteries?: ReadonlySet<string> | undefined;
}

interface Device extends Searched {
  sortKey: string;
  details: DeviceDetails;
  meta: DeviceMeta | undefined;
  availability: 'online' | 'offline' | undefined;
  seen: Instant | undefined;
  /** Monotonic time of the last message of any kind; sets the eviction order. */
  lastMessageMs: number;
  tsMs: number | undefined;
  silence: SilenceLimit | undefined;
  readings: number;
  /** The data from recent MQTT messages, which the gateways' snapshot of the device may not include yet. */
  live: Partial<Pick<Decoded, 'values' | 'availability' | 'meta'>> & { hasReading?: true };
  values: Record<string, MetricValue | null>;
  /** Only the values in the last reading, whereas `values` also keeps metrics from earlier readings. */
  lastValues: Decoded['values'];
  units?: Record<string, string>;
  roles?: DeviceRow['roles'] | undefined;
  states?: Record<string, string> | undefined;
  /** Defined while a gateway republishes all of the device's readings, with its metric settings applied. */
  settings?: Decoded['settings'];
  /** A summary of the device's imported history, shown until its first live reading. */
  imported?: ImportedDevice & Pick<Device, 'settings'>;
  /** Whether another device's id has this one as its account prefix. */
  hasMembers: boolean;
  /** When its `silent` alert fired, in wall ms. It is silent until a later reading. */
  silentAtMs?: number | undefined;
  isAway?: boolean;
  /** For a device of a connected site: the state that the site reported, which the hub does not compute itself. */
  reportedState?: DeviceState;
  sparkMetric: string | undefined;
  spark: Spark;
  /** Revision of the last change; streams use it to send only changed rows. */
  revision: number;
}

export class DeviceTable {
  isLoading = false;
  /** The present names of renamed devices, by the names in their topics and accounts. */
  renamed: ReadonlyMap<string, string> = new Map();
  /** When each replaced sensor was replaced, in wall ms. Such a sensor is hidden until it sends a later reading. */
  replaced: ReadonlyMap<string, number> = new Map();
  readonly #devices = new Map<string, Device>();
  #rate = new RateMeter();
  readonly #max: number;
  readonly #prefixes = new Set<string>();
  #away: ReadonlySet<string> = new Set();
  #silent: ReadonlyMap<string, number> = new Map();
  readonly #sorted = new Map<string, Device[]>();
  readonly #shown = new Set<string>();
  #unrefreshed: string[] = [];
  #revision = 0;
  #forgotten = 0;
  #removals = 0;

  constructor(max = DEVICES_MAX) {
    this.#max = max;
  }

  get size(): number {
    return this.#devices.size;
  }

  get revision(): number {
    return this.#revision;
  }

  get removals(): number {
    return this.#removals;
  }

  nameOf(own: string): string {
    return this.renamed.get(own) ?? own;
  }

  /** Call before resubscribing to readings: marks the table's values as possibly stale. */
  resume(): void {
    this.#rate = new RateMeter();
    for (const device of this.#devices.values()) {
      device.live = {};
      device.spark = new Spark();
    }
  }

  reading(id: string, reading: Reading, now: Instant, count = 1): void {
    if (this.#devices.get(id)?.settings !== undefined) return;
    this.decoded(id, { readings: count, ts: reading.tsMs, values: valuesOf(reading) }, now);
  }

  decoded(id: string, { readings, ts, values, units, availability, meta, settings }: Decoded, now: Instant): void {
    if (meta !== undefined) this.meta(id, meta, now);
    if (availability !== undefined) this.availability(id, availability, now);
    if (readings === 0 && Object.keys(values).length === 0) return;
    const device = this.#device(id, now);
    for (const name in device.settings) {
      // Drops the metric's words for true and false (such as open/closed) if the previous settings defined them, since the new settings may
      // not.
      if (device.settings[name]?.states) delete device.states?.[name];
      const isRemoved = device.settings[name]?.formula !== undefined && settings?.[name]?.formula === undefined;
      if (isRemoved) for (const each of [device.values, device.live.values]) delete each?.[name];
    }
    device.settings = settings;
    if (showValues(device, values, units) || settings !== undefined) chooseSpark(device);
    // Zero readings means that a hub changed a value without hearing from the device, so the device does not count as seen.
    if (readings === 0) return;
    this.#rate.add(now.monotonicMs, readings);
    device.seen = now;
    device.live.hasReading = true;
    device.tsMs = ts;
    device.lastValues = values;
    device.readings += readings;
    const sparkValue = device.sparkMetric === undefined ? undefined : values[device.sparkMetric];
    if (typeof sparkValue === 'number') device.spark.add(sparkValue, now.monotonicMs);
  }

  /**
   * Replaces a device's state with the gateways' snapshot of it. Data from recent MQTT messages (`device.live`) takes precedence, since it
   * may be newer than the snapshot.
   */
  restore(entry: DeviceSnapshot & { tsMs?: number | undefined }, now: Instant): void {
    if (!this.#devices.has(entry.device) && this.#devices.size >= this.#max) return;
    const device = this.#device(entry.device, now);
    const { lastSeenMs, settings, units, kinds, roles } = entry;
    const { meta = entry.meta ?? device.meta, availability = entry.availability ?? device.availability } = device.live;
    Object.assign(device, {
      meta,
      availability,
      settings,
      silence: entry.silence ?? device.silence,
      states: entry.states,
      roles: kinds ? { ...roles, ...chartRolesOf(kinds, roles) } : roles,
    });
    this.#renamed(device);
    if (lastSeenMs === undefined) return;
    device.values = { ...entry.metrics, ...device.live.values };
    if (units !== undefined) device.units = units;
    if (!device.live.hasReading) {
      device.seen = { wallMs: lastSeenMs, monotonicMs: now.monotonicMs - Math.max(0, now.wallMs - lastSeenMs) };
      device.tsMs = entry.tsMs;
      device.lastValues = {};
    }
    this.limit(entry);
    chooseSpark(device);
    device.lastMessageMs = device.seen?.monotonicMs ?? now.monotonicMs;
  }

  /** Updates a device from a connected site's report of it. */
  mirror(entry: SiteDevice, now: Instant): void {
    this.restore(entry, now);
    this.describe(entry.device, { label: entry.label, location: entry.location }, now);
    const latest = Object.entries(entry.metrics).filter(([metric]) => !entry.older.includes(metric));
    Object.assign(this.#device(entry.device, now), {
      reportedState: entry.state,
      isAway: entry.isAway,
      lastValues: Object.fromEntries(latest),
    });
  }

  /** Lists a device that has imported history, without marking it as seen. */
  imported(history: NonNullable<Device['imported']>, now: Instant): void {
    if (!this.#devices.has(history.device) && this.#devices.size >= this.#max) return;
    const device = this.#device(history.device, now);
    device.imported = { ...device.imported, ...history };
  }

  importedOnly(): ImportedDevice[] {
    return [...this.#devices.values()].flatMap(({ seen, imported }) => (!seen && imported) || []);
  }

  hasReading(id: string): boolean {
    return this.#devices.get(id)?.seen !== undefined;
  }

  /** The metric of a device's sparkline and the time of its last reading; undefined without a numeric reading. */
  trendSource(id: string): { metric: string; lastSeenMs: number } | undefined {
    const { sparkMetric: metric, seen } = this.#devices.get(id) ?? {};
    return metric === undefined || seen === undefined ? undefined : { metric, lastSeenMs: seen.wallMs };
  }

  /** Rebuilds the sparkline from stored readings, oldest first. */
  restoreTrend(id: string, buckets: readonly Bucket[]): void {
    const device = this.#devices.get(id);
    if (device?.seen === undefined || buckets.length < 2) return;
    const offsetMs = device.seen.monotonicMs - device.seen.wallMs;
    device.spark = new Spark();
    for (const { startMs, mean } of buckets) device.spark.add(mean, startMs + offsetMs);
    device.revision = ++this.#revision;
  }

  /** The devices whose limits to refresh next: those that pages have shown since the last call, and the others in turn. */
  nextToRefresh(): string[] {
    if (this.#unrefreshed.length === 0) this.#unrefreshed = [...this.#devices.keys()];
    const ids = new Set([...this.#shown, ...this.#unrefreshed.splice(-REFRESHED_MAX)]);
    this.#shown.clear();
    return [...ids];
  }

  limit({
    device: id,
    silence,
    overdue = [],
    units,
  }: Pick<DeviceSnapshot, 'device' | 'silence' | 'overdue' | 'units'>): void {
    const device = this.#devices.get(id);
    // Messages lack the units that gateways infer, and a battery's inferred volts or a doubt may be withdrawn.
    const kept = Object.entries(device?.units ?? {}).filter(([metric, unit]) => unit !== '' && !/bat/i.test(metric));
    const merged = { ...Object.fromEntries(kept), ...units };
    if (device && JSON.stringify(device.units ?? {}) !== JSON.stringify(merged))
      [device.units, device.revision] = [merged, ++this.#revision];
    // An overdue value is shown as unavailable, since it would look as recent as the device's last reading.
    for (const metric of overdue)
      if (device?.values[metric] != null && !Object.hasOwn(device.lastValues, metric))
        [device.values[metric], device.revision] = [null, ++this.#revision];
    if (device && silence && JSON.stringify(device.silence) !== JSON.stringify(silence))
      [device.silence, device.revision] = [silence, ++this.#revision];
  }

  meta(id: string, meta: DeviceMeta, now: Instant): void {
    const device = this.#device(id, now);
    device.meta = device.live.meta = meta;
    this.#renamed(device);
  }

  /** Replaces the label and location, and lists the device even if it has not reported yet. */
  describe(id: string, details: DeviceDetails, now: Instant): void {
    const device = this.#device(id, now);
    device.details = details;
    this.#renamed(device);
  }

  /** Replaces the devices that have a firing `silent` alert, each with the time at which it fired. */
  silent(firedAtMs: ReadonlyMap<string, number>): void {
    for (const id of [...this.#silent.keys(), ...firedAtMs.keys()]) {
      const device = this.#devices.get(id);
      if (device === undefined || device.silentAtMs === firedAtMs.get(id)) continue;
      device.silentAtMs = firedAtMs.get(id);
      device.revision = ++this.#revision;
    }
    this.#silent = firedAtMs;
  }

  /** Sets which devices a user has marked as temporarily out of use. */
  away(ids: ReadonlySet<string>): void {
    for (const id of [...this.#away, ...ids]) {
      const device = this.#devices.get(id);
      if (device === undefined || device.isAway === ids.has(id)) continue;
      [device.isAway, device.revision] = [ids.has(id), ++this.#revision];
    }
    this.#away = ids;
  }

  availability(id: string, availability: 'online' | 'offline', now: Instant): void {
    const device = this.#device(id, now);
    device.availability = device.live.availability = availability;
  }

  remove(id: string): void {
    this.#devices.delete(id);
    this.#removals++;
    this.#sorted.clear();
    this.#revision++;
  }

  /** One page of matching rows. Ties are in natural id order. */
  list(
    { query, ids, show, tests, location, battery, limit, offset = 0, sort = 'id', order = 'asc' }: DeviceView,
    now: Instant,
    sees?: Sees,
    { alarms, batteries }: Found = {},
  ): DeviceList {
    const chosen = ids === undefined ? undefined : new Set(ids.split(','));
    const retired = this.#retired(now);
    const states = show === 'not-online' ? ['silent', 'offline'] : [show];
    const place = location === undefined ? undefined : locationKey(location.trim());
    const isShown = (device: Device): boolean => {
      if (show === 'all' || show === 'alarm') return show === 'all' || alarms?.has(device.id) === true;
      if (isHub(device)) return false;
      return isExpected(device) ? states.includes(stateOf(device, now)) : show === 'never' && !device.isAway;
    };
    const visible = this.#inOrder(sort === 'worst' ? 'name' : sort, order, now).filter(
      ({ id }) => (chosen?.has(id) ?? !retired.has(id)) && sees?.(id) !== false,
    );
    const matches = searched(visible, query).filter(
      (device) =>
        (tests !== 'omit' || !isTest(device)) &&
        (place === undefined || place === locationKey(factOf('location', device.id, device.facts))) &&
        (battery === undefined || batteries?.has(device.id)) &&
        isShown(device),
    );
    if (sort === 'worst') {
      const rank = (device: Device): number =>
        alarms?.get(device.id) ?? (alarms?.size ?? 0) + STATE_RANKS[device.isAway ? 'online' : stateOf(device, now)];
      matches.sort((a, b) => rank(a) - rank(b));
    }
    if (tests === 'last') matches.sort((a, b) => +isTest(a) - +isTest(b));
    const rows = matches.slice(offset, offset + limit).flatMap(({ id }) => this.row(id, now, sees) ?? []);
    return { matched: matches.length, rows };
  }

  row(id: string, now: Instant, sees?: Sees): DeviceRow | undefined {
    const device = this.#devices.get(id);
    if (device && this.#shown.size < REFRESHED_MAX) this.#shown.add(id);
    return device === undefined || sees?.(id) === false ? undefined : visibleRow(rowOf(device, now), sees);
  }

  counts(now: Instant, sees?: Sees): Overview['devices'] {
    const retired = this.#retired(now);
    const counts: Overview['devices'] = { total: 0, online: 0, silent: 0, offline: 0, forgotten: this.#forgotten };
    for (const device of this.#devices.values()) {
      if (isHub(device) || retired.has(device.id) || sees?.(device.id) === false) continue;
      counts.total++;
      if (isExpected(device)) counts[stateOf(device, now)]++;
      if (isTest(device)) counts.tests = (counts.tests ?? 0) + 1;
    }
    return this.isLoading ? { ...counts, isLoading: true } : counts;
  }

  readingsPerS(now: Instant): number {
    return this.#rate.perS(now.monotonicMs);
  }

  revisionOf(id: string): number {
    return this.#devices.get(id)?.revision ?? 0;
  }

  #device(id: string, now: Instant): Device {
    let device = this.#devices.get(id);
    if (device === undefined) {
      if (this.#devices.size >= this.#max) this.#evict();
      device = {
        id,
        sortKey: naturalKey(id),
        meta: undefined,
        details: {},
        availability: undefined,
        seen: undefined,
        lastMessageMs: now.monotonicMs,
        tsMs: undefined,
        silence: undefined,
        readings: 0,
        live: {},
        values: {},
        lastValues: {},
        hasMembers: this.#prefixes.has(id),
        sparkMetric: undefined,
        spark: new Spark(),
        facts: {},
        text: searchText(id),
        revision: 0,
      };
      this.#devices.set(id, device);
      this.#notePrefixes(id);
      this.#sorted.clear();
    }
    device.lastMessageMs = now.monotonicMs;
    device.revision = ++this.#revision;
    return device;
  }

  #retired({ wallMs }: Instant): Set<string> {
    const seenMs = (id: string): number | undefined => this.#devices.get(id)?.seen?.wallMs;
    return new Set([
      ...[...this.renamed].flatMap(([own, id]) => (isRetired(id, own, seenMs(id)) ? id : [])),
      // A replaced sensor is hidden unless it has reported since its replacement at `atMs`. If a wrong clock put `atMs` in the future, any
      // reading keeps the sensor visible.
      ...[...this.replaced].flatMap(([id, atMs]) => ((seenMs(id) ?? 0) <= (atMs > wallMs ? 0 : atMs) ? id : [])),
    ]);
  }

  #notePrefixes(id: string): void {
    for (let end = id.indexOf('.'); end > 0 && this.#prefixes.size < this.#max; end = id.indexOf('.', end + 1)) {
      this.#prefixes.add(id.slice(0, end));
      const hub = this.#devices.get(id.slice(0, end));
      if (hub?.hasMembers === false) Object.assign(hub, { hasMembers: true, revision: ++this.#revision });
    }
  }

  /** Evicts the 1% of devices that have been silent longest. Evicting in batches avoids sorting the full table for every new device. */
  #evict(): void {
    const bySilence = [...this.#devices.values()].sort((a, b) => a.lastMessageMs - b.lastMessageMs);
    for (const { id } of bySilence.slice(0, Math.ceil(this.#max / 100))) this.#devices.delete(id);
    this.#forgotten += bySilence.length - this.#devices.size;
  }

  #inOrder(sort: keyof typeof SORT_KEYS, order: 'asc' | 'desc', now: Instant): Device[] {
    const cached = this.#sorted.get(`${sort} ${order}`);
    if (cached !== undefined) return cached;
    const isBase = sort === 'id' && order === 'asc';
    const sorted = isBase
      ? [...this.#devices.values()].sort((a, b) =>
          (a.sortKey === b.sortKey ? a.id > b.id : a.sortKey < b.sortKey) ? -1 : 1,
        )
      : sortedBy(this.#inOrder('id', 'asc', now), (device) => SORT_KEYS[sort](device, now), order);
    // Caches the order for text keys, which are slow to compare and do not change with each reading.
    if (sort === 'id' || sort === 'name' || sort === 'location') this.#sorted.set(`${sort} ${order}`, sorted);
    return sorted;
  }

  #renamed(device: Device): void {
    const text = searchText(device.id, device.meta, device.details);
    if (text !== device.text) this.#sorted.clear();
    device.text = text;
    const [{ location, attributes }, { area, model, software: firmware }] = [device.details, { ...device.meta }];
    device.facts = { location, attributes, area, firmware, model: model === 'unknown' ? undefined : model };
  }
}

/** Metrics that a reading omits keep their last value. Returns whether a metric is new or has changed its type. */
function showValues(device: Device, values: Decoded['values'], units: Decoded['units']): boolean {
  let isChanged = false;
  device.live.values ??= {};
  for (const name in values) {
    if (!Object.hasOwn(device.values, name) && Object.keys(device.values).length >= PAYLOAD_LIMITS.fieldsMax) continue;
    isChanged ||= typeof device.values[name] !== typeof values[name];
    device.values[name] = device.live.values[name] = values[name] ?? null;
    const unit = units?.[name];
    if (typeof unit === 'string' && unit !== device.units?.[name]) device.units = { ...device.units, [name]: unit };
  }
  return isChanged;
}

function chooseSpark(device: Device): void {
  const metric = trendMetricOf({ values: device.values, ...rolesOf(device) })?.metric;
  if (metric !== device.sparkMetric) [device.sparkMetric, device.spark] = [metric, new Spark()];
}

function rolesOf({ roles, settings }: Device): Pick<DeviceRow, 'roles'> {
  if (settings === undefined) return roles === undefined ? {} : { roles };
  const set = Object.entries(settings).map(([name, setting]) => [name, statedKindOf(name, setting)]);
  return { roles: { ...roles, ...chartRolesOf(Object.fromEntries(set), roles) } };
}

/** Created on first use, since a collator maps ICU's tables into memory. */
let collator: Intl.Collator | undefined;
const STATE_RANKS: Record<DeviceState, number> = { offline: 0, silent: 1, online: 2 };

type SortKey = string | number | undefined;

const SORT_KEYS: Record<Exclude<DeviceSort, 'worst'>, (device: Device, now: Instant) => SortKey> = {
  id: ({ id }) => id,
  name: nameOf,
  location: areaOf,
  state: (device, now) => STATE_RANKS[stateOf(device, now)],
  lastSeen: ({ seen }) => seen?.monotonicMs,
  interval: ({ silence }) => silence?.intervalMs,
};

/**
 * A sort key for an id. Comparing keys as plain strings gives the order of a numeric Intl.Collator, but far faster. `_` becomes `!` to sort
 * first, and each number is prefixed with its length, so that 2 sorts before 10.
 */
function naturalKey(id: string): string {
  return id
    .toLowerCase()
    .replace(/_|0*(\d+)/g, (_, digits) => (digits ? `0${String.fromCharCode(digits.length)}${digits}` : '!'));
}

function sortedBy(devices: readonly Device[], keyOf: (device: Device) => SortKey, order: 'asc' | 'desc'): Device[] {
  collator ??= new Intl.Collator('en', { numeric: true, sensitivity: 'accent' });
  const { compare } = collator;
  const sign = order === 'asc' ? 1 : -1;
  return devices
    .map((device) => ({ device, key: keyOf(device) }))
    .sort(({ key: a }, { key: b }) => {
      if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
      return sign * (typeof a === 'number' ? a - Number(b) : compare(a, String(b)));
    })
    .map(({ device }) => device);
}

function nameOf({ id, meta, details }: Device): string {
  return details.label || meta?.name || id;
}

function areaOf({ meta, details }: Device): string | undefined {
  return details.location || meta?.area || undefined;
}

function searchText(id: string, meta?: DeviceMeta, { label, location, attributes }: DeviceDetails = {}): string {
  const { name, area, model, manufacturer, source, software } = { ...meta };
  return [id, label, location, name, area, model, manufacturer, source, software, ...Object.values(attributes ?? {})]
    .join('\n')
    .normalize()
    .toLowerCase();
}

function isTest({ meta, details }: Device): boolean {
  return meta?.manufacturer === SIMULATOR && !details.location;
}

function isHub({ hasMembers, seen, imported, availability }: Device): boolean {
  // A hub whose own will says that it is offline needs attention like any device.
  return hasMembers && seen === undefined && imported === undefined && availability !== 'offline';
}

/**
 * Whether the device should be reporting, and so can count as silent. False if it has sent no reading, or if a user has marked it as out of
 * use for the season (`isAway`).
 */
function isExpected({ seen, availability, isAway }: Device): boolean {
  return !isAway && (seen !== undefined || availability === 'offline');
}

function stateOf(device: Device, now: Instant): DeviceState {
  if (device.reportedState !== undefined) return device.reportedState;
  if (device.availability === 'offline') return 'offline';
  if ((device.seen?.wallMs ?? 0) < (device.silentAtMs ?? Number.NEGATIVE_INFINITY)) return 'silent';
  const heard = { lastSeenMs: device.seen?.monotonicMs, silence: device.silence ?? UNKNOWN };
  return livenessOf(heard, now.monotonicMs) === 'silent' ? 'silent' : 'online';
}

/** The units and labels, with those that the user has set. */
function settingsOf({ units, states, settings = {} }: Device): Pick<DeviceRow, 'units' | 'labels' | 'states'> {
  const texts = (option: 'unit' | 'label' | 'states'): Record<string, string> =>
    Object.fromEntries(Object.entries(settings).flatMap(([name, { [option]: text }]) => (text ? [[name, text]] : [])));
  return { units: { ...units, ...texts('unit') }, labels: texts('label'), states: { ...states, ...texts('states') } };
}

function rowOf(own: Device, now: Instant): DeviceRow {
  const device = !own.seen && own.imported?.settings ? { ...own, settings: own.imported.settings } : own;
  const spark = device.spark.values();
  const older = Object.keys(device.values).filter((name) => !Object.hasOwn(device.lastValues, name));
  return {
    id: device.id,
    name: nameOf(device),
    area: areaOf(device) ?? null,
    ...(device.details.label && { label: device.details.label }),
    ...(device.details.location && { location: device.details.location }),
    ...(device.details.attributes && { attributes: device.details.attributes }),
    model: device.meta?.model ?? null,
    ...(device.meta?.software && { firmware: device.meta.software }),
    source: device.meta?.source ?? 'unknown',
    ...(device.meta?.manufacturer === SIMULATOR && { isSimulated: true }),
    ...(device.details.hasAccount && { hasAccount: true }),
    ...(isHub(device) && { isHub: true }),
    ...(device.isAway && { isAway: true }),
    state: stateOf(device, now),
    lastSeenMs: device.seen?.wallMs ?? null,
    tsMs: device.tsMs ?? null,
    silence: device.silence,
    intervalMs: device.silence?.intervalMs ?? null,
    readings: device.readings,
    values: device.values,
    ...(device.seen === undefined &&
      device.imported && { values: device.imported.values, importedUntilMs: device.imported.importedUntilMs }),
    ...(older.length > 0 && { older }),
    ...(device.units && { units: device.units }),
    ...((device.settings ?? device.states) && settingsOf(device)),
    ...markedUnits(device),
    ...rolesOf(device),
    spark: device.sparkMetric === undefined || spark.length < 2 ? null : { metric: device.sparkMetric, values: spark },
  };
}
