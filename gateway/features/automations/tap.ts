import { SILENCE_MS } from '../../../core/liveness/index.ts';
import { DEVICES_MAX } from '../../../core/process/index.ts';
import { isProbe, shardOf } from '../../../core/protocol/index.ts';
import { getOrCreate } from '../../../core/structures/index.ts';
import { type Clock, DAY_MS, type Timer } from '../../../core/time/index.ts';
import { type DeviceEntry, type LiveDevice, liveValue } from '../../devices/registry/index.ts';
import type { IsDeleted } from '../../edits/index.ts';
import { FLAGS, type ReadingBatch, rawValue, type Shape, takenMsOf } from '../../series/index.ts';
import { ProbeHealth, type ProbeOptions, readsField } from '../alerts/core/index.ts';
import { type Directory, inputsFrom, thresholdOf } from './core/condition.ts';
import { INPUT_DEVICES_MAX } from './core/inputs.ts';
import type { Rule, Sample } from './core/rule.ts';
import type { Engine } from './engine.ts';

/** Automations ignore a reading that is older than this on arrival, whether it was delayed in the device or at a broker. */
export const AGE_MS_MAX = 30_000;
/**
 * A device counts as sending a backlog if a reading is over `afterMs` old, and its age differs from the previous reading's by over
 * `gainMs`. Such a reading is held back for `holdMs`, so that a newer one can replace it before any rule acts.
 */
const LATE = { afterMs: 3_000, holdMs: 1_000, gainMs: 200 };
/** The cache of devices is cleared at this size, and at this age, since locations change. */
const CACHE = { devicesMax: Math.max(100_000, 2 * DEVICES_MAX), ageMsMax: 10_000 };
const LAGGING_MAX = 20;
/** The age of a value whose receive time is not known: more than any rule accepts. */
const UNKNOWN_AGE_MS = 31 * DAY_MS;

type Live = Pick<LiveDevice, 'shard' | 'lateMs' | 'lastSeenMs' | 'get' | 'forEachArrival'>;

interface Watched {
  isUsed: (metric: string) => boolean;
  outputs: string[];
  /** The age of the device's last reading on arrival. */
  ageMs: number;
}

export interface TapOptions extends Pick<ProbeOptions, 'probes'> {
  site: string;
  clock: Clock;
  directory: Directory & { names(): string[] };
  engine: Pick<Engine, 'rules' | 'table' | 'isInUse' | 'hasReadRules' | 'nowMs' | 'note'>;
  /** What this gateway has ingested from a device. */
  liveOf: (device: string) => Live | undefined;
}

/** Passes the live readings that automations use from this gateway's ingestion to the engine. */
export class Tap {
  /** Devices whose last live reading was too old. */
  readonly lagging = new Set<string>();
  usesLocations = false;
  readonly #options: TapOptions;
  readonly #watched = new Map<string, Watched | null>();
  readonly #held = new Map<string, { samples: Map<string, Sample>; timer: Timer }>();
  readonly #shards = new Map<string, number>();
  /** By `DEVICE/METRIC`. They outlive `#watched`, since they remember the last trusted value. */
  readonly #probes = new Map<string, { probe: ProbeHealth; describedMs: number }>();
  /** The devices that reported before this gateway had read the rules. They stay here even if their shard moves. */
  #early: Map<string, Live | undefined> | undefined = new Map();
  #clearedMs = 0;
  #isInUse = false;

  constructor(options: TapOptions) {
    this.#options = options;
  }

  /** Call when the rules or the switches change. Returns whether `urgentShards()`, the shards to fetch without delay, has gained one. */
  refresh(): boolean {
    const before = this.urgentShards();
    const { site, engine, liveOf } = this.#options;
    this.#isInUse = engine.isInUse;
    if (engine.hasReadRules) this.#early = undefined;
    this.usesLocations = [...engine.rules.values()].some(({ locations }) => locations.length > 0);
    this.#watched.clear();
    const named = [...engine.rules.values()].flatMap((rule) => [
      ...rule.devices.filter((name) => !name.includes('*')),
      ...(thresholdOf(rule)?.inputs.flatMap(({ device }) => device ?? []) ?? []),
    ]);
    if (!this.#isInUse) this.#shards.clear();
    for (const device of this.#isInUse ? named : [])
      this.#shards.set(device, liveOf(device)?.shard ?? shardOf(site, device));
    return this.urgentShards().some((shard) => !before.includes(shard));
  }

  /**
   * Gives new rules the values that arrived before them. Only the gateway that ingested a value knows its age. Returns a function that does
   * it again, for when the devices' locations have loaded.
   */
  seed(rules: readonly Rule[]): () => void {
    const early = this.#early;
    this.#seed(rules, early);
    return () => this.#seed(rules, early);
  }

  #seed(rules: readonly Rule[], early: ReadonlyMap<string, Live | undefined> | undefined): void {
    const { engine, directory, clock, liveOf } = this.#options;
    const { inputs } = engine.table;
    const timed: Sample[] = [];
    const shares = rules.map((rule) => ({ rule, left: INPUT_DEVICES_MAX }));
    for (const device of directory.names()) {
      let entry: DeviceEntry | undefined;
      const fields = shares.flatMap((share) => {
        const used = inputsFrom(share.rule, device, directory);
        const isNamed = share.rule.devices.includes(device) || used.some((input) => input.device === device);
        if (used.length === 0 || (share.left <= 0 && !isNamed)) return [];
        entry ??= directory.entry(device);
        const read = Object.keys(entry?.metrics ?? {}).filter((field) =>
          used.some((input) => readsField(input, field, entry ?? {})),
        );
        if (read.length > 0) share.left--;
        return read;
      });
      if (entry === undefined) continue;
      const { metrics } = entry;
      for (const metric of fields) {
        const [value, known] = [metrics[metric] ?? null, inputs.get(device, metric)];
        if (known === undefined) inputs.note({ device, metric, value, atMs: engine.nowMs() - UNKNOWN_AGE_MS });
        // A stored null means that the sensor has failed, so clears a sample left from an earlier rule. A recent sample is kept, since it
        // may be newer than the stored null.
        else if (value === null && engine.nowMs() - known.atMs > AGE_MS_MAX) inputs.note({ ...known, value });
      }
      const live = liveOf(device) ?? early?.get(device);
      const hasReportedElsewhere = (entry.lastSeenMs ?? 0) > Math.ceil(live?.lastSeenMs ?? 0);
      live?.forEachArrival((metric, seenMs) => {
        const ageMs = clock.wallMs() - seenMs;
        // A boolean or text may be an event, such as a button press. It counts only if it is recent and the rule probably existed by then.
        if (typeof live.get(metric) !== 'number' && !(early?.has(device) && ageMs <= AGE_MS_MAX)) return;
        // The device's shard has moved, and its new owner has received another value.
        if (hasReportedElsewhere && live.get(metric) !== metrics[metric]) return;
        if (fields.includes(metric) && metrics[metric] !== null && seenMs > live.lateMs && ageMs > -LATE.afterMs)
          timed.push({
            device,
            metric,
            value: this.#trusted(device, metric, live.get(metric) ?? null, entry?.raw?.[metric]),
            atMs: engine.nowMs() - Math.max(0, ageMs),
          });
      });
    }
    if (timed.length > 0) engine.note(timed);
  }

  /** Makes a device's deleted inputs unknown until its next reading. `metrics` has the values that are left. */
  correct({ device, metrics }: Pick<DeviceEntry, 'device' | 'metrics'>, isDeleted: IsDeleted): void {
    const { engine, clock } = this.#options;
    for (const [metric, left] of Object.entries(metrics)) {
      const sample = engine.table.inputs.get(device, metric);
      if (sample === undefined || sample.value === left || this.#watch(device)?.outputs.includes(metric)) continue;
      if (isDeleted(metric, sample.value, clock.wallMs() - (engine.nowMs() - sample.atMs)))
        engine.note([{ ...sample, value: null, atMs: engine.nowMs() }]);
    }
  }

  /**
   * The shards (partitions of devices) with a device that automations use. Their messages are fetched from the brokers without the batching
   * delay.
   */
  urgentShards(): number[] {
    return [...new Set(this.#shards.values())];
  }

  /** Call with each reading that is its device's newest. */
  note(batch: ReadingBatch, index: number): void {
    if (this.#early !== undefined && this.#early.size < CACHE.devicesMax) {
      const { site, device } = (batch.shapes[index] as Shape).device;
      if (site === this.#options.site) this.#early.set(device, this.#options.liveOf(device));
    }
    if (!this.#isInUse) return;
    const { site, clock, engine } = this.#options;
    const { device: row, series, metricCount, unavailable = [] } = batch.shapes[index] as Shape;
    const { device } = row;
    const watched = row.site === site ? this.#watch(device) : null;
    // Skips history, and readings that are neither live nor from a broker's feed, such as replayed dead letters.
    if (watched === null || batch.has(index, FLAGS.history) || !batch.has(index, FLAGS.live | FLAGS.fed)) return;
    const waitedMs = clock.wallMs() - (batch.receivedMs[index] as number);
    const ageMs = Math.max(waitedMs, clock.wallMs() - takenMsOf(batch, index));
    const isCatchingUp = ageMs > LATE.afterMs && Math.abs(watched.ageMs - ageMs) > LATE.gainMs;
    watched.ageMs = ageMs;
    if (this.#shards.size < CACHE.devicesMax) this.#shards.set(device, batch.shard[index] as number);
    this.lagging.delete(device);
    if (ageMs > AGE_MS_MAX || waitedMs < -AGE_MS_MAX) {
      if (this.lagging.size < LAGGING_MAX) this.lagging.add(device);
      return;
    }
    const held = this.#held.get(device);
    const samples = held?.samples ?? new Map<string, Sample>();
    const atMs = engine.nowMs() - Math.max(0, waitedMs);
    // `unheard` marks a reading that a hub sent on a device's behalf, such as a motion timeout or a failed poll. It proves neither that the
    // device is alive nor that it obeyed a command, so only changed boolean or null values count, and never those of a switch's output.
    const isNews = (metric: string, value: Sample['value']): boolean =>
      !batch.has(index, FLAGS.unheard) ||
      (!watched.outputs.includes(metric) &&
        (value === null || typeof value === 'boolean') &&
        value !== (samples.get(metric) ?? engine.table.inputs.get(device, metric))?.value);
    const add = (metric: string, value: Sample['value']): unknown =>
      watched.isUsed(metric) &&
      isNews(metric, value) &&
      samples.set(metric, {
        device,
        metric,
        value: this.#trusted(device, metric, value, rawValue(batch, index, metric)),
        atMs,
      });
    for (let field = 0; field < metricCount; field++)
      add(series[field]?.name as string, liveValue(batch, index, field));
    for (const metric of unavailable) add(metric, null);
    if (samples.size === 0 || (held !== undefined && !isCatchingUp && ageMs > LATE.afterMs)) return;
    held?.timer.cancel();
    // Even a live reading waits for the rest of its batch, so that only the newest counts.
    const timer = clock.setTimer(isCatchingUp ? LATE.holdMs : 0, () => {
      this.#held.delete(device);
      engine.note([...samples.values()]);
    });
    this.#held.set(device, { samples, timer });
  }

  /** Returns the value, or null if it is a failed probe's, so that the rules that read it go to their safe state. */
  #trusted(device: string, metric: string, value: Sample['value'], raw: number | undefined): Sample['value'] {
    if (typeof value !== 'number') return value;
    const { directory, engine, probes, clock } = this.#options;
    // A formula holds a float switch's state for ever, but a switch must not stay on because of one that may be dead.
    const isUnheard = ({ availability, lastSeenMs = 0 }: DeviceEntry): boolean =>
      availability !== 'online' && clock.wallMs() - lastSeenMs > SILENCE_MS.continuous;
    if (this.#probes.size >= CACHE.devicesMax) this.#probes.clear();
    const known = getOrCreate(this.#probes, `${device}/${metric}`, () => ({
      probe: new ProbeHealth(device, metric, { entryOf: (name) => directory.entry(name), probes, isUnheard }),
      describedMs: -Infinity,
    }));
    if (engine.nowMs() - known.describedMs > CACHE.ageMsMax) {
      known.probe.describe(directory.entry(device));
      known.describedMs = engine.nowMs();
    }
    return known.probe.note(value, raw, 0) === 'failed' ? null : value;
  }

  #watch(device: string): Watched | null {
    const { engine, directory } = this.#options;
    const isOld = this.usesLocations && engine.nowMs() - this.#clearedMs > CACHE.ageMsMax;
    if (isOld || this.#watched.size >= CACHE.devicesMax) {
      this.#watched.clear();
      this.#clearedMs = engine.nowMs();
    }
    const known = this.#watched.get(device);
    if (known !== undefined) return known;
    const { rules, table } = engine;
    const inputs = isProbe(device) ? [] : [...rules.values()].flatMap((rule) => inputsFrom(rule, device, directory));
    const owners = [...rules.values(), ...table.outputs.values(), ...table.overrides.values()];
    const outputs = owners.flatMap(({ target }) =>
      target && directory.nameOf(target.ownName) === device ? target.output : [],
    );
    const names = new Set([...inputs.map(({ metric }) => metric), ...outputs]);
    const isAll = inputs.some(({ isQuantity }) => isQuantity);
    const watched =
      names.size === 0 ? null : { isUsed: (metric: string) => isAll || names.has(metric), outputs, ageMs: 0 };
    this.#watched.set(device, watched);
    return watched;
  }
}
