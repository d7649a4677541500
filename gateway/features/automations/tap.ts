import { Cache } from '../../../core/base/structures/cache.ts';
import { getOrCreate } from '../../../core/base/structures/index.ts';
import { type Clock, DAY_MS, type Span } from '../../../core/base/time/index.ts';
import { isProbe, shardOf } from '../../../core/protocol/index.ts';
import { SILENCE_MS } from '../../../core/protocol/liveness/index.ts';
import type { DeviceEntry, LiveDevice } from '../../devices/registry/index.ts';
import { fieldsOf, isEvent, isOccurrence } from '../../devices/registry/quantity.ts';
import type { IsDeleted } from '../../edits/index.ts';
import {
  CACHED_DEVICES_MAX,
  type LatestFeed,
  type Policy,
  type Reading,
  type RulesState,
  type Subscription,
  type Values,
} from '../../latest/index.ts';
import { FLAGS, liveValue, NONE, type ReadingBatch, rawValue, type Shape } from '../../series/index.ts';
import { own, ProbeHealth, type ProbeOptions, readsField } from '../alerts/core/index.ts';
import { type Directory, inputsFrom, thresholdOf } from './core/condition.ts';
import { INPUT_DEVICES_MAX } from './core/inputs.ts';
import type { Rule, Sample } from './core/rule.ts';
import { COPY_MARGIN_MS } from './core/table.ts';
import type { Engine } from './engine.ts';
import { SampleWindows } from './windows.ts';

/** Automations ignore a reading that is older than this on arrival, whether it was delayed in the device or at a broker. */
export const AGE_MS_MAX = 30_000;
const POLICY: Policy = { lateMs: 3_000, holdMs: 1_000, gainMs: 200, caughtUpMs: 3_000, lagMsMax: AGE_MS_MAX };
const BATCH_MS = 1;
/** A retry of an event is recognized among this many, and for this long. */
const [OCCURRENCES_MAX, RETRY_MS_MAX] = [4_096, 600_000];
/** The cache of devices is cleared at this age, since locations change. */
const CACHE_MS_MAX = 10_000;
/** The age of a value whose receive time is not known: more than any rule accepts. */
const UNKNOWN_AGE_MS = 31 * DAY_MS;

type Live = Pick<LiveDevice, 'shard' | 'lateMs' | 'lastSeenMs' | 'get' | 'forEachArrival'>;
/** `raw` is the value before calibration. */
type Received = Pick<Sample, 'value' | 'atMs' | 'occurrence'> & { raw: number | undefined };

interface Watched {
  isUsed: (metric: string) => boolean;
  outputs: string[];
  /** The device's events, as of `atMs`. */
  events?: { names: string[]; atMs: number };
}

/** A boolean or text may be an event, such as a button press. */
const mayBeEvent = (value: unknown): boolean => typeof value !== 'number';

/** The same for a reading and its retries, which the feed passes on too. */
function identityOf(batch: ReadingBatch, index: number): string {
  const [seq, tsMs] = [batch.seq[index], batch.tsMs[index]];
  if (seq !== NONE) return `${batch.strings[batch.boot[index] as number]} ${seq}`;
  return batch.has(index, FLAGS.receiveTimed) ? `${tsMs} ${batch.tieBreak[index]}` : `${tsMs}`;
}

export interface TapOptions extends Pick<ProbeOptions, 'probes'> {
  site: string;
  clock: Clock;
  latest: Pick<LatestFeed, 'subscribe' | 'windows'>;
  /** Until the locations are loaded, a rule that selects by location cannot tell its devices. */
  labels?: { isLoaded: boolean };
  directory: Directory & { names(): string[]; ownName?(device: string): string };
  engine: Pick<Engine, 'rules' | 'table' | 'isInUse' | 'hasReadRules' | 'nowMs' | 'note'>;
  /** What this gateway has ingested from a device. */
  liveOf: (device: string) => Live | undefined;
}

/** Passes the live readings that automations use from the feed of latest values to the engine. */
export class Tap {
  usesLocations = false;
  readonly windows: SampleWindows | undefined;
  readonly #options: TapOptions;
  readonly #watched = new Map<string, Watched | null>();
  readonly #subscription: Subscription<Received>;
  /** By device and metric, the samples of the batch that is being ingested. */
  readonly #batch = new Map<string, Map<string, Sample>>();
  readonly #shards = new Map<string, number>();
  /** By `DEVICE/METRIC`. They outlive `#watched`, since they remember the last trusted value. */
  readonly #probes = new Map<string, { probe: ProbeHealth; describedMs: number }>();
  /** When each recent occurrence arrived. */
  readonly #occurredMs = new Cache<string, number>(OCCURRENCES_MAX);
  #clearedMs = 0;
  #hadLabels: boolean | undefined;
  #isInUse = false;

  constructor(options: TapOptions) {
    this.#options = options;
    this.windows = options.latest.windows && new SampleWindows({ ...options, windows: options.latest.windows });
    this.#subscription = options.latest.subscribe<Received>({
      policy: POLICY,
      rules: () => this.#rules(),
      watches: (device) => this.#watches(device),
      nowMs: () => options.clock.wallMs(),
      track: ({ device, batch, index, isReceived }) => {
        if (isReceived && this.#watch(device) !== null && this.#shards.size < CACHED_DEVICES_MAX)
          this.#shards.set(device, batch.shard[index] as number);
        return 'matters';
      },
      read: (reading, held) => this.#read(reading, held),
      evaluate: (device, values, delivery) => this.#pass(device, values, delivery !== 'live'),
      drop: (device, newName) => this.#follow(device, newName),
      correct: (entry, isDeleted) => this.correct(entry, isDeleted),
    });
  }

  get lagging(): ReadonlySet<string> {
    return this.#subscription.lagging;
  }

  /** Counts the values that could not wait for the rules, for lack of room. */
  get discarded(): number {
    return this.#subscription.waiting.discarded;
  }

  /** Call when the rules or the switches change. Returns whether `urgentShards()`, the shards to fetch without delay, has gained one. */
  refresh(): boolean {
    const before = this.urgentShards();
    const { site, engine, liveOf } = this.#options;
    this.#isInUse = engine.isInUse;
    this.usesLocations = [...engine.rules.values()].some(({ locations }) => locations.length > 0);
    this.#watched.clear();
    const named = [...engine.rules.values()].flatMap((rule) => [
      ...rule.devices.filter((name) => !name.includes('*')),
      ...(thresholdOf(rule)?.inputs.flatMap(({ device }) => device ?? []) ?? []),
    ]);
    if (!this.#isInUse) this.#shards.clear();
    for (const device of this.#isInUse ? named : [])
      this.#shards.set(device, liveOf(device)?.shard ?? shardOf(site, device));
    this.windows?.refresh();
    this.#subscription.waiting.release();
    return this.urgentShards().some((shard) => !before.includes(shard));
  }

  /** Gives new rules the values that arrived before them. Only the gateway that ingested a value knows its age. */
  seed(rules: readonly Rule[]): void {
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
        const read = (entry ? fieldsOf(entry) : []).filter((field) =>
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
        else if (value === null && !known.occurrence && engine.nowMs() - known.atMs > AGE_MS_MAX)
          inputs.note({ ...known, value });
      }
      const live = liveOf(device);
      const hasReportedElsewhere = (entry.lastSeenMs ?? 0) > Math.ceil(live?.lastSeenMs ?? 0);
      live?.forEachArrival((metric, seenMs) => {
        const ageMs = clock.wallMs() - seenMs;
        if (mayBeEvent(live.get(metric)) || isEvent(entry, metric)) return;
        // The device's shard has moved, and its new owner has received another value.
        if (hasReportedElsewhere && live.get(metric) !== metrics[metric]) return;
        if (fields.includes(metric) && metrics[metric] !== null && seenMs > live.lateMs && ageMs > -POLICY.lateMs)
          timed.push({
            device,
            metric,
            value: this.#trusted(device, metric, live.get(metric) ?? null, entry?.raw?.[metric]),
            atMs: engine.nowMs() - Math.max(0, ageMs),
          });
      });
    }
    if (timed.length > 0) engine.note(timed);
    this.windows?.refresh();
  }

  /**
   * Corrects the numbers that differ from the live state, if their device reported around a crash. The stored value's age is unknown, so it
   * goes stale when the replaced one would have. If the device has reported other metrics since, either may be outdated, and both are dropped.
   */
  review([fromMs, toMs]: Span): void {
    const { engine, directory, clock } = this.#options;
    const missed = engine.table.inputs.all().flatMap(({ device, metric, value, atMs }) => {
      const entry = typeof value === 'number' && !this.lagging.has(device) ? directory.entry(device) : undefined;
      const [stored, seenMs, ageMs] = [own(entry?.metrics, metric), entry?.lastSeenMs ?? 0, engine.nowMs() - atMs];
      const isLater = seenMs >= fromMs && seenMs > clock.wallMs() - ageMs + COPY_MARGIN_MS;
      // A recent sample may be ahead of the live state.
      if (typeof stored !== 'number' || isEvent(entry, metric) || stored === value || !isLater || ageMs < AGE_MS_MAX)
        return [];
      const latest = seenMs > toMs ? null : this.#trusted(device, metric, stored, entry?.raw?.[metric]);
      // The margin makes the new sample replace the peers' copies of the old one.
      return { device, metric, value: latest, atMs: atMs + 2 * COPY_MARGIN_MS };
    });
    if (missed.length > 0) engine.note(missed);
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

  /** The rules may have followed a rename before this gateway's last reading under the former name. */
  #follow(device: string, newName: string | undefined): void {
    if (newName === undefined || !this.#watches(newName)) return;
    const { engine } = this.#options;
    const samples = engine.table.inputs.all().filter((sample) => sample.device === device);
    if (samples.length > 0) engine.note(samples.map((sample) => ({ ...sample, device: newName })));
  }

  #rules(): RulesState {
    const { engine, labels } = this.#options;
    if (!engine.hasReadRules || (this.usesLocations && labels?.isLoaded === false)) return 'unconfirmed';
    return this.#isInUse ? 'current' : 'none';
  }

  #read(
    { batch, index, device, atMs: receivedMs, nowMs }: Reading,
    held: Values<Received> | undefined,
  ): Record<string, Received> {
    const { engine } = this.#options;
    const { series, metricCount, unavailable = [] } = batch.shapes[index] as Shape;
    const watched = this.#watch(device);
    // A rule that this gateway has yet to read may use any metric.
    const isAll = this.#rules() === 'unconfirmed';
    const atMs = engine.nowMs() - Math.max(0, nowMs - receivedMs);
    const values: Record<string, Received> = {};
    // `unheard` marks a reading that a hub sent on a device's behalf, such as a motion timeout or a failed poll. It proves neither that the
    // device is alive nor that it obeyed a command, so only changed boolean or null values count, and never those of a switch's output.
    const isNews = (metric: string, value: Sample['value']): boolean =>
      !batch.has(index, FLAGS.unheard) ||
      (!watched?.outputs.includes(metric) &&
        (value === null || typeof value === 'boolean') &&
        value !==
          (
            own(held?.metrics, metric) ??
            this.#batch.get(device)?.get(metric) ??
            engine.table.inputs.get(device, metric)
          )?.value);
    const add = (metric: string, value: Sample['value']): void => {
      if (!(isAll || watched?.isUsed(metric)) || !isNews(metric, value)) return;
      const occurrence = this.#isEvent(device, metric, value)
        ? `${device} ${metric} ${value} ${identityOf(batch, index)}`
        : undefined;
      if (occurrence === undefined || (isOccurrence(value) && !batch.has(index, FLAGS.unheard)))
        values[metric] = { value, raw: rawValue(batch, index, metric), atMs, occurrence };
    };
    for (let field = 0; field < metricCount; field++)
      add(series[field]?.name as string, liveValue(batch, index, field));
    for (const metric of unavailable) add(metric, null);
    return values;
  }

  /** Looking up a device is slow, so its numbers rely on a recent lookup. */
  #isEvent(device: string, metric: string, value: Sample['value']): boolean {
    const [{ engine, directory }, watched] = [this.#options, this.#watch(device)];
    if (watched === null || mayBeEvent(value)) return isEvent(directory.entry(device), metric);
    if (!watched.events || engine.nowMs() - watched.events.atMs > CACHE_MS_MAX) {
      const entry = directory.entry(device);
      const names = entry ? fieldsOf(entry).filter((field) => isEvent(entry, field)) : [];
      watched.events = { names, atMs: engine.nowMs() };
    }
    return watched.events.names.includes(metric);
  }

  #pass(device: string, { metrics }: Values<Received>, hasWaited: boolean): void {
    const { engine } = this.#options;
    const watched = this.#watch(device);
    for (const metric in metrics) {
      const { value, raw, atMs, occurrence } = metrics[metric] as Received;
      // An event counts only if it is recent, when the rule probably existed already.
      const isPast =
        hasWaited && (occurrence || mayBeEvent(value)) && engine.nowMs() - atMs > AGE_MS_MAX + POLICY.holdMs;
      if (!watched?.isUsed(metric) || isPast) continue;
      if (occurrence === undefined)
        this.#samplesOf(device).set(metric, { device, metric, value: this.#trusted(device, metric, value, raw), atMs });
      else if (atMs - (this.#occurredMs.get(occurrence) ?? -Infinity) > RETRY_MS_MAX) {
        this.#occurredMs.set(occurrence, atMs);
        this.#samplesOf(device).set(metric, { device, metric, value, atMs, occurrence });
      }
    }
  }

  /** Even a live reading waits for the rest of its batch, so that the rules and the peers see only the newest values, together. */
  #samplesOf(device: string): Map<string, Sample> {
    if (this.#batch.size === 0)
      this.#options.clock.setTimer(BATCH_MS, () => {
        const samples = [...this.#batch.values()].flatMap((each) => [...each.values()]);
        this.#batch.clear();
        this.#options.engine.note(
          samples.map((sample) => this.windows?.added(sample) ?? sample),
          true,
        );
      });
    return getOrCreate(this.#batch, device, () => new Map());
  }

  /** Returns the value, or null if it is a failed probe's, so that the rules that read it go to their safe state. */
  #trusted(device: string, metric: string, value: Sample['value'], raw: number | undefined): Sample['value'] {
    if (typeof value !== 'number') return value;
    const { directory, engine, probes, clock } = this.#options;
    // A formula holds a float switch's state for ever, but a switch must not stay on because of one that may be dead.
    const isUnheard = ({ availability, lastSeenMs = 0 }: DeviceEntry): boolean =>
      availability !== 'online' && clock.wallMs() - lastSeenMs > SILENCE_MS.continuous;
    if (this.#probes.size >= CACHED_DEVICES_MAX) this.#probes.clear();
    const known = getOrCreate(this.#probes, `${device}/${metric}`, () => ({
      probe: new ProbeHealth(device, metric, { entryOf: (name) => directory.entry(name), probes, isUnheard }),
      describedMs: -Infinity,
    }));
    if (engine.nowMs() - known.describedMs > CACHE_MS_MAX) {
      known.probe.describe(directory.entry(device));
      known.describedMs = engine.nowMs();
    }
    return known.probe.note(value, raw, 0) === 'failed' ? null : value;
  }

  #watches(device: string): boolean {
    const { engine, labels } = this.#options;
    const isOld =
      this.usesLocations && (labels?.isLoaded !== this.#hadLabels || engine.nowMs() - this.#clearedMs > CACHE_MS_MAX);
    if (isOld || this.#watched.size >= CACHED_DEVICES_MAX) {
      this.#watched.clear();
      [this.#clearedMs, this.#hadLabels] = [engine.nowMs(), labels?.isLoaded];
    }
    return this.#watch(device) !== null;
  }

  #watch(device: string): Watched | null {
    const { engine, directory } = this.#options;
    const known = this.#watched.get(device);
    if (known !== undefined) return known;
    const { rules, table } = engine;
    // Collects under both names of a renamed device, since the rule may follow before or after the readings.
    const used = (rule: Rule) =>
      [device, directory.ownName?.(device) ?? device, rule.moved?.from === device ? rule.moved.to : device].flatMap(
        (name) => inputsFrom(rule, name, directory),
      );
    const inputs = isProbe(device) ? [] : [...rules.values()].flatMap(used);
    const owners = [...rules.values(), ...table.outputs.values(), ...table.overrides.values()];
    const outputs = owners.flatMap(({ target }) =>
      target && directory.nameOf(target.ownName) === device ? target.output : [],
    );
    const names = new Set([...inputs.map(({ metric }) => metric), ...outputs]);
    const isAll = inputs.some(({ isQuantity }) => isQuantity);
    const watched = names.size === 0 ? null : { isUsed: (metric: string) => isAll || names.has(metric), outputs };
    this.#watched.set(device, watched);
    return watched;
  }
}
