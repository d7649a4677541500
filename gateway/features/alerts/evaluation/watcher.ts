import { oneLine } from '../../../../core/base/command/output.ts';
import { isProbe, isSameText, type MetricValue, TIME_QUALITIES } from '../../../../core/protocol/index.ts';
import type { Detector } from '../../../analytics/anomalies/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { isOccurrence } from '../../../devices/registry/quantity.ts';
import type { IsDeleted } from '../../../edits/index.ts';
import {
  CACHED_DEVICES_MAX,
  type Delivery,
  type Interest,
  type LatestFeed,
  type Policy,
  type Reading,
  type RulesState,
  type Subscriber,
  type Values,
  type Waiting,
} from '../../../latest/index.ts';
import {
  correctedMsOf,
  type DeviceRow,
  FLAGS,
  NONE,
  type ReadingBatch,
  type Shape,
  takenMsOf,
} from '../../../series/index.ts';
import { readsSelected, refersTo } from '../core/coverage.ts';
import { crossesLimit, isFarBreach } from '../core/flapping.ts';
import {
  alertVerdictOf,
  breachesOf,
  conditionFor,
  dependsOnFacts,
  doubtedSamplesIn,
  type EditSources,
  hysteresisOf,
  type Input,
  isBatteryLow,
  isEvent,
  isOptional,
  isSelected,
  keyOf,
  type Latest,
  type Observation,
  own,
  type ReadWindow,
  type Rule,
  RuleIndex,
  readsAttributes,
  readsField,
  type Sample,
  samplesIn,
  storedWords,
  subjectOf,
  type Threshold,
  type Verdict,
  valuesOf,
  valuesText,
} from '../core/index.ts';
import { isBackFailed } from '../core/machine.ts';
import { ReportingLog, type ReportingStore } from '../no-data/reporting-log.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import { MOVE_MS } from '../state/moves.ts';
import type { Hold, InboxWriter } from './inbox-writer.ts';
import type { Overflow } from './overflow.ts';
import { type Field, metricsOf, Watched, type WatchedOptions } from './watched.ts';

const POLICY: Policy = {
  lateMs: 60_000,
  holdMs: 2_000,
  gainMs: 2_000,
  caughtUpMs: 2_000,
  lagMsMax: 300_000,
  old: { holdMs: 60_000, backfillMsMax: 60_000 },
};
const RECHECK_MS_PER_DEVICE = 2;
const DETAIL_LENGTH_MAX = { value: 40, causes: 200 };
/** For this long after taking over a device, a stored value of a probe that has not reported yet can keep an alert firing. */
const STORED_MS_MAX = 3_600_000;
/** A new rule is checked against a device's latest values only if the device was last seen within this time. */
const LATEST_AGE_MS_MAX = 300_000;
/** Delay before a new field is checked again, since its label and unit arrive after its first reading and may identify it as a battery. */
const DESCRIBED_MS = 15_000;
/** How long a gateway may take to notice a rename, or that it is cut off from the KV store. */
const NOTICE_MS = 15_000;

/** An older event is taken for imported history. */
const EVENT_AGE_MS_MAX = 7 * 86_400_000;
/** Limit on the readings with events that wait for the rules to be read. Further ones are dropped, and counted. */
const EARLY_EVENTS_MAX = 10_000;

/** The events of one reading. */
interface Occurrence {
  device: string;
  id: string;
  atMs: number;
  metrics: Values['metrics'];
  events: string[];
  hold: Hold | undefined;
}

type Moment = Pick<Observation, 'atMs' | 'isLate'>;

export interface WatcherOptions
  extends Pick<WatchedOptions, 'probes'>,
    Required<Pick<Subscriber, 'settleMs' | 'onUnsaved' | 'saveLatest'>> {
  site: string;
  latest: Pick<LatestFeed, 'subscribe'> & Partial<Pick<LatestFeed, 'windows'>>;
  /** Whether this gateway is cut off from the KV store, so that its copy of the rules and alerts may be outdated or empty. */
  isAlone: () => boolean;
  limitsOf: (entry: DeviceEntry) => DeviceLimits;
  mirror: Pick<Mirror, 'rules' | 'revision' | 'rulesVersion' | 'open' | 'alertsOf' | 'isFull'>;
  writer: Pick<InboxWriter, 'add' | 'inFlight' | 'levelInFlight' | 'discarded'>;
  directory: Pick<Directory, 'entryOf' | 'locationOf' | 'factsOf'>;
  labels: { isKnown: boolean; isLoaded: boolean };
  overflow: Pick<Overflow, 'rules' | 'rulesOf' | 'note'>;
  reporting: ReportingStore;
  devices: { lastSeen(site: string): Iterable<readonly [string, unknown]> };
  detector: () => Pick<Detector, 'anomalyOf'> | undefined;
}

/** Evaluates the readings that this gateway ingests, and reports each breach or recovery that the site's alert state lacks. */
export class Watcher {
  readonly lagging: ReadonlySet<string>;
  readonly waiting: Waiting<MetricValue | null>;
  /** Whether no backlog waits at the brokers. */
  isCaughtUp = false;
  readonly #options: WatcherOptions;
  readonly #devices = new Map<string, Watched>();
  readonly #watchedOptions: WatchedOptions;
  /**
   * By device, when it sent new fields. They are checked again after DESCRIBED_MS, since their labels arrive later and may identify them as
   * batteries. At most one entry for each of `#devices`.
   */
  readonly #undescribed = new Map<string, number>();
  /** By new name, the devices that are evaluated again after MOVE_MS, with their last values under the former name. */
  readonly #renamed = new Map<string, { sinceMs: number; shard: number; metrics: Values['metrics'] }>();
  /** Live state, cached until the next tick. */
  readonly #entries = new Map<string, DeviceEntry | undefined>();
  /** The other devices' values with which each rule was last evaluated. */
  readonly #remoteValues = new WeakMap<Rule, string>();
  readonly #reporting: ReportingLog;
  readonly #earlyEvents: Occurrence[] = [];
  /** Whether any rule has been found to read an event. */
  #hasEvents = false;
  #index = new RuleIndex([]);
  #rulesVersion = 0;
  /** The time at the last tick, cached to avoid a clock call for each reading. */
  #nowMs = 0;
  #tickedRulesVersion = 0;

  constructor(options: WatcherOptions) {
    this.#options = options;
    const subscription = options.latest.subscribe<MetricValue | null>({
      policy: POLICY,
      rules: () => this.#rules(),
      nowMs: () => this.#nowMs,
      track: (reading) => this.#track(reading),
      read: ({ batch, index }) => metricsOf(batch, index),
      evaluate: (device, values, delivery) => this.#deliver(device, values, delivery),
      forget: (shards) => this.forget(shards),
      drop: (device, newName) => this.#drop(device, newName),
      correct: (entry, isDeleted) => this.correct(entry, isDeleted),
      isBehind: () => !this.isCaughtUp,
      isOverdue: (entry, metric) => options.limitsOf(entry).isOverdue(metric),
      settleMs: options.settleMs,
      onUnsaved: options.onUnsaved,
      saveLatest: options.saveLatest,
    });
    [this.lagging, this.waiting] = [subscription.lagging, subscription.waiting];
    this.#reporting = new ReportingLog(options.reporting, options.directory.entryOf);
    options.latest.windows?.onChange((device) => this.#followWindows(device));
    this.#watchedOptions = {
      windows: options.latest.windows,
      entryOf: options.directory.entryOf,
      probes: options.probes,
      recheckMs: () => this.#devices.size * RECHECK_MS_PER_DEVICE,
      onNewFields: (device) => this.#undescribed.set(device, this.#nowMs),
      onEvent: () => {
        this.#hasEvents = true;
      },
    };
  }

  get hasAnomalyRules(): boolean {
    return this.#index.hasAnomalies;
  }

  /** Whether the rules have changed since the last tick. */
  get hasNewRules(): boolean {
    return this.#tickedRulesVersion !== this.#options.mirror.rulesVersion;
  }

  #rules(): RulesState {
    if (this.#options.mirror.revision === 0) return 'unread';
    if (this.#options.isAlone()) return 'unconfirmed';
    const index = this.#currentIndex();
    // Until the labels have arrived, `type!=freezer` would match the freezers too.
    return index.isEmpty ? 'none' : index.hasTerms && !this.#options.labels.isKnown ? 'unread' : 'current';
  }

  /** A gateway that has been cut off since its first start has an empty copy of the rules. */
  get #lacksRules(): boolean {
    return this.#rules() === 'unread' || (this.#rules() === 'unconfirmed' && this.#currentIndex().isEmpty);
  }

  #track({ batch, index, device, isReceived, isOld, atMs, takenMs }: Reading): Interest {
    const watched = this.#watched(device);
    // Readings without a timestamp count in order of arrival, since those from a bridge's backlog are dated by another site's clock.
    const isUntimed =
      batch.has(index, FLAGS.receiveTimed) && TIME_QUALITIES[batch.timeQuality[index] as number] === 'none';
    const isOutdated =
      (isUntimed ? atMs : takenMs) < watched.newestMs && watched.newestMs < this.#nowMs + POLICY.lateMs;
    const hasNews = isOutdated && isReceived && watched.hasNewestOf(batch.shapes[index] as Shape, takenMs);
    if ((isOutdated && !hasNews) || (isOld && !isReceived)) {
      // Does not count a repeated old reading as a report, since a hub republishes each device's last reading whenever it starts.
      if (isReceived || takenMs > watched.newestMs) this.#reporting.note(watched, batch, index, false);
      watched.newestMs = Math.max(watched.newestMs, takenMs);
      return 'none';
    }
    if (watched.shard < 0) watched.firstMs = this.#nowMs;
    else if (watched.shard !== batch.shard[index]) watched.hasSeveralShards = true;
    watched.shard = batch.shard[index] as number;
    if (!hasNews) watched.newestMs = takenMs;
    const isNormal = watched.track(batch, index, takenMs);
    this.#reporting.note(watched, batch, index, !isOld);
    return isNormal && !this.#hasAlert(watched) ? 'normal' : 'matters';
  }

  /** Checks a rule that has just come to cover a device against its latest values, since its next reading may be far off. */
  seed(rule: Rule, entry: DeviceEntry, why?: 'moved' | 'changed' | 'review'): void {
    const { mirror, directory, limitsOf } = this.#options;
    const { condition, selector } = rule;
    const { device, lastSeenMs = 0 } = entry;
    const ageMs = (why === 'review' ? rule.createdAtMs : this.#nowMs) - lastSeenMs;
    const isReview = why === 'review' || why === 'changed';
    // A slow sensor's last reading is held against a changed limit for as long as the sensor does not count as silent.
    const ageMsMax = Math.max(LATEST_AGE_MS_MAX, why === 'changed' ? (limitsOf(entry).whole.limitMs ?? Infinity) : 0);
    if (condition.kind !== 'threshold' || ageMs >= ageMsMax || this.lagging.has(device)) return;
    if (!isSelected(selector, device, directory)) return;
    // Only the gateway that gets the device's readings knows that these values still hold.
    const isCurrent =
      why === 'changed' && (this.#devices.get(device)?.shard ?? -1) >= 0 && !this.waiting.heldOf(device);
    const check = (key: string, latest: Latest): void => {
      const known = mirror.alertsOf(rule).get(key);
      // Skips a device that already has an alert, unless it has moved back into the rule's location and that alert has ended.
      // A review also corrects an alert, if the values are at least as recent.
      const mayChange = isReview ? (known?.lastMs ?? 0) < lastSeenMs + 1 : why === 'moved' && known?.phase === 'over';
      if (known !== undefined && !mayChange && !isCurrent) return;
      const atMs = Math.max(lastSeenMs, isCurrent ? this.#nowMs : 0, (known?.lastMs ?? 0) + 0.001);
      this.#check(rule, device, key, latest, { atMs, ...(isReview && { isLate: true }) });
    };
    const isOverdue = ({ metric }: Sample, input: Input): boolean =>
      input.device === undefined && this.#options.limitsOf(entry).isOverdue(metric);
    const stored: Latest = (input) =>
      isReview
        ? this.#stored(input.device ?? device, input).map((each) =>
            isOverdue(each, input) ? { ...each, isStale: true } : each,
          )
        : samplesIn(
            input.device === undefined ? entry : directory.entryOf(input.device),
            input,
            this.#windowsOf(input.device ?? device),
          );
    if (!condition.isPerField) check(device, stored);
    else
      for (const sample of stored(condition.inputs[0] as Input))
        check(keyOf({ device, metric: sample.metric }), () => [sample]);
  }

  /** See `EditSources`. A value within the hysteresis is no breach, but one that has yet to meet `until` is. */
  breachesOf(rule: Rule, device: string): ReturnType<EditSources['breachesOf']> {
    const condition = conditionFor(rule.condition as Threshold, device, this.#options.directory);
    if (condition === undefined) return [];
    const stored: Latest = (input) => this.#stored(input.device ?? device, input);
    const subjects = condition.isPerField
      ? stored(condition.inputs[0] as Input).map(
          (each) => [keyOf({ device, metric: each.metric }), () => [each]] as const,
        )
      : [[device, stored] as const];
    return subjects.flatMap(([key, latest]) => {
      const verdict = alertVerdictOf(condition, hysteresisOf(rule), latest, condition.isSimple ? undefined : 'clear');
      if (verdict.level === 'clear' || (verdict.level === 'band' && !condition.until)) return [];
      return {
        device: key,
        ...(verdict.level === 'breach' && this.#valuesOf(condition, device, key, latest, verdict)),
      };
    });
  }

  /** Call when a device's location, attributes, model or firmware have changed. */
  changed(device: string): void {
    const { mirror, directory, labels } = this.#options;
    const watched = this.#devices.get(device);
    if (watched !== undefined) watched.index = undefined;
    this.#entries.delete(device);
    const rules = [...mirror.rules.values()].filter(dependsOnFacts);
    const entry = rules.length === 0 ? undefined : directory.entryOf(device);
    if (entry === undefined) return;
    for (const rule of rules) {
      const isChanged = labels.isLoaded && (rule.selector.where || readsAttributes(rule.condition));
      this.seed(rule, entry, isChanged ? 'changed' : 'moved');
    }
  }

  /** Forgets a device's deleted values, and ends the alerts that they caused. `entry` has the values that remain. */
  correct(entry: DeviceEntry, isDeleted: IsDeleted): void {
    const { device, metrics, lastSeenMs = 0 } = entry;
    const watched = this.#devices.get(device) ?? new Watched(device, this.#watchedOptions);
    for (const field of watched.fields) {
      const left = own(metrics, field.name) ?? undefined;
      if (field.value !== undefined && isDeleted(field.name, field.value)) field.value = left;
    }
    const former = this.#renamed.get(device)?.metrics ?? {};
    for (const [name, value] of Object.entries(former)) if (isDeleted(name, value)) delete former[name];
    const end = (key: string, left: DeviceEntry): void => {
      const latest: Latest = (input) => doubtedSamplesIn(input.device ? this.#entryOf(input.device) : left, input);
      for (const rule of this.#openRules(key)) {
        const [{ condition }, alert] = [rule, this.#options.mirror.alertsOf(rule).get(key)];
        if (alert === undefined) continue;
        const fired = alert.value ?? alert.detail ?? alert.cause?.breaches?.[0]?.[1]?.[1] ?? null;
        const wasCause = (name: string): boolean => isDeleted(name, fired, alert.sinceMs);
        let isOver = condition.kind === 'anomaly' && wasCause(alert.detail ?? '');
        // Re-evaluates only if the device's stored values are as recent as the alert. Values replicated from another gateway may lag.
        if (condition.kind === 'threshold' && alert.lastMs <= Math.max(lastSeenMs, watched.observedMs) + 1) {
          const isRead = (name: string): boolean => condition.inputs.some((input) => readsField(input, name, entry));
          const { level } = alertVerdictOf(
            conditionFor(condition, device, this.#options.directory) ?? condition,
            hysteresisOf(rule),
            latest,
          );
          // If the reading that triggered the alert was deleted, the alert ends unless the remaining values breach the threshold. Otherwise
          // the values must also be past the hysteresis band (`clear`).
          isOver = Object.keys(left.metrics).filter(isRead).some(wasCause) ? level !== 'breach' : level === 'clear';
        }
        const atMs = Math.max(this.#nowMs, alert.lastMs + 1);
        if (isOver) this.#report(rule, watched, { device: key, level: 'gone', atMs, reason: 'deleted' });
      }
    };
    end(device, entry);
    for (const [metric, value] of Object.entries(metrics))
      end(keyOf({ device, metric }), { ...entry, metrics: { [metric]: value } });
  }

  /** Call when a user has changed a metric's unit. */
  reindex(): void {
    this.#rulesVersion = -1;
  }

  /** Call when a device has described itself again, since a metric may have become an event. */
  redescribe(device: string): void {
    this.#devices.get(device)?.assign([]);
  }

  /**
   * Reports each event that meets a rule. Call it with the readings that are no retries. The feed of latest values would not do, since it
   * skips all but the newest reading of a backlog.
   */
  noteEvents(batch: ReadingBatch, from: number, to: number, position?: number): void {
    if (this.#rules() === 'none') return;
    const lacksRules = this.#lacksRules;
    for (let index = from; index < to; index++) {
      // The feed has shown which fields are events, unless the reading is history or read again, or the rules were unknown.
      const isUnseen = lacksRules || batch.has(index, FLAGS.history | FLAGS.known | FLAGS.inherited);
      if (!(this.#hasEvents || isUnseen) || batch.has(index, FLAGS.removed | FLAGS.unheard)) continue;
      // A known reading with a sequence number is read again after a crash or a failover, and may not have been notified.
      if (batch.has(index, FLAGS.known) && (batch.boot[index] === NONE || batch.seq[index] === NONE)) continue;
      const { device: row, series } = batch.shapes[index] as Shape;
      const { device, site } = row;
      const known = isUnseen ? undefined : this.#devices.get(device)?.fields;
      if (site !== this.#options.site || known?.some(({ isEvent }) => isEvent) === false) continue;
      const entry = this.#entryOf(device);
      if (!series.some(({ name }) => isEvent(entry, name))) continue;
      const metrics = metricsOf(batch, index);
      const events = Object.keys(metrics).filter((name) => isEvent(entry, name) && isOccurrence(metrics[name] ?? null));
      const atMs = Math.min(takenMsOf(batch, index), batch.receivedMs[index] as number);
      const id = `${batch.tsMs[index]} ${batch.tieBreak[index]} ${batch.seq[index]}`;
      const hold = position === undefined ? undefined : { position, sinceMs: this.#nowMs };
      if (!lacksRules) this.#occur({ device, id, atMs, metrics, events, hold });
      else if (this.#earlyEvents.length >= EARLY_EVENTS_MAX) this.#options.writer.discarded++;
      else this.#earlyEvents.push({ device, id, atMs, metrics, events, hold });
    }
  }

  /** The holds of the events that wait for the rules, oldest first. */
  earlyHolds(): IteratorObject<Hold> {
    return this.#earlyEvents.values().flatMap(({ hold }) => (hold ? [hold] : []));
  }

  #occur({ device, id, atMs, metrics, events, hold }: Occurrence): void {
    const { site, directory, devices, writer } = this.#options;
    if (this.#nowMs - atMs > EVENT_AGE_MS_MAX) return;
    const entry = this.#entryOf(device) ?? {};
    const reads = (input: Input): string | undefined =>
      events.find((name) => !input.window && readsField(input, name, entry));
    const groups = this.#watched(device).rules.thresholds.filter(({ input }) => reads(input));
    for (const rule of new Set(groups.flatMap(({ rules }) => rules))) {
      // Allows for a device's clock that is a little slow.
      if (atMs < rule.createdAtMs - POLICY.lateMs) continue;
      const isOfOthers = refersTo(rule, device) && readsSelected(rule);
      const names = isOfOthers ? Array.from(devices.lastSeen(site), ([name]) => name) : [];
      for (const subject of isOfOthers
        ? names.filter((name) => isSelected(rule.selector, name, directory))
        : [device]) {
        const own = conditionFor(rule.condition as Threshold, subject, directory);
        if (own === undefined) continue;
        const { until: _, ...condition } = own;
        const latest: Latest = (input) => {
          const metric = (input.device ?? subject) === device ? reads(input) : undefined;
          if (metric !== undefined) return [{ metric, value: metrics[metric] as MetricValue }];
          const isSent = input.device === undefined && subject === device;
          const sent = isSent ? samplesIn({ ...entry, metrics }, input) : [];
          return sent.length > 0 ? sent : this.#latest(this.#watched(subject), input);
        };
        const verdict = alertVerdictOf(condition, hysteresisOf(rule), latest, 'clear');
        const causes = verdict.causes.filter(({ samples }) => samples.some(({ metric }) => events.includes(metric)));
        if (verdict.level !== 'breach' || causes.length === 0) continue;
        const seen = this.#valuesOf(condition, subject, subject, latest, verdict);
        writer.add(rule, { device: subject, level: 'breach', atMs, occurrence: id, ...seen }, hold);
      }
    }
  }

  /** Passes the readings to the anomaly detector one at a time, so that the rules see an anomaly that ends within the batch. */
  noteAnomalies(batch: ReadingBatch, from: number, to: number, detector: Pick<Detector, 'noteBatch'>): void {
    for (let index = from; index < to; index++) {
      if (batch.has(index, FLAGS.known)) continue;
      detector.noteBatch(batch, index, index + 1);
      this.#noteDetected((batch.shapes[index] as Shape).device, correctedMsOf(batch, index));
    }
  }

  #noteDetected({ site, device }: DeviceRow, tsMs: number): void {
    if (site !== this.#options.site || this.#nowMs - tsMs > POLICY.lateMs) return;
    const watched = this.#watched(device);
    for (const rule of watched.rules.anomalies) {
      const typed = 'metric' in rule.condition ? rule.condition.metric : undefined;
      const metric = typed && (watched.fields.find(({ name }) => isSameText(typed, name))?.name ?? typed);
      const found = this.#options.detector()?.anomalyOf(site, device, metric);
      if (found === undefined) continue;
      const seen =
        found === 'normal' ? {} : { value: found.value, detail: oneLine(found.metric, DETAIL_LENGTH_MAX.value) };
      this.#report(rule, watched, {
        device,
        level: found === 'normal' ? 'clear' : 'breach',
        atMs: this.#nowMs,
        ...seen,
      });
    }
  }

  /** Call on being cut off from the KV store: the last readings may already have met outdated rules and alerts. */
  noteCutOff(): void {
    for (const watched of this.#devices.values()) {
      const { device } = watched;
      const metrics = watched.valuesSince(this.#nowMs - NOTICE_MS);
      const atMs = Object.keys(metrics).length > 0 ? this.#options.directory.entryOf(device)?.lastSeenMs : undefined;
      if (atMs !== undefined) this.waiting.recheck(device, { metrics, atMs });
    }
  }

  #drop(device: string, newName: string | undefined): void {
    // Held values may be part of a backlog, and the feed rechecks them.
    const watched = this.waiting.heldOf(device) ? undefined : this.#devices.get(device);
    for (const each of [this.#devices, this.#renamed]) each.delete(device);
    if (newName === undefined || this.#rules() === 'none' || this.#renamed.size >= CACHED_DEVICES_MAX) return;
    const metrics = watched?.valuesSince(this.#nowMs - NOTICE_MS - POLICY.lagMsMax) ?? {};
    this.#renamed.set(newName, { sinceMs: this.#nowMs, shard: watched?.shard ?? -1, metrics });
  }

  /**
   * A reading around a rename may have met the alerts or the rules under the device's other name. Its gateway evaluates it again from
   * memory, since a rename can lose it from the live state.
   */
  #checkRenamed(): void {
    for (const [device, { sinceMs, metrics: former }] of this.#renamed) {
      if (Math.abs(this.#nowMs - sinceMs) < MOVE_MS || this.waiting.heldOf(device)) continue;
      this.#renamed.delete(device);
      const watched = this.#devices.get(device);
      // Only the live state has the values of a reading that no rule covered yet.
      const isUnread = watched !== undefined && watched.shard >= 0 && watched.fields.length === 0;
      const stored = isUnread && this.#entryOf(device)?.metrics;
      const metrics = { ...former, ...stored, ...watched?.valuesSince(sinceMs - NOTICE_MS - POLICY.lagMsMax) };
      if (Object.keys(metrics).length > 0) this.#deliver(device, { metrics, atMs: this.#nowMs }, 'released');
    }
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#tickedRulesVersion = this.#options.mirror.rulesVersion;
    this.#entries.clear();
    if (!this.#lacksRules) for (const each of this.#earlyEvents.splice(0)) this.#occur(each);
    if (this.#options.mirror.revision === 0 || !this.isCaughtUp) return;
    for (const rule of this.#currentIndex().remote) this.#followRemote(rule);
    // An alert's windows must age even if its device has not reported since a restart or a shard move.
    for (const rule of this.#currentIndex().windowed)
      for (const [key, { phase }] of this.#options.mirror.alertsOf(rule))
        if (phase !== 'over' && !this.#devices.has(subjectOf(key).device)) this.#followWindows(subjectOf(key).device);
    this.#checkNewBatteries();
    if (!this.#options.isAlone()) this.#checkRenamed();
  }

  #deliver(device: string, { metrics, atMs }: Values, delivery: Delivery): void {
    const watched = this.#watched(device);
    if (delivery !== 'released') {
      this.#evaluate(watched, metrics, { atMs, ...(delivery === 'late' && { isLate: true }) });
      return;
    }
    const hasMoved = watched.shard < 0;
    if (hasMoved) watched.firstMs = this.#nowMs;
    // The reading may have arrived before the rules were loaded.
    watched.assign(Object.keys(metrics));
    const entry = this.#entryOf(device);
    const notes = { ...entry, metrics: { ...entry?.metrics, ...metrics } };
    for (const field of watched.fields) field.restore(own(metrics, field.name), notes, atMs);
    this.#evaluate(watched, metrics, { atMs, isLate: true });
    // Keeps no values of a device whose shard has moved, since they would be outdated when it returns.
    if (hasMoved) this.#devices.delete(device);
  }

  /**
   * Evaluates `battery low` on the stored values of new fields once their labels are known, since only a label may identify a battery.
   * Waiting for another reading is not enough: a device may send its low-battery flag only when it changes.
   */
  #checkNewBatteries(): void {
    for (const [device, sinceMs] of this.#undescribed) {
      if (Math.abs(this.#nowMs - sinceMs) < DESCRIBED_MS) continue;
      this.#undescribed.delete(device);
      const entry = this.#entryOf(device);
      if (entry?.labels === undefined) continue;
      for (const { input, rules } of this.#devices.get(device)?.rules.thresholds ?? [])
        if (isBatteryLow(input)) for (const rule of rules) this.seed(rule, entry);
    }
  }

  /** Forgets the values of the devices that have moved to other gateways. */
  forget(shards: ReadonlySet<number>): void {
    for (const [device, { shard, hasSeveralShards }] of this.#devices)
      if (shards.has(shard) || (hasSeveralShards && shards.size > 0)) this.#devices.delete(device);
    for (const [device, { shard, metrics }] of this.#renamed)
      if (shards.has(shard) && this.#renamed.delete(device))
        this.waiting.recheck(device, { metrics, atMs: this.#nowMs });
  }

  /** Whether the rule no longer covers a device, or the device has sent a reading since `sinceMs` that was not checked here. */
  isOver({ selector, condition }: Rule, device: string, sinceMs: number): boolean {
    const { directory } = this.#options;
    if (!isSelected(selector, device, directory) || !conditionFor(condition, device, directory)) return true;
    if (condition.kind !== 'silent' && (this.#devices.get(device)?.shard ?? -1) >= 0) return false;
    return (directory.entryOf(device)?.lastSeenMs ?? Number.POSITIVE_INFINITY) > sinceMs + 1;
  }

  #hasAlert({ device, fields }: Watched): boolean {
    const { mirror, writer, overflow } = this.#options;
    if (mirror.open.size + writer.inFlight.size + overflow.rules.size === 0) return false;
    return this.#isOpen(device) || fields.some(({ key, missingKey }) => this.#isOpen(key) || this.#isOpen(missingKey));
  }

  #isOpen(key: string): boolean {
    const { mirror, writer, overflow } = this.#options;
    return (
      mirror.open.has(key) || writer.inFlight.has(key) || (overflow.rules.size > 0 && overflow.rulesOf(key).length > 0)
    );
  }

  /** Whether the alert is the present rule's. After an edit, the old rule's stays open until the leader has ended it. */
  #isOwnAlert(rule: Rule, key: string): boolean {
    const { mirror, writer, overflow } = this.#options;
    const isSent = writer.levelInFlight(rule, key) !== undefined;
    return isSent || mirror.alertsOf(rule).has(key) || overflow.rulesOf(key).includes(rule.name);
  }

  /** The rules that have an alert with this key. */
  #openRules(key: string): Rule[] {
    const { mirror, writer } = this.#options;
    const names = [...(mirror.open.get(key) ?? []), ...(writer.inFlight.get(key)?.keys() ?? [])];
    return names.concat(this.#options.overflow.rulesOf(key)).flatMap((name) => mirror.rules.get(name) ?? []);
  }

  /** `metrics` has the values that have just arrived. */
  #evaluate(watched: Watched, metrics: Values['metrics'], moment: Moment): void {
    const { device } = watched;
    const ofDevice = new Set<Rule>();
    for (const field of watched.fields) {
      const isFresh = Object.hasOwn(metrics, field.name) && !field.isUnavailable;
      const reads = (rule: Rule): boolean =>
        field.groups.some(({ rules, isRemote }) => !isRemote && rules.includes(rule));
      if (field.isMissing && !isOptional(this.#entryOf(device), field.name)) {
        const missing = {
          device: field.missingKey,
          level: 'breach',
          detail: field.isUnavailable ? 'unavailable' : field.probe.fault,
          ...moment,
        } as const;
        for (const { rules } of field.groups) for (const rule of rules) this.#report(rule, watched, missing);
      }
      if (!isFresh) continue;
      const isSound = field.probe.fault === undefined || isOptional(this.#entryOf(device), field.name);
      const blind = isSound ? this.#reportShortWindows(watched, field, moment) : [];
      if (isSound && watched.tally?.reporting.skippedMs === undefined) this.#endMissing(watched, field, moment, blind);
      // A value in the normal range is checked only against the rules that have an alert, since it can only resolve those.
      const openOnDevice = this.#openRules(device).filter((rule) => reads(rule) && this.#isOwnAlert(rule, device));
      const openOnField = this.#openRules(field.key).filter((rule) => this.#isOwnAlert(rule, field.key));
      const breached = field.groups.flatMap((group) => (group.isRemote || field.isNormal(group) ? [] : group.rules));
      for (const rule of new Set([...breached, ...openOnDevice, ...openOnField])) {
        const isPerField = (rule.condition as Threshold).isPerField && !openOnDevice.includes(rule);
        if (isPerField || openOnField.includes(rule)) this.#checkField(rule, watched, field, moment);
        else ofDevice.add(rule);
      }
    }
    for (const rule of ofDevice) this.#check(rule, device, device, (input) => this.#latest(watched, input), moment);
  }

  /** Reports the rules that do not watch a field because a window has too few readings. Returns them, and those that await a refill. */
  #reportShortWindows(watched: Watched, field: Field, moment: Moment): Rule[] {
    return field.windowed.flatMap(({ input, rules }) => {
      const value = field.windowValue(input);
      if (value === undefined && !isOptional(this.#entryOf(watched.device), field.name))
        for (const rule of rules)
          this.#report(rule, watched, { device: field.missingKey, level: 'breach', detail: 'window', ...moment });
      return typeof value === 'number' ? [] : rules;
    });
  }

  /** Evaluates the rules whose windows have changed without a reading. `#followRemote` covers those of other devices. */
  #followWindows(device: string): void {
    const rules = this.#rules();
    if (rules === 'none' || rules === 'unread' || this.#index.windowed.length === 0) return;
    if (!this.#options.latest.windows?.isLocal(device) || this.waiting.heldOf(device)) return;
    const [watched, moment] = [this.#watched(device), { atMs: this.#nowMs }];
    // The time is that of the last tick, which may be before the device's last reading.
    moment.atMs = Math.max(moment.atMs, watched.observedMs, this.#entryOf(device)?.lastSeenMs ?? 0);
    const latest: Latest = (input) => this.#latest(watched, input);
    const groups = watched.rules.thresholds.filter(({ input, isRemote }) => input.window && !isRemote);
    for (const rule of new Set(groups.flatMap(({ rules }) => rules))) {
      const { isPerField, inputs } = rule.condition as Threshold;
      if (!isPerField) this.#check(rule, device, device, latest, moment);
      else
        for (const each of latest(inputs[0] as Input))
          this.#check(rule, device, keyOf({ device, metric: each.metric }), () => [each], moment);
    }
    for (const field of watched.fields) {
      if (field.windowed.length === 0 || field.isMissing || field.takenMs < this.#nowMs - POLICY.lateMs) continue;
      const blind = this.#reportShortWindows(watched, field, moment);
      if (watched.tally?.reporting.skippedMs === undefined) this.#endMissing(watched, field, moment, blind);
    }
  }

  #windowsOf(device: string): ReadWindow {
    return (field, input) => this.#options.latest.windows?.read(device, field, input);
  }

  #endMissing(watched: Watched, { missingKey }: Field, moment: Moment, except: Rule[]): void {
    for (const rule of this.#openRules(missingKey).filter((each) => !except.includes(each)))
      if (isSelected(rule.selector, watched.device, this.#options.directory) || refersTo(rule, watched.device))
        this.#report(rule, watched, { device: missingKey, level: 'clear', ...moment });
  }

  #checkField(rule: Rule, watched: Watched, field: Field, moment: Moment): void {
    const [input] = (rule.condition as Threshold).inputs as [Input];
    if (field.isReadBy(input)) this.#check(rule, watched.device, field.key, () => field.samples(input), moment);
    else if (watched.rules.thresholds.some(({ rules }) => rules.includes(rule)))
      this.#report(rule, watched, { device: field.key, level: 'gone', reason: 'unwatched', ...moment });
  }

  /** Evaluates a rule again if the other devices' values that it reads have changed. */
  #followRemote(rule: Rule): void {
    const inputs = (rule.condition as Threshold).inputs.filter(({ device }) => device !== undefined);
    const values = JSON.stringify(inputs.map((input) => this.#stored(input.device as string, input)));
    if (values === this.#remoteValues.get(rule)) return;
    this.#remoteValues.set(rule, values);
    for (const watched of this.#devices.values()) {
      const { device, shard } = watched;
      if (shard < 0 || isProbe(device) || this.waiting.heldOf(device)) continue;
      if (isSelected(rule.selector, device, this.#options.directory))
        this.#check(rule, device, device, (input) => this.#latest(watched, input), { atMs: this.#nowMs });
    }
  }

  /** Completes what this gateway has seen with the live state, which survives a restart or a failover. */
  #latest(watched: Watched, input: Input): Sample[] {
    if (input.device !== undefined) return this.#stored(input.device, input);
    const fields = watched.fields.filter(
      (field) => (field.value !== undefined || field.isUnavailable) && field.isReadBy(input),
    );
    const seen = fields.flatMap((field) => {
      const entry = field.isAbsent && !isBatteryLow(input) ? this.#entryOf(watched.device) : undefined;
      const isOverdue = entry && this.#options.limitsOf(entry).isOverdue(field.name);
      return field.samples(input).map((sample) => (isOverdue ? { ...sample, isStale: true } : sample));
    });
    const isUsable = ({ metric, isStale }: Sample): boolean =>
      !isStale || !isOptional(this.#entryOf(watched.device), metric);
    if (fields.length > 0 && (!input.isQuantity || this.#nowMs - watched.firstMs > STORED_MS_MAX))
      return seen.filter(isUsable);
    const stored = this.#stored(watched.device, input).filter(
      (sample) => !fields.some(({ name }) => name === sample.metric),
    );
    return [...seen, ...stored.map((sample) => ({ ...sample, isStale: sample.isStale || fields.length > 0 }))].filter(
      isUsable,
    );
  }

  /** An input's values in the live state. Whichever gateway receives them has saved whether their probe has failed. */
  #stored(device: string, input: Input): Sample[] {
    return doubtedSamplesIn(this.#entryOf(device), input, this.#windowsOf(device)).map((sample) => {
      const { value, hasFailed } = this.#options.probes?.get(device, sample.metric) ?? {};
      if (hasFailed) return { ...sample, isDoubtful: true };
      return value === sample.value && !sample.isStale ? { ...sample, isDoubtful: false } : sample;
    });
  }

  #entryOf(device: string): DeviceEntry | undefined {
    // A miss is looked up again, since the device's first reading may arrive before the next tick.
    const entry = this.#entries.get(device) ?? this.#options.directory.entryOf(device);
    this.#entries.set(device, entry);
    return entry;
  }

  #check(rule: Rule, subject: string, key: string, latest: Latest, moment: Moment): void {
    const condition = conditionFor(rule.condition as Threshold, subject, this.#options.directory);
    if (condition === undefined) return;
    // A metric that the device lacks must not keep `a or b` from recovering.
    const { level, causes } = alertVerdictOf(
      condition,
      hysteresisOf(rule),
      latest,
      condition.isSimple ? undefined : 'clear',
    );
    if (level === undefined) return;
    if (level !== 'breach') this.#options.overflow.note(rule, { device: key, level, ...moment }, this.#nowMs);
    if (!this.#isNews(rule, key, level, causes[0]?.samples[0]?.value)) return;
    const seen = this.#valuesOf(condition, subject, key, latest, { level, causes });
    this.#report(rule, this.#watched(subject), { device: key, level, ...seen, ...moment });
  }

  #valuesOf(
    condition: Threshold,
    subject: string,
    key: string,
    latest: Latest,
    { level, causes }: Pick<Verdict, 'level' | 'causes'>,
  ): Pick<Observation, 'value' | 'detail' | 'cause'> {
    // A simple condition reports its own metric's value, since on a recovery `causes` may hold another metric, from the `until` condition.
    const sample = condition.isSimple ? latest(condition.inputs[0] as Input)[0] : causes[0]?.samples[0];
    const value = sample?.reported ?? sample?.value;
    const entryOf = (device = subject): DeviceEntry | undefined => this.#entryOf(device);
    // For a single comparison, sends only the value and lets the leader write the text, which keeps the replicated state small.
    const isPlain =
      condition.isSimple ||
      (key !== subject &&
        sample?.reported === undefined &&
        condition.checks.length === 1 &&
        causes[0]?.check.limit !== undefined);
    const plain = typeof value === 'number' ? {} : { detail: oneLine(String(value), DETAIL_LENGTH_MAX.value) };
    const described = level === 'breach' && !isPlain ? describe(condition, causes, entryOf) : plain;
    return { ...(typeof value === 'number' && { value }), ...described };
  }

  #isNews(rule: Rule, device: string, level: Observation['level'], value: unknown): boolean {
    const { mirror, writer } = this.#options;
    const sent = writer.levelInFlight(rule, device);
    if (sent !== undefined) return level !== sent && !(sent === 'clear' && level === 'band');
    if (!mirror.open.get(device)?.has(rule.name)) return level === 'breach';
    const { phase, flap } = mirror.alertsOf(rule).get(device) ?? {};
    if (crossesLimit(flap, level) || isFarBreach(rule, flap, { level, value })) return true;
    if (phase === undefined) return level === 'breach';
    return level === 'band' ? phase === 'pending' : level !== 'breach';
  }

  #report(rule: Rule, watched: Watched, observation: Observation): void {
    const { mirror, writer, overflow } = this.#options;
    const { device, level, atMs } = observation;
    if (level !== 'breach') overflow.note(rule, observation, this.#nowMs);
    const isBack = !writer.levelInFlight(rule, device) && isBackFailed(mirror.alertsOf(rule).get(device), observation);
    if (!isBack && !this.#isNews(rule, device, level, observation.value)) return;
    const hasRoom = level !== 'breach' || !mirror.isFull(rule) || mirror.alertsOf(rule).has(device);
    // Breaks ties by adding 1 µs: the leader orders observations by time, and several readings may arrive in one millisecond.
    const isTied = atMs <= watched.observedMs && watched.observedMs - atMs < 1;
    watched.observedMs = isTied ? watched.observedMs + 0.001 : atMs;
    const isQueued = hasRoom && writer.add(rule, { ...observation, atMs: watched.observedMs });
    if (!isQueued && level === 'breach') overflow.note(rule, observation, this.#nowMs);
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
    if (known === undefined && this.#devices.size >= CACHED_DEVICES_MAX) this.#devices.clear();
    const { directory } = this.#options;
    const watched = known ?? new Watched(device, this.#watchedOptions);
    watched.setRules(index, isProbe(device) ? { thresholds: [], anomalies: [] } : index.of(device, directory));
    this.#devices.set(device, watched);
    return watched;
  }
}

/** A breach's facts, or its truncated text if they are too large for the KV store. */
function describe(
  { checks }: Threshold,
  causes: Verdict['causes'],
  entryOf: (device?: string) => DeviceEntry | undefined,
): Pick<Observation, 'detail' | 'cause'> {
  const cause = { breaches: breachesOf(checks, causes) };
  if (causes.length > 0 && JSON.stringify(cause).length <= DETAIL_LENGTH_MAX.causes) return { cause };
  const values = causes.map(({ check, samples }) => valuesOf(check, samples, entryOf));
  return { detail: oneLine(valuesText(values, storedWords('')), DETAIL_LENGTH_MAX.causes) };
}
