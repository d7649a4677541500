import { oneLine } from '../../core/command/output.ts';
import { isProbe, type MetricValue } from '../../core/protocol/index.ts';
import type { Detector } from '../analytics/anomalies/index.ts';
import { liveValue } from '../devices/registry/index.ts';
import { type DeviceRow, FLAGS, type ReadingBatch, type Shape } from '../series/index.ts';
import {
  ALERTS_PER_RULE_MAX,
  type DeviceRules,
  levelOf,
  matches,
  type Observation,
  type Rule,
  RuleIndex,
} from './core/index.ts';
import type { InboxWriter } from './inbox-writer.ts';
import type { Mirror } from './mirror.ts';

/** Readings that were older than this on arrival are not evaluated. The margin allows for inaccurate device clocks. */
const AGE_MS_MAX = { live: 300_000, backfill: 60_000 };
/** A reading older than `afterMs` is held back until no newer one follows, so that only the device's newest is evaluated. */
const LATE = { afterMs: 60_000, holdMs: 2_000, holdMsMax: 60_000 };
/** The per-device caches are cleared when they reach this size. */
const DEVICES_MAX = 100_000;
const LAGGING_MAX = 20;
const DETAIL_LENGTH_MAX = 40;

type Metrics = Record<string, MetricValue>;

interface Watched {
  rules: DeviceRules;
  index: RuleIndex;
  /** The timestamp of the device's newest reading. */
  newestMs: number;
  /** The time of the last breach or recovery reported for this device; strictly increasing. */
  observedMs: number;
}

interface Held {
  metrics: Metrics;
  atMs: number;
  heldMs: number;
  /** How old the reading was on arrival, as of `heldMs`. */
  lagMs: number;
  shard: number;
}

export interface WatcherOptions {
  site: string;
  mirror: Mirror;
  writer: InboxWriter;
  detector: () => Pick<Detector, 'anomalyOf'> | undefined;
}

/** Evaluates the readings that this gateway ingests, and reports each breach or recovery that the site's alert state lacks. */
export class Watcher {
  /** Devices whose latest live reading was too old to be evaluated. */
  readonly lagging = new Set<string>();
  /** Counts the breaches that were ignored because their rule already had ALERTS_PER_RULE_MAX alerts. */
  untracked = 0;
  readonly #options: WatcherOptions;
  readonly #devices = new Map<string, Watched>();
  readonly #held = new Map<string, Held>();
  #index = new RuleIndex([]);
  #rulesVersion = 0;
  /** The time at the last tick, cached to avoid a clock call for each reading. */
  #nowMs = 0;

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  get hasAnomalyRules(): boolean {
    return this.#index.hasAnomalies;
  }

  get isHolding(): boolean {
    return this.#held.size > 0;
  }

  /** Call with each reading that is its device's newest. */
  note(batch: ReadingBatch, index: number): void {
    const { site, mirror } = this.#options;
    const isLoaded = mirror.revision > 0;
    if (isLoaded && this.#currentIndex().isEmpty) return;
    const row = (batch.shapes[index] as Shape).device;
    if (row.site !== site) return;
    const { device } = row;
    const tsMs = batch.tsMs[index] as number;
    // Ignores the receive time of backfilled readings and replayed dead letters.
    const isReceived = !batch.has(index, FLAGS.history) && batch.has(index, FLAGS.live | FLAGS.fed);
    const receivedMs = isReceived ? batch.receivedMs[index] : undefined;
    const ageMs = (receivedMs ?? this.#nowMs) - tsMs;
    if (ageMs > (receivedMs === undefined ? AGE_MS_MAX.backfill : AGE_MS_MAX.live)) {
      if (receivedMs !== undefined && this.lagging.size < LAGGING_MAX) this.lagging.add(device);
      return;
    }
    if (this.lagging.size > 0) this.lagging.delete(device);
    const watched = this.#watched(device);
    const atMs = receivedMs ?? Math.min(tsMs, this.#nowMs);
    const takenMs = Math.min(tsMs, atMs);
    if (takenMs < watched.newestMs && watched.newestMs < this.#nowMs + LATE.afterMs) return;
    watched.newestMs = takenMs;
    const held = this.#held.size === 0 ? undefined : this.#held.get(device);
    const lagMs = atMs - takenMs;
    const isLate = this.#nowMs - takenMs > LATE.afterMs || (held !== undefined && lagMs > LATE.holdMs);
    const mustWait = !isLoaded || receivedMs === undefined || isLate;
    if (!mustWait && held === undefined && this.#isQuiet(device, watched, batch, index)) return;
    const merged = { ...held?.metrics, ...metricsOf(batch, index) };
    if (mustWait) {
      if (this.#held.size >= DEVICES_MAX) this.#held.clear();
      // Restarts the wait while the lag shrinks (the device is sending its backlog), but not for a constant lag (a slow clock).
      const wait = held !== undefined && held.lagMs - lagMs < LATE.holdMs ? held : { heldMs: this.#nowMs, lagMs };
      this.#held.set(device, { ...wait, metrics: merged, atMs, shard: batch.shard[index] as number });
      return;
    }
    if (held !== undefined) this.#held.delete(device);
    this.#evaluate(device, watched, merged, atMs, held !== undefined);
  }

  /** Checks a new rule against a device's latest values, since its next reading may be far off. */
  seed(rule: Rule, device: string, latest: Record<string, MetricValue | null>, seenMs: number): void {
    if (this.#options.mirror.alertsOf(rule).has(device) || this.lagging.has(device)) return;
    const metrics = Object.fromEntries(Object.entries(latest).filter(([, value]) => value !== null)) as Metrics;
    this.#check(rule, device, this.#watched(device), metrics, seenMs, false);
  }

  /** Passes the readings to the anomaly detector one at a time, so that the rules see an anomaly that ends within the batch. */
  noteAnomalies(batch: ReadingBatch, from: number, to: number, detector: Pick<Detector, 'noteBatch'>): void {
    for (let index = from; index < to; index++) {
      if (batch.has(index, FLAGS.known)) continue;
      detector.noteBatch(batch, index, index + 1);
      this.#noteDetected((batch.shapes[index] as Shape).device, batch.tsMs[index] as number);
    }
  }

  #noteDetected({ site, device }: DeviceRow, tsMs: number): void {
    if (site !== this.#options.site || this.#nowMs - tsMs > LATE.afterMs) return;
    const watched = this.#watched(device);
    for (const rule of watched.rules.anomalies) {
      const metric = 'metric' in rule.condition ? rule.condition.metric : undefined;
      const found = this.#options.detector()?.anomalyOf(site, device, metric);
      if (found === undefined) continue;
      const seen = found === 'normal' ? {} : { value: found.value, detail: oneLine(found.metric, DETAIL_LENGTH_MAX) };
      this.#report(rule, watched, {
        device,
        level: found === 'normal' ? 'clear' : 'breach',
        atMs: this.#nowMs,
        ...seen,
      });
    }
  }

  /** `isCaughtUp`: no backlog waits at the brokers. */
  tick(nowMs: number, isCaughtUp: boolean): void {
    this.#nowMs = nowMs;
    if (this.#options.mirror.revision === 0) return;
    for (const [device, { metrics, atMs, heldMs }] of this.#held) {
      if (Math.abs(nowMs - heldMs) < (isCaughtUp ? LATE.holdMs : LATE.holdMsMax)) continue;
      this.#held.delete(device);
      this.#evaluate(device, this.#watched(device), metrics, atMs, true);
    }
  }

  /** Drops the held readings of shards that moved to other gateways, which may have newer readings. */
  forget(shards: ReadonlySet<number>): void {
    for (const [device, { shard }] of this.#held) if (shards.has(shard)) this.#held.delete(device);
    this.lagging.clear();
  }

  /** Whether the device has no alert and the reading breaches no rule, which spares most readings the evaluation. */
  #isQuiet(device: string, watched: Watched, batch: ReadingBatch, index: number): boolean {
    const { mirror, writer } = this.#options;
    const { series, metricCount } = batch.shapes[index] as Shape;
    for (const { metric, low, high } of watched.rules.thresholds) {
      for (let field = 0; field < metricCount; field++) {
        if (series[field]?.name !== metric) continue;
        const value = batch.value(index, field);
        if (!(typeof value === 'number' && value > low && value < high)) return false;
      }
    }
    return !mirror.open.has(device) && !writer.inFlight.has(device);
  }

  #evaluate(device: string, watched: Watched, metrics: Metrics, atMs: number, isLate: boolean): void {
    const { mirror, writer } = this.#options;
    for (const { metric, low, high, rules } of watched.rules.thresholds) {
      const value = metrics[metric];
      if (value === undefined || (typeof value === 'number' && value > low && value < high)) continue;
      for (const rule of rules) this.#check(rule, device, watched, metrics, atMs, isLate);
    }
    // Checks a normal value only against the rules under which the device has an alert, since it can only resolve those.
    if (mirror.open.size === 0 && writer.inFlight.size === 0) return;
    for (const names of [mirror.open.get(device), writer.inFlight.get(device)]) {
      for (const name of names?.keys() ?? []) {
        const rule = mirror.rules.get(name);
        if (rule !== undefined) this.#check(rule, device, watched, metrics, atMs, isLate);
      }
    }
  }

  #check(rule: Rule, device: string, watched: Watched, metrics: Metrics, atMs: number, isLate: boolean): void {
    const { condition } = rule;
    if (condition.kind !== 'threshold' || !Object.hasOwn(metrics, condition.metric)) return;
    const raw = metrics[condition.metric] as MetricValue;
    const level = levelOf(condition, rule.hysteresis, raw);
    if (level === undefined || !this.#isNews(rule, device, level) || !matches(rule.device, device)) return;
    const seen = typeof raw === 'number' ? { value: raw } : { detail: oneLine(String(raw), DETAIL_LENGTH_MAX) };
    this.#report(rule, watched, { device, level, atMs, ...seen, ...(isLate && { isLate }) });
  }

  #isNews(rule: Rule, device: string, level: Observation['level']): boolean {
    const { mirror, writer } = this.#options;
    const sent = writer.levelInFlight(rule, device);
    if (sent !== undefined) return level !== sent && !(sent === 'clear' && level === 'band');
    if (!mirror.open.get(device)?.has(rule.name)) return level === 'breach';
    const phase = mirror.alertsOf(rule).get(device)?.phase;
    if (phase === undefined) return level === 'breach';
    return level === 'clear' || (level === 'band' && phase === 'pending');
  }

  #report(rule: Rule, watched: Watched, observation: Observation): void {
    const { mirror, writer } = this.#options;
    const { device, level, atMs } = observation;
    if (!this.#isNews(rule, device, level)) return;
    const alerts = mirror.alertsOf(rule);
    if (alerts.size >= ALERTS_PER_RULE_MAX && !alerts.has(device)) {
      this.untracked++;
      return;
    }
    // Breaks ties by adding 1 µs: the leader orders observations by time, and several readings may arrive in one millisecond.
    const isTied = atMs <= watched.observedMs && watched.observedMs - atMs < 1;
    watched.observedMs = isTied ? watched.observedMs + 0.001 : atMs;
    writer.add(rule, { ...observation, atMs: watched.observedMs });
  }

  #currentIndex(): RuleIndex {
    const { rules, rulesVersion } = this.#options.mirror;
    if (rulesVersion !== this.#rulesVersion)
      [this.#index, this.#rulesVersion] = [new RuleIndex(rules.values()), rulesVersion];
    return this.#index;
  }

  #watched(device: string): Watched {
    const index = this.#currentIndex();
    const known = this.#devices.get(device);
    if (known?.index === index) return known;
    if (this.#devices.size >= DEVICES_MAX) this.#devices.clear();
    const rules = isProbe(device) ? { thresholds: [], anomalies: [] } : index.of(device);
    const watched = { rules, index, newestMs: known?.newestMs ?? 0, observedMs: known?.observedMs ?? 0 };
    this.#devices.set(device, watched);
    return watched;
  }
}

function metricsOf(batch: ReadingBatch, index: number): Metrics {
  const { series, metricCount } = batch.shapes[index] as Shape;
  const metrics: Metrics = {};
  for (let field = 0; field < metricCount; field++)
    metrics[series[field]?.name as string] = liveValue(batch, index, field);
  return metrics;
}
