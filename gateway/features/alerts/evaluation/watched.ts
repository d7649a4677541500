import { isSameText, type MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { STATED } from '../../../devices/registry/quantity.ts';
import type { Windows, WindowValue } from '../../../metrics/index.ts';
import {
  type BatteryScale,
  Column,
  liveValue,
  mayBeBattery,
  nextScale,
  type ReadingBatch,
  rawValue,
  Shape,
} from '../../../series/index.ts';
import {
  comparable,
  type DeviceRules,
  type Gauge,
  gaugeOf,
  type Input,
  idle,
  isBatteryLow,
  isEvent,
  isFlaggedGood,
  keyOf,
  mayBeBars,
  own,
  ProbeHealth,
  type ProbeOptions,
  quantityOf,
  type RuleIndex,
  readsField,
  type Sample,
  windowSample,
} from '../core/index.ts';
import type { Tally } from '../no-data/reporting-log.ts';

/**
 * How often to look up again which quantity, such as temperature, each field measures. That depends on the field's unit, which a user may
 * change, and on metadata from the device, which may be stored later than the first reading.
 */
const RECHECK_MS = 10_000;
const ABSENT = -1;
const UNAVAILABLE = -2;

type Notes = Partial<DeviceEntry> & Pick<DeviceEntry, 'metrics'>;

interface Plan {
  fields: readonly Field[];
  /** For each of `fields`, its index among a reading's metrics; ABSENT if the reading omits it, or UNAVAILABLE if it is marked as such. */
  slots: number[];
}

export interface WatchedOptions extends ProbeOptions {
  windows: Windows | undefined;
  /** The interval between checks for changes to a device's fields, units, roles and labels. A value below RECHECK_MS has no effect. */
  recheckMs: () => number;
  /** Called when a device that `battery low` covers sends a new set of fields. */
  onNewFields: (device: string) => void;
  /** Called when a rule is found to read an event. */
  onEvent: () => void;
}

const NO_GROUPS: DeviceRules['thresholds'] = [];
/** `count`, and a window of a comparison, take text too. */
const takesText = ({ window }: Input): boolean => window?.fn === 'count' || window?.test !== undefined;

const PLANS = new Column<Shape, Plan>(Shape);

/** A device's field that rules read. */
export class Field {
  readonly name: string;
  value: MetricValue | undefined;
  /** The timestamp of the newest reading that had the field. */
  takenMs = 0;
  isFlaggedGood = false;
  isEvent = false;
  /** The metric was `null` or out of range after that value. */
  isUnavailable = false;
  /** The device's latest reading lacked the field. */
  isAbsent = false;
  /** The keys of this field's alerts: `key` for a breach, and `missingKey` for missing data. */
  readonly key: string;
  readonly missingKey: string;
  quantity: ReturnType<typeof quantityOf>;
  gauge: Gauge | undefined;
  readonly probe: ProbeHealth;
  groups: DeviceRules['thresholds'] = [];
  /** Those of `groups` that read a window of the field, rather than its latest value. */
  windowed: DeviceRules['thresholds'] = NO_GROUPS;
  /** A value strictly between `low` and `high` cannot breach any of the other rules. */
  low = -Infinity;
  high = Infinity;
  /** Whether the field counts as missing while it is unavailable. Not for text, which is often a rare event such as a button's `action`. */
  isExpected = false;
  /** True if only `battery low` reads the field. A battery is reported too rarely for its absence to count as missing data. */
  isOnlyGauge = false;
  /** Set for a battery field: the scale (percent, volts or lithium-ion) of each of the device's batteries, for `quantity` and `gauge`. */
  scales: Record<string, BatteryScale> | undefined;
  readonly #device: string;
  readonly #windows: Windows | undefined;

  constructor(device: string, name: string, options: ProbeOptions & Pick<WatchedOptions, 'windows'>) {
    [this.#device, this.#windows] = [device, options.windows];
    this.probe = new ProbeHealth(device, name, options);
    this.name = name;
    this.key = keyOf({ device, metric: name });
    this.missingKey = keyOf({ device, metric: name, isMissing: true });
  }

  windowValue(input: Input): WindowValue {
    return this.#windows?.read(this.#device, this.name, input);
  }

  /** The latest value, if there is one. It is stale while the field is unavailable. */
  samples(input: Input): Sample[] {
    if (input.window) {
      const hasFailed = this.isUnavailable || this.probe.fault === 'failed';
      return [windowSample(this.name, input, hasFailed, () => this.windowValue(input))];
    }
    const { value: lastValue, quantity } = this;
    if (this.isEvent) return [idle(this.name)];
    if (isBatteryLow(input)) {
      const value = this.gauge?.charge(lastValue ?? '');
      return value === undefined ? [] : [{ metric: this.name, value, reported: lastValue ?? '' }];
    }
    if (input.isQuantity && this.isFlaggedGood) return [{ metric: this.name, value: 100, reported: lastValue ?? '' }];
    const value = !input.isQuantity
      ? lastValue
      : typeof lastValue === 'number'
        ? quantity?.convert(lastValue)
        : undefined;
    // A probe that has been unavailable since this process started may still be past its limit.
    if (value === undefined && this.isUnavailable && this.isExpected)
      return [{ metric: this.name, value: 0, isStale: true, isDoubtful: true }];
    const [isStale, isDoubtful] = [this.isUnavailable, this.probe.fault === 'failed'];
    return value === undefined ? [] : [{ metric: this.name, value, isStale, isDoubtful }];
  }

  /**
   * Infers from the latest value whether the battery reports percent, volts or bars. The device's stored state learns that only on its
   * next write.
   */
  learnScale(scales: Record<string, BatteryScale>, value: MetricValue, entry: () => Notes): void {
    const { name } = this;
    const scale = nextScale(own(scales, name), name, value);
    if (scale !== undefined) scales[name] = scale;
    this.isFlaggedGood = !this.isOnlyGauge && mayBeBars(name, value, scales) && isFlaggedGood(name, value, entry());
  }

  /** Applies a value that arrived while no rule read the field. Does nothing if the field already has it. */
  restore(value: MetricValue | null | undefined, entry: Notes, atMs: number): void {
    if (value === undefined) return;
    this.isUnavailable = value === null || this.isErrorText(value);
    if (value === null || this.isUnavailable || value === this.value) return;
    this.value = value;
    if (typeof value === 'number' && this.probe.note(value, own(entry.raw, this.name), atMs)) this.isExpected = true;
    if (this.scales !== undefined) this.learnScale(this.scales, value, () => entry);
  }

  /** A probe that sends an error text in place of its number has failed. */
  isErrorText(value: MetricValue): boolean {
    return typeof value === 'string' && this.isExpected && this.needsNumber && typeof comparable(value) !== 'number';
  }

  isReadBy(input: Input): boolean {
    return isBatteryLow(input)
      ? this.gauge !== undefined
      : isSameText(input.metric, input.isQuantity ? this.quantity?.name : this.name);
  }

  isNormal({ input, low, high }: DeviceRules['thresholds'][number]): boolean {
    const value = input.window ? this.windowValue(input) : this.samples(input)[0]?.value;
    return typeof value === 'number' && value > low && value < high;
  }

  get needsNumber(): boolean {
    return (
      this.gauge === undefined &&
      this.groups.every(({ input, high, isRemote }) => high > -Infinity && !isRemote && !takesText(input))
    );
  }

  get isMissing(): boolean {
    return (
      this.isExpected && !this.isEvent && !this.isOnlyGauge && (this.isUnavailable || this.probe.fault !== undefined)
    );
  }
}

/** The rules that cover one device, and the latest values of the fields that they read. */
export class Watched {
  readonly device: string;
  rules: DeviceRules = { thresholds: [], anomalies: [] };
  /** The index that `rules` is from. */
  index: RuleIndex | undefined;
  /** The array is replaced whenever a field or its rules change. A cached `Plan` is valid only for the array that it was built from. */
  fields: readonly Field[] = [];
  /** The timestamp of the device's newest reading. */
  newestMs = 0;
  /** The time of the last breach or recovery reported for this device; strictly increasing. */
  observedMs = 0;
  /** The shard and receive time of the first reading; -1 and 0 before it. */
  shard = -1;
  firstMs = 0;
  /** True if the device's readings have arrived on more than one shard. */
  hasSeveralShards = false;
  tally: Tally | undefined;
  readonly #options: WatchedOptions;
  #shape: Shape | undefined;
  #recheckMs = Infinity;
  #notes = '';

  constructor(device: string, options: WatchedOptions) {
    this.device = device;
    this.#options = options;
  }

  get isRead(): boolean {
    return this.fields.length + this.rules.anomalies.length > 0;
  }

  setRules(index: RuleIndex, rules: DeviceRules): void {
    [this.index, this.rules] = [index, rules];
    this.assign([]);
  }

  /** Applies a reading. Returns true if it cannot cause a breach, so that most readings skip the evaluation. */
  track(batch: ReadingBatch, index: number, takenMs: number): boolean {
    const shape = batch.shapes[index] as Shape;
    this.#shape = shape;
    if (this.rules.thresholds.length === 0) return true;
    if (takenMs > this.#recheckMs) this.recheck();
    const known = PLANS.get(shape);
    const { fields, slots } = known?.fields === this.fields ? known : this.#plan(shape);
    let isQuiet = true;
    for (let at = 0; at < fields.length; at++) {
      const [field, slot] = [fields[at] as Field, slots[at] as number];
      field.isAbsent = slot === ABSENT;
      if (slot !== ABSENT) field.takenMs = takenMs;
      if (slot < 0) {
        if (slot === UNAVAILABLE) field.isUnavailable = true;
        isQuiet &&= !field.isMissing;
        continue;
      }
      const value = shape.kinds[slot] === 'boolean' ? liveValue(batch, index, slot) : batch.value(index, slot);
      if (field.isErrorText(value)) {
        [field.isUnavailable, isQuiet] = [true, false];
        continue;
      }
      field.value = value;
      field.isUnavailable = false;
      if (typeof value === 'number' && field.probe.note(value, rawValue(batch, index, field.name), takenMs))
        isQuiet = false;
      if (field.scales !== undefined) field.learnScale(field.scales, value, this.#entryWith.bind(this, batch, index));
      field.isExpected = shape.kinds[slot] !== 'string';
      const level = field.isOnlyGauge ? (field.gauge?.charge(value) ?? Number.MAX_VALUE) : value;
      isQuiet &&= typeof level === 'number' && level > field.low && level < field.high;
      for (const group of field.windowed) isQuiet &&= field.isNormal(group);
    }
    return isQuiet;
  }

  /** The values that were taken after a time, with null for a field that is unavailable. */
  valuesSince(sinceMs: number): Record<string, MetricValue | null> {
    const recent = this.fields.filter(({ takenMs }) => takenMs > sinceMs);
    return Object.fromEntries(
      recent.map(({ name, value = null, isUnavailable }) => [name, isUnavailable ? null : value]),
    );
  }

  /** Whether a reading has the newest values of the fields that rules read, although other fields have been reported since. */
  hasNewestOf(shape: Shape, takenMs: number): boolean {
    const known = PLANS.get(shape);
    const { fields, slots } = known?.fields === this.fields ? known : this.#plan(shape);
    const read = fields.filter((_, at) => slots[at] !== ABSENT);
    return read.length > 0 && read.every((field) => field.takenMs < takenMs);
  }

  #entryWith(batch: ReadingBatch, index: number): Notes {
    const entry = this.#options.entryOf(this.device);
    return { ...entry, metrics: { ...entry?.metrics, ...metricsOf(batch, index) } };
  }

  /** Assigns the rules again if the device's fields or their descriptions have changed. */
  recheck(): void {
    const { units, roles, labels, input, metrics = {} } = this.#options.entryOf(this.device) ?? {};
    const notes = JSON.stringify([units, roles, labels, input, Object.keys(metrics).length]);
    this.#recheckMs = this.newestMs + Math.max(RECHECK_MS, this.#options.recheckMs());
    if (notes !== this.#notes) this.assign([]);
    this.#notes = notes;
  }

  /** Works out which threshold rules read each tracked field. Also starts tracking each of the fields in `names` that a rule reads. */
  assign(names: readonly string[]): void {
    const { thresholds } = this.rules;
    const hasQuantities = thresholds.some(({ input }) => input.isQuantity);
    const entry = thresholds.length > 0 ? this.#options.entryOf(this.device) : undefined;
    const batteries = { ...this.fields.find(({ scales }) => scales)?.scales, ...entry?.batteries };
    // The entry does not have the fields of a device's first reading yet.
    const metrics = { ...Object.fromEntries(names.map((name) => [name, null])), ...entry?.metrics };
    const notes = { ...entry, metrics, batteries, units: { ...this.#shape?.units, ...entry?.units } };
    if (notes[STATED]) notes[STATED] = { ...notes[STATED], units: { ...this.#shape?.units, ...notes[STATED].units } };
    const known = new Map(this.fields.map((field) => [field.name, field]));
    // A text may turn out to be an event, since the role that a reading declares is saved later.
    this.#recheckMs = hasQuantities || this.#shape?.kinds.includes('string') ? this.newestMs + RECHECK_MS : Infinity;
    const fields = [...new Set([...known.keys(), ...names])].flatMap((name) => {
      const quantity = hasQuantities ? quantityOf(name, notes) : undefined;
      const groups = thresholds.filter(({ input }) => readsField(input, name, notes));
      if (groups.length === 0 && !known.has(name)) return [];
      const field = known.get(name) ?? new Field(this.device, name, this.#options);
      field.probe.describe(notes);
      field.isEvent = isEvent(notes, name);
      if (field.isEvent) this.#options.onEvent();
      field.gauge = groups.some(({ input }) => isBatteryLow(input)) ? gaugeOf(name, notes) : undefined;
      field.scales = (field.gauge || quantity?.name === 'battery') && mayBeBattery(name) ? batteries : undefined;
      field.isOnlyGauge = field.gauge !== undefined && groups.every(({ input }) => isBatteryLow(input));
      // A field that needs unit conversion is always evaluated, since its raw value cannot be compared with limits in the quantity's unit.
      const isConverted = field.gauge ? !field.isOnlyGauge : quantity !== undefined && quantity.convert(50) !== 50;
      [field.quantity, field.groups] = [quantity, groups.length === thresholds.length ? thresholds : groups];
      const [plain, windowed] = [
        groups.filter(({ input }) => !input.window),
        groups.filter(({ input }) => input.window),
      ];
      field.windowed = windowed.length === 0 ? NO_GROUPS : plain.length === 0 ? field.groups : windowed;
      field.low = plain.reduce((low, group) => Math.max(low, group.low), -Infinity);
      field.high = plain.reduce((high, group) => Math.min(high, group.high), isConverted ? -Infinity : Infinity);
      // A metric that the device's stored state lists once had a value, so it is expected even if this gateway only saw it unavailable.
      const isListed = entry !== undefined && Object.hasOwn(entry.metrics, name);
      field.isExpected ||= isListed && groups.some(({ input, high }) => high > -Infinity && !takesText(input));
      return field;
    });
    // Copies the array to save memory, since a copy has no spare capacity.
    this.fields = fields.slice();
  }

  #plan(shape: Shape): Plan {
    const names = shape.series.slice(0, shape.metricCount).map(({ name }) => name);
    const { fields } = this;
    this.assign([...names, ...(shape.unavailable ?? [])]);
    if (this.rules.thresholds.some(({ input }) => isBatteryLow(input))) this.#options.onNewFields(this.device);
    // `assign` has replaced the `fields` array, which invalidates every cached `Plan`. Restores the old array if no field was added.
    if (this.fields.length === fields.length) this.fields = fields;
    const slots = this.fields.map(({ name }) =>
      shape.unavailable?.includes(name) ? UNAVAILABLE : names.includes(name) ? names.indexOf(name) : ABSENT,
    );
    return PLANS.set(shape, { fields: this.fields, slots });
  }
}

/** A reading's values, with null for a metric that is unavailable. */
export function metricsOf(batch: ReadingBatch, index: number): Record<string, MetricValue | null> {
  const { series, metricCount, unavailable = [] } = batch.shapes[index] as Shape;
  const metrics: Record<string, MetricValue | null> = {};
  for (const name of unavailable) metrics[name] = null;
  for (let field = 0; field < metricCount; field++)
    metrics[series[field]?.name as string] = liveValue(batch, index, field);
  return metrics;
}
