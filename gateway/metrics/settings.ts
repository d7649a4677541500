import { type Clock, DAY_MS, delay } from '../../core/base/time/index.ts';
import type { Calibration } from '../../core/history/index.ts';
import { parseExpression, renameDevice } from '../../core/protocol/expression/index.ts';
import {
  isProbe,
  METRIC_OPTIONS,
  type MetricChange,
  type MetricOption,
  type MetricSetting,
  metricSettingSchema,
} from '../../core/protocol/index.ts';
import { withConversion } from '../../core/protocol/units/assumed.ts';
import type { SharedState } from '../cluster/crdt/index.ts';
import { calibrated } from './calibration.ts';
import { AHEAD_MS_MAX, type Period, PeriodDraft } from './period.ts';
import type { Profiles } from './profiles.ts';
import type { Input } from './samples.ts';

/*
 * One CRDT document per device, with a leaf `=OPTION.METRIC` per option, so that concurrent changes to different options are both
 * kept. A leaf lists the option's versions in the order in which they were written. See docs/design/pipeline.md.
 */
export const METRIC_COLLECTION = 'metric';
type Version = [sinceMs: number, value: number | string | boolean | null];

const VERSIONS_MAX = 32;
/** How far ahead a change is dated, so that it reaches the disk and the other gateways before it applies. */
const LEAD_MS = { alone: 200, shared: 1_000 };
/** The time allowed for a broker's clock to lag behind this gateway's. */
const SKEW_MS = { alone: 10, shared: 250 };
const TIMEOUT_MS = { disk: 10_000, peers: 5_000 };
/** A cleared option is remembered this long, for messages that are read late. */
const CLEARED_AGE_MS_MAX = 30 * DAY_MS;

const PERIODS_MAX = 500_000;

export type DeviceChange = [key: string, metric: string, change: MetricChange];
export const CLEAR_ALL: MetricChange = Object.fromEntries(METRIC_OPTIONS.map((option) => [option, null]));

export interface MetricSettingsOptions {
  shared: Pick<SharedState, 'state' | 'write' | 'flushed' | 'replicated'>;
  clock: Clock;
  /** Mesh time, which is also the clock of the receive times. */
  nowMs: () => number;
  isAlone: () => boolean;
  profiles?: Profiles;
}

/**
 * The users' settings for each device (by `site/device`) and metric, versioned by the receive time from which they apply. A device's own
 * settings cover those of its profiles, option by option.
 */
export class MetricSettings {
  readonly #options: MetricSettingsOptions;
  readonly profiles: Profiles | undefined;
  /** Stands for all devices where a profile has changed. */
  readonly everyKey: string;
  /** The devices that have or had settings of their own. */
  readonly #keys = new Set<string>();
  /** The period last asked for, of each of those, and of every device while a profile has metric settings. */
  readonly #periods = new Map<string, Period>();
  readonly #listeners: ((key: string) => void)[] = [];

  constructor(options: MetricSettingsOptions) {
    this.#options = options;
    const { state } = options.shared;
    [this.profiles, this.everyKey] = [options.profiles, `${options.profiles?.site}/*`];
    for (const { key } of state.docs(METRIC_COLLECTION)) this.#keys.add(key);
    const changed = (key: string): void => {
      for (const each of key === this.everyKey ? this.#periods.keys() : [key]) this.#replace(each, undefined);
      for (const listener of this.#listeners) listener(key);
    };
    state.onChange(({ collection, key }) => {
      if (collection !== METRIC_COLLECTION) return;
      if (key !== this.everyKey) this.#keys.add(key);
      changed(key);
    });
    this.profiles?.onChange((device = '*', isStored) => {
      const key = `${this.profiles?.site}/${device}`;
      // A fleet that describes itself for the first time must not make every listener start over for each device.
      if (isStored || device === '*' || this.#periods.has(key)) changed(key);
    });
  }

  /** Calls back for local and replicated changes, possibly before they apply. The listener must not read the settings at once. */
  onChange(listener: (key: string) => void): void {
    this.#listeners.push(listener);
  }

  /** The devices that have or had settings of their own. */
  keys(): IterableIterator<string> {
    return this.#keys.keys();
  }

  /** The settings for a reading that was received at `atMs`. Passing the `last` result for the device saves a lookup. */
  at(key: string, atMs: number, last?: Period): Period | undefined {
    if (last !== undefined && this.#holds(last, atMs)) return last;
    if (!this.#mayHave(key)) return undefined;
    let period = this.#periods.get(key);
    if (period === undefined || !this.#holds(period, atMs)) {
      // Devices that have come and gone must not fill the memory.
      if (this.#periods.size >= PERIODS_MAX) for (const each of this.#periods.keys()) this.#replace(each, undefined);
      period = this.#read(key, atMs);
      this.#replace(key, period);
    }
    return this.#unlessEmpty(key, period);
  }

  /** The newest settings, including a change that is about to apply. */
  latest(key: string): Period | undefined {
    if (!this.#mayHave(key)) return undefined;
    const known = this.#periods.get(key);
    const isLatest = known?.untilMs === Number.POSITIVE_INFINITY;
    return this.#unlessEmpty(key, isLatest ? known : this.#read(key, Number.POSITIVE_INFINITY));
  }

  /** Like `latest`, but without what comes from profiles. */
  own(key: string): Period | undefined {
    return this.#keys.has(key) ? this.#read(key, Number.POSITIVE_INFINITY, false) : undefined;
  }

  /**
   * A metric's settings from each change of its scale, offset or formula on, oldest first. A formula's results also change with each such
   * change of an input, whose time is then `inputsMs`.
   */
  calibrations(key: string, metric: string, seen = new Map<string, Calibration[]>()): Calibration[] {
    const { state } = this.#options.shared;
    const known = seen.get(`${key} ${metric}`);
    if (known !== undefined) return known;
    // The empty list ends a cycle of formulas.
    seen.set(`${key} ${metric}`, []);
    const options = ['scale', 'offset', 'formula'] as const;
    const ownMs = options.flatMap((each) =>
      versionsOf(state.leaf(placeOf(key, metric, each))?.value).map(([ms]) => ms),
    );
    const device = this.#profiled(key);
    const own: Calibration[] = [...ownMs, ...((device && this.profiles?.changesMs(device, metric)) || [])]
      .sort((one, other) => one - other)
      .map((fromMs) => ({ ...this.#read(key, fromMs).settings.get(metric), fromMs }))
      .filter(
        (one, at, all) => ownMs.includes(one.fromMs) || options.some((each) => one[each] !== all[at - 1]?.[each]),
      );
    let inputsMs: number | undefined;
    const all = own.flatMap((version, at) => {
      const times = inputsOf(key, version.formula)
        .flatMap((input) => this.calibrations(input.key, input.metric, seen).map(({ fromMs }) => fromMs))
        .filter((ms) => ms > version.fromMs && ms <= (own[at + 1]?.fromMs ?? ms));
      const first = { ...version, ...(inputsMs && { inputsMs }) };
      const later = [...new Set(times)].sort((one, other) => one - other);
      inputsMs = later.at(-1) ?? inputsMs;
      return [first, ...later.map((ms) => ({ ...version, fromMs: ms, inputsMs: ms }))];
    });
    seen.set(`${key} ${metric}`, all);
    return all;
  }

  /** Converts a value that was received at `seenMs` to the calibration at `atMs`. */
  recalibrated({ key, metric }: Pick<Input, 'key' | 'metric'>, value: number, seenMs: number, atMs: number): number {
    if (!this.#mayHave(key)) return value;
    const newest = this.#periods.get(key);
    if (newest !== undefined && newest.fromMs <= seenMs && atMs < newest.untilMs) return value;
    // `at` comes last, so that the period that it caches is the present one.
    const [old = {}, now = {}] = [this.#read(key, seenMs), this.at(key, atMs)].map((each) =>
      each?.settings.get(metric),
    );
    if (old.scale === now.scale && old.offset === now.offset) return value;
    return calibrated((value - (old.offset ?? 0)) / (old.scale ?? 1), now.scale ?? 1, now.offset ?? 0);
  }

  /**
   * The present formulas of a site's devices, and the past and planned ones. `?` stands for those that are no longer remembered.
   * A profile's are listed for the device `*`.
   */
  *formulaVersions(site: string): Generator<{ device: string; metric: string; formula: string; sinceMs: number }> {
    if (site === this.profiles?.site) yield* this.profiles.formulas().map((each) => ({ device: '*', ...each }));
    for (const doc of this.#options.shared.state.docs(METRIC_COLLECTION)) {
      for (const { leaf, value } of doc.key.startsWith(`${site}/`) ? doc.leaves() : []) {
        const [device, metric] = [doc.key.slice(site.length + 1), leaf.slice(leaf.indexOf('.') + 1)];
        for (const [sinceMs, formula] of /^=(?:formula|planned)\./.test(leaf) ? versionsOf(value) : []) {
          if (sinceMs === 0) yield { device, metric, formula: '?', sinceMs };
          else if (typeof formula === 'string') yield { device, metric, formula, sinceMs };
        }
      }
    }
  }

  /** Runs `work` while every reachable gateway lists a formula that does not apply yet. Throws STATE_FULL, STATE_BEHIND. */
  async whilePlanned<T>(key: string, metric: string, formula: string, work: () => Promise<T>): Promise<T> {
    const { shared, nowMs } = this.#options;
    const place = { collection: METRIC_COLLECTION, key, leaf: `=planned.${metric}` };
    shared.write(place, [[Math.ceil(nowMs()), formula]]);
    try {
      await shared.replicated(TIMEOUT_MS.peers).catch(() => {});
      return await work();
    } finally {
      shared.write(place, undefined);
    }
  }

  /** Copies the past scales and offsets to a device that takes over the readings, whose consumption depends on them. */
  copyCalibrations(from: string, to: string, untilMs = Number.POSITIVE_INFINITY): void {
    const { shared } = this.#options;
    for (const { leaf, value } of [...(shared.state.doc(METRIC_COLLECTION, from)?.leaves() ?? [])]) {
      if (!/^=(?:scale|offset|sentIn)\./.test(leaf)) continue;
      const place = { collection: METRIC_COLLECTION, key: to, leaf };
      const [versions, own] = [
        versionsOf(value).filter(([ms]) => ms < untilMs),
        versionsOf(shared.state.leaf(place)?.value),
      ];
      const earlier = own.filter(([ms]) => ms < (versions[0]?.[0] ?? untilMs));
      shared.write(place, [...earlier, ...versions, ...own.filter(([ms]) => ms >= untilMs)].slice(-VERSIONS_MAX));
    }
  }

  /**
   * Makes the changes, which apply from one time. Resolves once they are durable and that time has passed, with whether the
   * reachable gateways had them by then. If anything changes, `onDue` gets that time just before any broker's clock reaches it.
   * Throws STATE_FULL, STATE_BEHIND.
   */
  change(changes: readonly DeviceChange[], onDue?: (sinceMs: number) => void): Promise<{ isOnTime: boolean }> {
    return this.dated((sinceMs) => changes.filter((change) => this.#write(change, sinceMs)).length > 0, onDue);
  }

  /** Like `change`, for any write of settings. `write` returns whether it changed anything. */
  async dated(write: (sinceMs: number) => boolean, onDue?: (sinceMs: number) => void): Promise<{ isOnTime: boolean }> {
    const { shared, clock, nowMs, isAlone } = this.#options;
    const kind = isAlone() ? 'alone' : 'shared';
    const sinceMs = Math.ceil(nowMs()) + LEAD_MS[kind];
    const dueMs = clock.monotonicMs() + LEAD_MS[kind];
    if (!write(sinceMs)) return { isOnTime: true };
    if (onDue) clock.setTimer(Math.max(0, dueMs - SKEW_MS[kind] - clock.monotonicMs()), () => onDue(sinceMs));
    await shared.flushed(TIMEOUT_MS.disk);
    await shared.replicated(TIMEOUT_MS.peers).catch(() => {});
    const leftMs = dueMs - clock.monotonicMs();
    await delay(clock, Math.max(0, leftMs + SKEW_MS[kind]));
    return { isOnTime: kind === 'alone' || leftMs >= 0 };
  }

  /** Moves a device's settings to another name, and rewrites the formulas that name it. A metric that has settings there keeps them. */
  async moveDevice(site: string, from: string, to: string): Promise<void> {
    const [source, target] = [`${site}/${from}`, `${site}/${to}`];
    const kept = this.own(target)?.settings;
    const moved = [...(this.own(source)?.settings ?? [])].filter(([metric]) => !kept?.has(metric));
    const renamed = ({ formula }: MetricSetting): MetricChange =>
      formula?.includes(from) ? { formula: renameDevice(formula, from, to) } : {};
    const added = moved.map(([metric, setting]): DeviceChange => [target, metric, { ...setting, ...renamed(setting) }]);
    const readers = [...this.keys()]
      .filter((key) => key !== source && key.startsWith(`${site}/`))
      .flatMap((key) =>
        Array.from(this.own(key)?.settings ?? [], ([metric, setting]): DeviceChange => [key, metric, renamed(setting)]),
      );
    if (from !== to) await this.change([...added, ...readers, ...this.#clearing(source)]);
  }

  async removeDevice(site: string, device: string): Promise<void> {
    const changes = this.#clearing(`${site}/${device}`);
    if (changes.length > 0) this.#forgetCleared();
    await this.change(changes);
  }

  /** The device's name, if a profile may give it settings. */
  #profiled(key: string): string | undefined {
    const { profiles } = this;
    if (!profiles?.hasMetrics || key === this.everyKey || !key.startsWith(`${profiles.site}/`)) return undefined;
    const device = key.slice(profiles.site.length + 1);
    return isProbe(device) ? undefined : device;
  }

  #mayHave(key: string): boolean {
    return this.profiles?.hasMetrics === true || (this.#keys.size > 0 && this.#keys.has(key));
  }

  /** A device that no profile matches keeps its empty period in the cache, so that selectors are not evaluated for each reading. */
  #unlessEmpty(key: string, period: Period): Period | undefined {
    return period.sinceMs.size > 0 || this.#keys.has(key) ? period : undefined;
  }

  #holds({ fromMs, untilMs, isEarly }: Period, atMs: number): boolean {
    return fromMs <= atMs && atMs < untilMs && !(isEarly && atMs > this.#options.nowMs() + AHEAD_MS_MAX);
  }

  #replace(key: string, period: Period | undefined): void {
    const old = this.#periods.get(key);
    if (old !== undefined) old.untilMs = Number.NEGATIVE_INFINITY;
    if (period === undefined) this.#periods.delete(key);
    else this.#periods.set(key, period);
  }

  #clearing(key: string): DeviceChange[] {
    return Array.from(this.own(key)?.settings.keys() ?? [], (metric) => [key, metric, CLEAR_ALL]);
  }

  #forgetCleared(): void {
    const { shared, nowMs } = this.#options;
    for (const doc of shared.state.docs(METRIC_COLLECTION)) {
      // A device that still exists needs its past calibrations for its consumption.
      if ([...(shared.state.doc('device', doc.key)?.leaves() ?? [])].length > 0) continue;
      for (const { leaf, value } of [...doc.leaves()]) {
        // Past formulas are kept, since their inputs decide which users may see their stored results.
        if (leaf.startsWith('=formula.')) continue;
        const last = versionsOf(value).at(-1);
        if (last?.[1] === null && last[0] < nowMs() - CLEARED_AGE_MS_MAX)
          shared.write({ collection: METRIC_COLLECTION, key: doc.key, leaf }, undefined);
      }
    }
  }

  /** Returns whether anything changed. */
  #write([key, metric, change]: DeviceChange, sinceMs: number): boolean {
    const { shared } = this.#options;
    const written = METRIC_OPTIONS.filter((option) => {
      const place = placeOf(key, metric, option);
      const value = change[option];
      const earlier = versionsOf(shared.state.leaf(place)?.value);
      if (value === undefined || value === (earlier.at(-1)?.[1] ?? null)) return false;
      // A formula may be long, so it keeps fewer versions within the size limit of a CRDT value.
      const countMax = option === 'formula' ? VERSIONS_MAX / 4 : VERSIONS_MAX;
      const versions = [...earlier, [sinceMs, value] as Version].slice(-countMax);
      // The oldest version that is kept stands in for those before it.
      if (earlier.length >= countMax) versions[0] = [0, versions[0]?.[1] ?? null];
      shared.write(place, versions);
      return true;
    });
    return written.length > 0;
  }

  #read(key: string, atMs: number, hasProfiles = true): Period {
    const draft = new PeriodDraft(atMs, this.#options.nowMs());
    const device = hasProfiles ? this.#profiled(key) : undefined;
    if (device !== undefined) this.profiles?.addSettings(device, draft);
    const own = new Map<string, MetricSetting>();
    for (const { leaf, value } of this.#options.shared.state.doc(METRIC_COLLECTION, key)?.leaves() ?? []) {
      const dot = leaf.indexOf('.');
      const [option, metric] = [leaf.slice(1, dot) as MetricOption, leaf.slice(dot + 1)];
      const current = (METRIC_OPTIONS.includes(option) ? versionsOf(value) : [])
        .filter(([ms]) => draft.applies(ms))
        .at(-1);
      if (current === undefined) continue;
      draft.noteChanged(metric, current[0]);
      const valid = metricSettingSchema.shape[option].safeParse(current[1]).data;
      if (valid !== undefined) own.set(metric, { ...own.get(metric), [option]: valid });
    }
    for (const [metric, setting] of own) draft.cover(metric, setting);
    // `own` gives the settings as they were typed.
    if (hasProfiles)
      for (const [metric, setting] of draft.settings) draft.settings.set(metric, withConversion(metric, setting));
    return draft;
  }
}

/** The metrics that a device's formula reads; none if it cannot be parsed. */
export function inputsOf(key: string, formula: string | undefined): Pick<Input, 'key' | 'metric'>[] {
  try {
    const references = formula === undefined ? [] : parseExpression(formula).references;
    return references.map(({ device, metric }) => ({
      key: device === undefined ? key : key.replace(/\/.*/, `/${device}`),
      metric,
    }));
  } catch {
    return [];
  }
}

function placeOf(key: string, metric: string, option: MetricOption): { collection: string; key: string; leaf: string } {
  return { collection: METRIC_COLLECTION, key, leaf: `=${option}.${metric}` };
}

function versionsOf(value: unknown): Version[] {
  return Array.isArray(value) ? value.filter((each) => Array.isArray(each) && typeof each[0] === 'number') : [];
}
