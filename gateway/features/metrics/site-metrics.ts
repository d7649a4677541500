import type { Sees } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { HEADER_FIELDS, nearNames } from '../../../core/history/index.ts';
import { KW_PER_UNIT } from '../../../core/history/meters.ts';
import type { MetricChanged, MetricView, SetRequest } from '../../../core/operations/metrics.ts';
import {
  convertBetween,
  converterOf,
  deviceKey,
  isFieldName,
  isRawField,
  isRescaled,
  type MetricChange,
  type MetricSetting,
  metricIn,
  metricOf,
  storedName,
} from '../../../core/protocol/index.ts';
import { sentIn } from '../../../core/protocol/units/assumed.ts';
import { markedUnits } from '../../../core/protocol/units/index.ts';
import { assertRevision, revisionOf } from '../../collections/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { fieldsOf } from '../../devices/registry/quantity.ts';
import type { MetricSettings } from '../../metrics/index.ts';

export interface SiteMetricsOptions {
  site: string;
  settings: MetricSettings;
  device: (name: string) => DeviceEntry | undefined;
  /** May include the devices of other sites. */
  devices: () => DeviceEntry[];
  /** The unit that the device states for a metric. */
  statedUnit: (device: string, metric: string) => string | undefined;
  /** The device's stored fields, imported ones too, and whether each is numeric. */
  storedFields?: (device: string) => Promise<Map<string, boolean>>;
  /** The devices that have only stored history. */
  imported?: () => Promise<string[]>;
  storedMetric?: (device: string, typed: string, live: object) => Promise<string>;
  offlineGateways?: () => string[];
  /** Some names among which to look for a device whose name is misspelled; none if it has a login. */
  namesLike?: (device: string) => string[];
  isAwaited?: (device: string) => boolean;
}

export type Audit = <T>(change: () => Promise<T>) => Promise<T>;

/** A list of all metrics looks up this many imported devices in the store, and has only the settings of the others. */
const IMPORTED_MAX = 100;
const LATE = 'A gateway did not confirm the change in time; until it has it, it uses the earlier settings.';

/** Lists the metrics of the site's devices, and checks and makes changes to their settings. */
export class SiteMetrics {
  readonly #options: SiteMetricsOptions;

  constructor(options: SiteMetricsOptions) {
    this.#options = options;
  }

  /**
   * Lists the metrics of one device or of all. `sees` filters them for a user with restricted access. An unknown device throws
   * ACCOUNT_NOT_FOUND, but with `sees` the list is empty instead, since the error suggests names that could be hidden from the user.
   */
  list(device?: string, sees?: Sees): MetricView[] {
    const { site, settings } = this.#options;
    const imported = [...settings.keys()]
      .flatMap((key) => (key.startsWith(`${site}/`) ? [key.slice(site.length + 1)] : []))
      .filter((name) => (device ?? name) === name && this.#options.device(name) === undefined)
      .map((name) => this.#entryOrBlank(name))
      .filter((entry) => metricsOf(entry).length > 0);
    if (sees && device !== undefined && !(imported[0] ?? this.#options.device(device))) return [];
    const entries = device === undefined ? [...this.#entries(), ...imported] : [imported[0] ?? this.entry(device)];
    const views = entries.flatMap((entry) => metricsOf(entry).map((metric) => this.#view(entry, metric)));
    return sees ? views.filter((view) => sees(view.device, view.metric)) : views;
  }

  /** Throws ACCOUNT_NOT_FOUND, with similar names as suggestions. */
  entry(device: string): DeviceEntry {
    const entry = this.#options.device(device);
    if (entry !== undefined) return entry;
    const names = this.#entries().map((each) => each.device);
    throw new LatticeError('ACCOUNT_NOT_FOUND', `No device named ${device} has reported.${nearNames(device, names)}`);
  }

  /** Converts a metric name that a user entered to the Unicode normalization form in which the device sends it. */
  nameOf(device: string, typed: string): string {
    const { metrics, settings } = this.#entryOrBlank(device);
    return storedName(typed, { ...metrics, ...settings });
  }

  /** Throws RECORD_CHANGED if this gateway's copy of the metric's settings no longer has this revision. */
  assertRevision(device: string, metric: string, revision: string | undefined): void {
    assertRevision(revision, revisionOf(this.#entryOrBlank(device).settings?.[this.nameOf(device, metric)] ?? {}));
  }

  /** Like `nameOf`, but also finds a metric that has only imported history. */
  async storedNameOf(device: string, typed: string): Promise<string> {
    const { metrics, settings } = this.#entryOrBlank(device);
    return this.#options.storedMetric?.(device, typed, { ...metrics, ...settings }) ?? this.nameOf(device, typed);
  }

  /** Throws METRIC_UNKNOWN, with similar names as suggestions, or ACCOUNT_NOT_FOUND. */
  view(device: string, metric: string, entry: DeviceEntry = this.entry(device)): MetricView {
    const names = metricsOf(entry);
    if (names.includes(metric)) return this.#view(entry, metric);
    throw new LatticeError('METRIC_UNKNOWN', `${device} has no metric named ${metric}.${nearNames(metric, names)}`);
  }

  /** Throws USAGE, and as `view` does. */
  async set(device: string, { metric, ...given }: SetRequest, audit: Audit, mayWait = false): Promise<MetricChanged> {
    const live = this.#options.device(device);
    const stored = live && metricsOf(live).includes(metric) ? undefined : await this.#withStored(device);
    const isImported = !live && stored !== undefined;
    const isSetting = Object.values(given).some((value) => value !== null);
    // An event is declared before it first occurs.
    const isNewEvent = given.kind === 'event' && live !== undefined;
    const isOpen = mayWait || isNewEvent || (!stored && isSetting && this.#options.isAwaited?.(device));
    const view = isOpen
      ? this.#view(stored ?? this.#entryOrBlank(device), metric)
      : this.view(device, metric, stored ?? this.#ifSet(device));
    const change = this.#checked(view, given);
    if (
      isImported &&
      !mayWait &&
      (change.kind ?? change.counter ?? change.unit) === undefined &&
      (change.scale || change.offset)
    )
      refuse(`${device} has only imported history, which a calibration does not change.`);
    const [unit, stated] = [change.unit, this.#options.statedUnit(device, metric)];
    // `kind` and `counter` both say whether the metric is a counter, so setting only one clears the other.
    const replaced =
      change.kind !== undefined || change.counter !== undefined
        ? { kind: change.kind ?? null, counter: change.counter ?? null }
        : {};
    const changed = await this.change(device, metric, { ...change, ...replaced }, audit);
    if (isImported) Object.assign(changed, { imported: true, isWaiting: undefined });
    else if (view.isWaiting && !stored) changed.warnings.push(this.waitText(device, metric));
    if (isImported && [change.scale, change.offset, change.min, change.max].some((each) => typeof each === 'number'))
      changed.warnings.push(`${device} has only imported history; a calibration or a range applies to live readings.`);
    if (unit && stated && unit !== stated && !metricOf(metric) && convertBetween(1, stated, unit) !== 1)
      changed.warnings.push(
        `${metric} was stored in ${stated}. Its earlier values and the limits of its rules are not converted, and now count as ${unit}.`,
      );
    return changed;
  }

  /** The settings that a metric would have after they were all replaced by these. Throws USAGE. */
  planned(device: string, metric: string, setting: MetricSetting): MetricSetting {
    const view = this.#view(this.#entryOrBlank(device), metric);
    const change = this.#checked(
      { ...view, settings: view.settings.sentIn ? { sentIn: view.settings.sentIn } : {} },
      setting,
    );
    return Object.fromEntries(Object.entries(change).filter(([, value]) => value !== null));
  }

  /** Says that a setting waits, with the names that may have been meant. */
  waitText(device: string, metric: string): string {
    const { metrics, lastSeenMs } = this.#entryOrBlank(device);
    if (lastSeenMs !== undefined)
      return `This waits until ${device} reports ${metric}.${nearNames(metric, Object.keys(metrics), false)}`;
    return `This waits until ${device} has reported.${nearNames(device, this.#options.namesLike?.(device) ?? [], false)}`;
  }

  #checked(view: MetricView, given: MetricChange): MetricChange {
    const [{ device, metric }, change] = [view, withSentIn(view, given)];
    if (!isFieldName(metric)) refuse(`${JSON.stringify(metric)} is not a valid metric name.`);
    checkChange(view, change);
    // An issue shows that the device has changed its unit, so even a power may be a mislabelled energy.
    const isDisputed = this.#options.device(device)?.issues?.some(({ field }) => field === metric);
    if (typeof change.unit === 'string')
      checkUnit(metric, change.unit, isDisputed ? undefined : this.#options.statedUnit(device, metric));
    return change;
  }

  /** Audits and makes a change that the caller has checked. */
  async change(device: string, metric: string, change: MetricChange, audit: Audit): Promise<MetricChanged> {
    const { site, settings, offlineGateways } = this.#options;
    const { isOnTime } = await audit(() => settings.change([[deviceKey(site, device), metric, change]]));
    const known = (offlineGateways?.() ?? []).map((name) => `${name} is offline, and applies this once it is back.`);
    return { ...this.#view(this.#entryOrBlank(device), metric), warnings: isOnTime ? known : [...known, LATE] };
  }

  /** The metrics of a device that has only stored history, or of all such devices; undefined for another device. */
  async listImported(device?: string, sees?: Sees): Promise<MetricView[] | undefined> {
    if (device === undefined) {
      const views: MetricView[] = [];
      const names = ((await this.#options.imported?.()) ?? []).filter((name) => sees?.(name) !== false);
      for (const name of names.slice(0, IMPORTED_MAX)) views.push(...((await this.listImported(name, sees)) ?? []));
      for (const name of names.slice(IMPORTED_MAX))
        views.push(...this.list(name, sees ?? (() => true)).map(asImported));
      return views;
    }
    const entry = this.#options.device(device) ? undefined : await this.#withStored(device).catch(() => undefined);
    return (
      entry &&
      metricsOf(entry).flatMap((name) => (sees?.(device, name) === false ? [] : asImported(this.#view(entry, name))))
    );
  }

  /** The device's entry with its stored numeric metrics; undefined if there are none. */
  async #withStored(device: string): Promise<DeviceEntry | undefined> {
    const fields = [...((await this.#options.storedFields?.(device)) ?? [])];
    const blank = fields.flatMap(([name, isNumeric]) =>
      isNumeric && !HEADER_FIELDS.has(name) && !isRawField(name) ? [[name, {}]] : [],
    );
    const entry = this.#entryOrBlank(device);
    return blank[0] && { ...entry, settings: { ...Object.fromEntries(blank), ...entry.settings } };
  }

  /** The device's registry entry. A device with only imported history has none, so it gets a blank entry with its saved metric settings. */
  #entryOrBlank(device: string): DeviceEntry {
    const { site, settings } = this.#options;
    const set = Object.fromEntries(settings.latest(deviceKey(site, device))?.settings ?? []);
    const blank = { site, device, availability: undefined, meta: undefined, lastSeenMs: undefined, metrics: {} };
    return this.#options.device(device) ?? { ...blank, settings: set };
  }

  /** An entry for a device that has not reported, if it has settings. */
  #ifSet(device: string): DeviceEntry | undefined {
    return [this.#entryOrBlank(device)].find((entry) => metricsOf(entry).length > 0);
  }

  #entries(): DeviceEntry[] {
    const { site, devices } = this.#options;
    return devices()
      .filter((entry) => entry.site === site)
      .sort((one, other) => (one.device < other.device ? -1 : 1));
  }

  #view(entry: DeviceEntry, metric: string): MetricView {
    const own = <T>(record: Record<string, T> = {}): T | undefined =>
      Object.hasOwn(record, metric) ? record[metric] : undefined;
    const value = own(entry.metrics) ?? null;
    const settings = own(entry.settings) ?? {};
    const isNumeric = typeof (value ?? 0) === 'number';
    const sinceMs = this.#options.settings.latest(deviceKey(entry.site, entry.device))?.sinceMs.get(metric);
    const raw = own(entry.raw);
    // A value from before the calibration is not in the unit that was set with it.
    const isUncorrected = isRescaled(settings) && raw === undefined && value !== null && settings.unit !== undefined;
    return {
      device: entry.device,
      metric,
      value,
      ...(own(entry.roles) === 'event' && { isEvent: true }),
      raw: value === null || isRescaled(settings) ? (raw ?? value) : value,
      unit:
        (isNumeric &&
          own(entry.units) !== '' &&
          (metricIn(metric, own(entry.units))?.symbol ?? (!isUncorrected && own(entry.units)))) ||
        undefined,
      markedUnit: own(markedUnits(entry, [metric]).markedUnits),
      ...(entry.guessedUnits?.includes(metric) && { isUnitAssumed: true }),
      settings,
      sinceMs,
      ...(!this.#options.device(entry.device) && { unit: settings.unit ?? metricOf(metric)?.symbol }),
      ...(!fieldsOf(entry).includes(metric) && settings.formula === undefined && { isWaiting: true }),
      outOfRange: own(entry.outOfRange)?.count ?? 0,
      revision: revisionOf(settings),
    };
  }
}

const asImported = ({ isWaiting: _, ...view }: MetricView): MetricView => ({ ...view, imported: true });

function metricsOf({ metrics, settings }: DeviceEntry): string[] {
  return Object.keys({ ...metrics, ...settings }).sort();
}

/** Turns `sentIn` into the settings that convert from it. It is kept only where it replaces a guess, since it then holds for the past too. */
function withSentIn({ metric, settings, isUnitAssumed, isWaiting }: MetricView, change: MetricChange): MetricChange {
  if (change.sentIn)
    return {
      ...sentIn(metric, change.sentIn),
      ...change,
      sentIn: isUnitAssumed || isWaiting || settings.sentIn ? change.sentIn : null,
    };
  return settings.sentIn && (change.scale !== undefined || change.unit !== undefined)
    ? { ...change, sentIn: null }
    : change;
}

export function checkChange(
  { metric, value, settings }: Pick<MetricView, 'metric' | 'value' | 'settings'>,
  change: MetricChange,
): void {
  const isSet = (option: keyof MetricSetting): boolean => (change[option] ?? undefined) !== undefined;
  const isCorrection = (['scale', 'offset', 'min', 'max'] as const).some(isSet);
  if (Object.keys(change).length === 0) refuse('Name at least one option to set or clear.');
  // `measurement` makes any metric an ordinary one again.
  const isMeter = isSet('kind') && change.kind !== 'event' && change.kind !== 'measurement';
  if (typeof (value ?? 0) !== 'number' && (isCorrection || isSet('unit') || isSet('counter') || isMeter))
    refuse(
      `${metric} is ${typeof value === 'string' ? 'a text' : 'on or off'}, not a number; it can only get a label, or become an event.`,
    );
  if (typeof value === 'string' && isSet('states')) refuse(`${metric} is a text, which is shown as it is.`);
  if (isSet('kind') && isSet('counter')) refuse('Set either the kind or counter, not both.');
  const { min, max } = { ...settings, ...change };
  if (typeof min === 'number' && typeof max === 'number' && min > max)
    refuse(`The minimum, ${min}, is above the maximum, ${max}, so no value would be valid.`);
}

/** Refuses to change a known metric's unit, which all devices share, or to take a power for an energy. */
export function checkUnit(metric: string, unit: string, stated: string | undefined): void {
  const known = metricOf(metric)?.symbol ?? stated;
  const convert = converterOf(metric, unit);
  if (known === undefined || known === unit || convert?.(1) === 1) return;
  if (KW_PER_UNIT.has(known) && /Wh$/i.test(unit))
    refuse(
      `${metric} is stored in ${known}. To count its energy, run \`lattice meter set DEVICE:METRIC ROLE\` without --unit.`,
    );
  if (metricIn(metric, unit) === undefined) return;
  const { scale, offset } = convert ? sentIn(metric, unit) : {};
  const conversion = `--scale ${scale}${offset ? ` --offset ${offset}` : ''}`;
  refuse(
    `${metric} is stored ${known === '' ? 'without a unit' : `in ${known}`}, and that cannot change. ` +
      (convert === undefined ? '' : `If the device really sends ${unit}, convert it with ${conversion}. `) +
      `To have it in ${unit} as well, compute another metric with \`lattice metric add\`.`,
  );
}

export function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
