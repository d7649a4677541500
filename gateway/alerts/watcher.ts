import { oneLine } from '../../core/command/output.ts';
import { isProbe, type MetricValue, type StampedReading, shardOfReading } from '../../core/protocol/index.ts';
import type { Detector } from '../analytics/anomalies/index.ts';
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

/** A reading counts only if the broker got it this soon after its timestamp. Clocks of devices may be a little off. */
const AGE_MS_MAX = { live: 300_000, backfill: 60_000 };
/** Of older readings, only a device's newest counts: it is held back until no newer one follows. */
const LATE = { afterMs: 60_000, holdMs: 2_000, holdMsMax: 60_000 };
/** At the limit, the cache starts over. */
const DEVICES_MAX = 100_000;
const LAGGING_MAX = 20;
const DETAIL_LENGTH_MAX = 40;

type Metrics = Record<string, MetricValue>;

interface Watched {
  rules: DeviceRules;
  index: RuleIndex;
  /** The timestamp of its newest reading. */
  newestMs: number;
  /** Of its last observation; strictly increasing. */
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

/** Evaluates the readings that this gateway ingests, and reports each level that differs from the site's alert state. */
export class Watcher {
  /** Devices whose latest live reading was too old to count. */
  readonly lagging = new Set<string>();
  /** Breaches of rules that are at their limit of alerts. */
  untracked = 0;
  readonly #options: WatcherOptions;
  readonly #devices = new Map<string, Watched>();
  readonly #held = new Map<string, Held>();
  #index = new RuleIndex([]);
  #rulesVersion = 0;
  /** As of the last tick, which saves reading the clock for each reading. */
  #nowMs = 0;

  constructor(options: WatcherOptions) {
    this.#options = options;
  }

  /** `receivedMs`: when the broker got it; undefined for backfill and replayed dead letters. */
  note(reading: StampedReading, receivedMs: number | undefined): void {
    const { site, mirror } = this.#options;
    const isLoaded = mirror.revision > 0;
    if ((isLoaded && this.#currentIndex().isEmpty) || reading.site !== site) return;
    const { device, tsMs, metrics } = reading;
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
    const merged = held === undefined ? metrics : { ...held.metrics, ...metrics };
    const lagMs = atMs - takenMs;
    const isLate = this.#nowMs - takenMs > LATE.afterMs || (held !== undefined && lagMs > LATE.holdMs);
    if (!isLoaded || receivedMs === undefined || isLate) {
      if (this.#held.size >= DEVICES_MAX) this.#held.clear();
      // A device that is sending its buffer gains on the present, which extends the wait. A slow clock does not.
      const wait = held !== undefined && held.lagMs - lagMs < LATE.holdMs ? held : { heldMs: this.#nowMs, lagMs };
      this.#held.set(device, { ...wait, metrics: merged, atMs, shard: shardOfReading(reading) });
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

  /** Call after the anomaly detector has seen the reading. */
  noteDetected({ site, device, tsMs }: StampedReading): void {
    if (!this.#index.hasAnomalies || site !== this.#options.site || this.#nowMs - tsMs > LATE.afterMs) return;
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

  /** The shards have other owners, who may know newer readings. */
  forget(shards: ReadonlySet<number>): void {
    for (const [device, { shard }] of this.#held) if (shards.has(shard)) this.#held.delete(device);
    this.lagging.clear();
  }

  #evaluate(device: string, watched: Watched, metrics: Metrics, atMs: number, isLate: boolean): void {
    const { mirror, writer } = this.#options;
    for (const { metric, low, high, rules } of watched.rules.thresholds) {
      const value = metrics[metric];
      if (value === undefined || (typeof value === 'number' && value > low && value < high)) continue;
      for (const rule of rules) this.#check(rule, device, watched, metrics, atMs, isLate);
    }
    // A normal value matters only to the rules under which the device has an alert.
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
    // The leader orders observations by time, and several readings may arrive in one millisecond.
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
