import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { inSlices } from '../../../../core/base/structures/index.ts';
import { SHARD_COUNT } from '../../../../core/protocol/index.ts';
import { limitForGapMs, SILENCE_MS } from '../../../../core/protocol/liveness/index.ts';
import type { Detector } from '../../../analytics/anomalies/index.ts';
import type { Operation } from '../../../cluster/coordination/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import type { Notifications } from '../../notifications/index.ts';
import {
  fieldsRead,
  fieldsUnread,
  missingKey,
  namedQuantities,
  namesIn,
  readsSelected,
  refersTo,
  required,
} from '../core/coverage.ts';
import { silentSinceMs } from '../core/flapping.ts';
import { chargesOf, deviceGap, fieldGaps, type Gap, type Heard, isUnsteady, share } from '../core/gaps.ts';
import {
  type Alert,
  type Alerts,
  BATTERY_LOW,
  conditionFor,
  isAboutDevices,
  isBatteryLow,
  isEvent,
  isSelected,
  keyOf,
  NO_DEVICE,
  type NoDataCause,
  namesOnly,
  type Observation,
  type Rule,
  readsAttributes,
  type SiteView,
  selectorText,
  sendsOnChange,
  subjectOf,
  supplies,
} from '../core/index.ts';
import { isSensorsFault, type Sensor } from '../core/machine.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import { awayChanges } from './away.ts';
import { Recipients } from './recipients.ts';
import { reconnectMsOf } from './reconnect-time.ts';
import { isEstablished, isOverheard, NOT_REPORTED, type Reporting, type ReportingStore } from './reporting-log.ts';

/** Silent devices are not reported until some gateway has been up for this long, which gives them time to reconnect. */
const RECONNECT_MS = 120_000;
/**
 * When a device passes its limit, those that fell silent with it are reported too, once they have used this fraction of theirs. So one
 * message covers them all, and none has to wait.
 */
const NEARLY = 0.6;
/** The start of a steady day is moved at most this often, since that is a write. */
const UNSTEADY_WRITE_MS = 600_000;
/** After this long without an outage, a sensor's smaller gaps no longer delay its all-clear. */
const UNSTEADY_MS_MAX = 14 * 86_400_000;
/**
 * How long an alert that a replacement sensor lacks a metric is left unchanged. Just after the two sensors are merged into one device, the
 * leader may still have the old sensor's values, and rules may still use the old name.
 */
const MERGE_MS = 30_000;
/** The grace period after a rule is created, before it raises an alert that its devices have never been found. */
const UNMATCHED_MS = 3_600_000;
/** A device that fell silent this long before a rule was added counts as retired: it gets no "no data" alert unless the rule names it. */
const RETIRED_MS = 30 * 86_400_000;
/**
 * A silent device gets no "no data" alert once its rule has this many open alerts, which leaves room for other kinds of alert. The limit is
 * higher for `claimed` devices, which a user has shown to be theirs (by a label, say), so that unknown devices cannot crowd them out.
 */
const OPEN_MAX = { unclaimed: 5_000, claimed: 8_000 };
/** ZooKeeper and etcd refuse a transaction of over about 1 MB, which would also hold up the rule's other alerts. */
const OPEN_MAX_EXTERNAL = { unclaimed: 1_500, claimed: 2_000 };
/** A scan looks for fields with other names on this many devices, and the next scan on the next ones, since that reads each device's entry. */
const UNREAD = { devicesMax: 2_000, namesMax: 3 };

export interface NoDataOptions {
  mirror: Mirror;
  directory: Directory;
  keys: SiteKeyRing;
  notifications: Pick<Notifications, 'contacts'>;
  reporting: ReportingStore;
  limitsOf: (entry: DeviceEntry) => DeviceLimits;
  /** A cheap lower bound of a device's limits. */
  leastLimitMs: (device: string) => number;
  hasExternalKv?: boolean;
  hasLogin: (device: string) => boolean;
  detector: () => Pick<Detector, 'monitors'> | undefined;
}

interface Device extends Heard {
  reporting: Reporting;
}

/** The gap of a device that a rule reads, and those of the fields that it has reported without. */
interface Silent extends Gap {
  device: Device;
  fields: string[];
  late: Gap[];
  isClaimed: boolean;
}

type Known = Pick<Silent, 'device' | 'isClaimed'>;

/** An alert that is due, or nearly so. */
interface Candidate {
  rule: Rule;
  key: string;
  gap: Gap;
  found: Silent;
  isDue: boolean;
}

/**
 * Whether a rule has devices to watch. `watching`: at least one belongs to the site, or the only match still reports. `guests`: all may be
 * someone else's, such as a passing car's sensor, and either one of several still reports, or the only one is silent. `none`: neither.
 */
type Coverage = 'watching' | 'guests' | 'none';

/**
 * Raises "no data" alerts for devices and metrics that have fallen silent, and for rules that match no device. It reads only the devices'
 * replicated state, so it works even when ingestion is stuck. `Watcher` detects the probes that report a failure.
 */
export class NoData {
  readonly #options: NoDataOptions;
  /** By rule id, the last device found to match the rule. A scan checks it first, to avoid searching all devices for a match. */
  #witnesses = new Map<string, string>();
  /**
   * When each device was last found silent, and when the clock last stepped. A metric is missed only by the time since then, because a
   * device's metrics may return one by one.
   */
  #silentAtMs = new Map<string, number>();
  #steppedMs = 0;
  /** Where in the list of devices the next search for unread fields begins. */
  #unreadAt = 0;
  /** Until the first scan has accounted for the site's downtime, no sensor counts as steady. */
  #hasScanned = false;
  #ageMs: Sensor['ageMs'] = () => 0;

  constructor(options: NoDataOptions) {
    this.#options = options;
  }

  sensorOf(key: string): Sensor | undefined {
    const entry = this.#options.directory.entryOf(subjectOf(key).device);
    const sensor = entry && sensorOf(key, entry, this.#options.limitsOf(entry));
    return sensor && { ...sensor, ...(!this.#hasScanned && { seenMs: 0 }), ageMs: this.#ageMs };
  }

  onClockStep(nowMs: number): void {
    this.#steppedMs = nowMs;
    this.#silentAtMs.clear();
  }

  /**
   * Checks all devices for missing data. In the result, `levels` returns the observations that open or end a rule's "no data" alerts, and
   * `writes` returns the KV updates for the devices that a user has marked as out of use.
   */
  async scan(
    site: SiteView,
    nowMs: number,
  ): Promise<{ levels: NonNullable<SiteView['noData']>; writes: () => Operation[] }> {
    const { mirror, directory, reporting: store, limitsOf, leastLimitMs } = this.#options;
    const rules = [...mirror.rules.values()].filter(({ condition }) => isAboutDevices(condition));
    const oldest = site.reports.toSorted((a, b) => (b.upMs ?? 0) - (a.upMs ?? 0))[0];
    const { upMs = Infinity, lastRanMs = 0 } = oldest ?? {};
    // The site's own downtime is not the device's silence, and nor is the time in which a large fleet is still reconnecting.
    const listenedMs = upMs < reconnectMsOf(site.seenMs.size) ? 0 : upMs;
    const ageMs = (sinceMs: number): number =>
      Math.min(nowMs - sinceMs, listenedMs + Math.max(0, lastRanMs - sinceMs)) - site.seenLagMs;
    if (upMs >= RECONNECT_MS) this.#ageMs = ageMs;
    const deviceOf = (name: string): Device | undefined => {
      const [entry, heardMs] = [directory.entryOf(name), site.seenMs.get(name)];
      if (entry === undefined || heardMs === undefined) return undefined;
      const { reporting = NOT_REPORTED, offlineMs } = store.get(name);
      const [seenMs, isSkipped] = [reporting.skippedMs ?? heardMs, reporting.skippedMs !== undefined];
      return { entry, limits: limitsOf(entry), reporting, seenMs, isSkipped, offlineMs, ageMs };
    };

    const [silent, silentAtMs] = [new Map<string, Silent[]>(), new Map<string, number>()];
    const reading = rules.filter(({ condition }) => condition.kind !== 'silent');
    const broad = reading.filter(({ selector }) => selector.devices.some(isPattern));
    const byName = Map.groupBy(
      reading.flatMap((rule) => namesIn(rule).map((name) => ({ name, rule }))),
      ({ name }) => name,
    );
    for await (const slice of inSlices(reading.length > 0 ? site.seenMs : [])) {
      for (const [name, seenMs] of slice) {
        const { reporting, offlineMs } = store.get(name);
        const leastMs = Math.min(leastLimitMs(name), offlineMs === undefined ? Infinity : SILENCE_MS.least);
        if (reporting?.skippedMs === undefined && Math.abs(nowMs - seenMs) < NEARLY * leastMs) continue;
        const named = byName.get(name)?.map(({ rule }) => rule);
        const covering = (named ? [...new Set([...broad, ...named])] : broad).filter((rule) =>
          this.#covers(rule, name),
        );
        const isGuest = (reporting?.readings ?? 0) < 3 && !covering.some((rule) => this.#isClaimed(rule, name));
        const device = covering.length === 0 || isGuest ? undefined : deviceOf(name);
        for (const rule of covering) {
          const found = device && this.#silence(rule, device);
          if (found && this.#belongs(rule, found)) silent.getOrInsert(rule.id, []).push(found);
        }
      }
    }

    // By rule id, the selected devices that it cannot evaluate.
    const [unwatched, withOwnLimits] = [
      new Map<string, (Known & { noData: NonNullable<Alert['noData']> })[]>(),
      rules.filter((rule) => readsAttributes(rule.condition)),
    ];
    for await (const slice of inSlices(withOwnLimits.length > 0 && site.directory.isLoaded ? site.seenMs.keys() : []))
      for (const name of slice)
        for (const rule of withOwnLimits) {
          const device = this.#isUnset(rule, name) && !mirror.away.has(name) ? deviceOf(name) : undefined;
          const found = device && this.#silence(rule, device);
          if (found && this.#belongs(rule, found))
            unwatched.getOrInsert(rule.id, []).push({ ...found, noData: { cause: 'unset' } });
        }
    const byFieldName = site.directory.isLoaded ? rules.filter((rule) => namedQuantities(rule).length > 0) : [];
    const from = this.#unreadAt < site.seenMs.size ? this.#unreadAt : 0;
    this.#unreadAt = from + UNREAD.devicesMax;
    for await (const slice of inSlices(byFieldName[0] ? site.seenMs.keys().drop(from).take(UNREAD.devicesMax) : []))
      for (const name of slice)
        for (const rule of byFieldName) {
          const entry = isSelected(rule.selector, name, directory) && !mirror.away.has(name) && directory.entryOf(name);
          const metrics = entry ? fieldsUnread(rule, entry).slice(0, UNREAD.namesMax) : [];
          const device = metrics.length > 0 ? deviceOf(name) : undefined;
          const found = device && { device, isClaimed: this.#isClaimed(rule, name, device.entry) };
          if (found && this.#belongs(rule, found))
            unwatched.getOrInsert(rule.id, []).push({ ...found, noData: { cause: 'unread', metrics } });
        }

    const [coverage, witnesses] = [new Map<string, Coverage>(), new Map<string, string>()];
    const coverageOf = async (rule: Rule): Promise<Coverage> => {
      const guests: Silent[] = [];
      const [{ selector }, hasOwnInput] = [rule, readsSelected(rule)];
      const all = hasOwnInput && selector.devices.some(isPattern) ? site.seenMs.keys() : namesIn(rule);
      for (const names of [[this.#witnesses.get(rule.id) ?? ''], all]) {
        guests.length = 0;
        for await (const slice of inSlices(names)) {
          for (const name of slice) {
            const isWanted = hasOwnInput ? isSelected(selector, name, directory) : refersTo(rule, name);
            const device = isWanted ? deviceOf(name) : undefined;
            const found = device && this.#silence(rule, device);
            if (!found) continue;
            witnesses.set(rule.id, name);
            if (rule.condition.kind === 'silent' || mirror.away.has(name) || this.#belongs(rule, found))
              return 'watching';
            guests.push(found);
          }
        }
      }
      // `guests` are devices that may not belong to the site. If the rule matches just one, its silence is reported anyway.
      if (guests.length === 1) silent.getOrInsert(rule.id, []).push(...guests);
      const isFresh = guests.some((each) => share(each) < 1);
      if (guests.length === 1) return isFresh ? 'watching' : 'guests';
      return isFresh ? 'guests' : 'none';
    };
    for (const rule of rules) {
      const witness = this.#witnesses.get(rule.id);
      if (witness !== undefined) witnesses.set(rule.id, witness);
      coverage.set(rule.id, await coverageOf(rule));
    }
    this.#witnesses = witnesses;

    for (const found of [...silent.values()].flat()) {
      const { device } = found.device.entry;
      const atMs = share(found) >= 1 ? nowMs : this.#silentAtMs.get(device);
      if (atMs !== undefined && silentAtMs.get(device) !== nowMs) silentAtMs.set(device, atMs);
    }
    this.#silentAtMs = silentAtMs;
    const candidatesOf = (rule: Rule, alerts: Alerts): Candidate[] =>
      upMs < RECONNECT_MS ? [] : this.#candidates(rule, alerts, silent.get(rule.id) ?? [], nowMs);
    // Silences count as having begun together if their lengths are within a factor of about two, whichever rules watch them.
    const scaleOf = ({ gap }: Candidate): number => Math.round(2 * Math.log2(gap.silentMs));
    const fresh = reading.flatMap((rule) =>
      candidatesOf(rule, mirror.alertsOf(rule)).filter(
        ({ key, gap }) => !gap.field && !mirror.alertsOf(rule).get(key)?.end,
      ),
    );
    const scales = [...new Set(fresh.filter(({ isDue }) => isDue).map(scaleOf))];
    const isWithOthers = (each: Candidate): boolean => scales.some((scale) => Math.abs(scale - scaleOf(each)) <= 2);
    const together = fresh.filter(isWithOthers);
    const count = new Set(together.map(({ found }) => found.device.entry.device)).size;
    const isAcrossRules =
      count > 1 && [...Map.groupBy(together, ({ rule }) => rule).values()].every(({ length }) => length < count);

    const openMax = this.#options.hasExternalKv ? OPEN_MAX_EXTERNAL : OPEN_MAX;
    const recipients = new Recipients(this.#options, nowMs);
    const levels = (rule: Rule, alerts: Alerts): Observation[] => {
      // The rule has changed during the scan, or the locations are not known.
      if (!rules.includes(rule) || (!site.directory.isLoaded && !site.alone)) return [];
      this.#hasScanned = true;
      const open = [...alerts].filter(([, alert]) => isOpen(alert));
      const observations = [...alerts].flatMap(([key, alert]): Observation[] => {
        if (!isOpen(alert) && !(alert.end && alert.flap?.windowMs)) return [];
        const change = this.#review(rule, key, alert, {
          deviceOf,
          isOff,
          nowMs,
          coverage: coverage.get(rule.id),
          recipients,
        });
        // Dates a breach just after the alert's last observation, so that it cannot override a recovery that is still in flight.
        return change
          ? [{ device: key, atMs: change.level === 'breach' ? alert.lastMs + 0.001 : nowMs, ...change }]
          : [];
      });
      const reported = new Set(open.flatMap(([key, { noData }]) => (noData ? subjectOf(key).device : [])));
      for (const { device } of unwatched.get(rule.id) ?? []) reported.add(device.entry.device);
      const isYoung = Math.abs(nowMs - rule.createdAtMs) < UNMATCHED_MS;
      for (const device of isYoung || coverage.get(rule.id) === 'none' ? [] : namesIn(rule)) {
        if (reported.has(device) || mirror.away.has(device) || !this.#isAbsent(rule, device)) continue;
        observations.push({
          device: keyOf({ device, isMissing: true }),
          level: 'breach',
          atMs: nowMs,
          noData: { cause: 'absent' },
        });
      }
      const hasRoom = ({ isClaimed }: Known): boolean =>
        (mirror.states.get(rule.name)?.active ?? 0) + observations.length <
        openMax[isClaimed ? 'claimed' : 'unclaimed'];
      for (const found of unwatched.get(rule.id) ?? []) {
        const key = keyOf({ device: found.device.entry.device, isMissing: true });
        if (!isOpen(alerts.get(key)) && hasRoom(found))
          observations.push({ device: key, level: 'breach', atMs: nowMs, noData: found.noData });
      }
      const isNew = !witnesses.has(rule.id) && (isYoung || isCatchAll(rule));
      if (coverage.get(rule.id) === 'none' && reported.size === 0 && !isNew)
        observations.push({ device: NO_DEVICE, level: 'breach', atMs: nowMs, noData: { cause: 'unmatched' } });
      for (const { key, gap, found } of candidatesOf(rule, alerts).filter((each) => each.isDue || isWithOthers(each))) {
        if ((!alerts.get(key)?.end && !hasRoom(found)) || this.#isUnset(rule, found.device.entry.device)) continue;
        const cause = causeOf(found.device, site);
        const skipped = recipients.alreadyTold(rule, found.device.entry.device, cause, gap.limitMs, {
          ...subjectOf(key),
          isPartial: gap.field !== undefined,
        });
        const noData = {
          cause,
          skipped,
          ...(gap.field
            ? { isPartial: true }
            : isAcrossRules && isSensorsFault({ cause }) && { incident: Math.floor(nowMs) }),
        };
        observations.push({ device: key, level: 'breach', atMs: nowMs, sinceMs: gap.sinceMs, noData });
      }
      return observations;
    };
    const isOff = (name: string): boolean => {
      const device = deviceOf(name);
      if (device === undefined) return false;
      const { limitMs, intervalMs = 0 } = device.limits.whole;
      const longestMs = Math.max(SILENCE_MS.repeated, limitForGapMs(intervalMs));
      return ageMs(device.seenMs) >= Math.min(limitMs ?? Infinity, longestMs);
    };
    return { levels, writes: () => awayChanges(mirror.away, site.seenMs, isOff, nowMs) };
  }

  #candidates(rule: Rule, alerts: Alerts, silent: Silent[], nowMs: number): Candidate[] {
    // The devices that need no further alert. One that only lacks a metric can still fall silent.
    const unwatched = new Set<string>();
    for (const [key, alert] of silent.length > 0 ? alerts : [])
      if (isOpen(alert) && alert.noData && !alert.noData.metrics && !alert.noData.isPartial)
        unwatched.add(subjectOf(key).device);
    return silent.flatMap((found): Candidate[] => {
      const { entry } = found.device;
      if (unwatched.has(entry.device) || this.#options.mirror.away.has(entry.device)) return [];
      const keyFor = (field = ''): string => missingKey(rule, entry.device, field);
      // Does not reopen an alert that has just ended. `Watcher` may report a recovery before the device's last-seen time is updated.
      const isFree = (key: string, { limitMs }: Gap): boolean =>
        !isOpen(alerts.get(key)) &&
        Math.abs(nowMs - (alerts.get(key)?.lastMs ?? 0)) >= NEARLY * Math.min(limitMs, SILENCE_MS.least);
      const backMs = Math.max(this.#silentAtMs.get(entry.device) ?? 0, this.#steppedMs);
      const missed = found.late
        .filter((gap) => Math.min(gap.silentMs, nowMs - backMs) >= gap.limitMs && isFree(keyFor(gap.field), gap))
        .map((gap) => ({ rule, key: keyFor(gap.field), gap, found, isDue: true }));
      const isDue = share(found) >= 1;
      // Earlier losses raise a periodic sensor's limit, which must not split it from the sensors that fell silent with it.
      const isRaised = found.limitMs < SILENCE_MS.continuous && found.device.limits.whole.source === 'learned';
      const isNear = found.silentMs >= NEARLY * (isRaised ? limitForGapMs(found.intervalMs) : found.limitMs);
      if (!isDue && (missed.length > 0 || !isNear || found.silentMs < 2 * found.intervalMs)) return missed;
      const key = required(entry, found.fields)
        .map(keyFor)
        .find((each) => !isOpen(alerts.get(each)));
      return key !== undefined && isFree(key, found) ? [{ rule, key, gap: found, found, isDue }] : [];
    });
  }

  /** Checks an alert again that is open, or between dropouts. Returns its change, or undefined if it stays as it is. */
  #review(
    rule: Rule,
    key: string,
    alert: Alert,
    scan: {
      deviceOf: (name: string) => Device | undefined;
      isOff: (name: string) => boolean;
      nowMs: number;
      coverage: Coverage | undefined;
      recipients: Recipients;
    },
  ): Pick<Observation, 'level' | 'reason' | 'noData'> | undefined {
    if (key === NO_DEVICE) return scan.coverage === 'watching' ? { level: 'clear' } : undefined;
    const [{ device: name, metric }, { noData, ack, lastMs, end }] = [subjectOf(key), alert];
    const away = this.#options.mirror.away.get(name);
    // Keeps a recent alert, since it may come from the first reading of a device that is back in use.
    const isOver = (): boolean => scan.isOff(name) && Math.abs(scan.nowMs - lastMs) > SILENCE_MS.least;
    if (away !== undefined && (noData || end || rule.condition.kind === 'silent' || isOver()))
      return { level: 'gone', reason: 'away' };
    if (!noData && !end && this.#readsOnlyEvents(rule, name)) return { level: 'clear' };
    const device = noData && scan.deviceOf(name);
    const dropped = { level: 'gone', reason: 'unwatched' } as const;
    if (noData?.cause === 'absent') {
      if (!isNamed(rule, name)) return dropped;
      return this.#isAbsent(rule, name) ? undefined : { level: 'clear' };
    }
    if (noData?.cause === 'replaced') {
      if (Math.abs(scan.nowMs - lastMs) < MERGE_MS) return undefined;
      const isSupplied = device && supplies(rule, device.entry, this.#read(rule, device.entry), noData.metrics ?? []);
      if (isSupplied) return { level: 'clear' };
      const isRemoved = device === undefined && !this.#options.hasLogin(name);
      // The device counts as covered while the rule's selector is unchanged since the alert opened. `#covers` alone is not enough: after a
      // merge of two devices, the selector may not have the resulting name yet.
      const isCovered = noData.selection === rule.selection || this.#covers(rule, name);
      return ack || isRemoved || !isCovered ? dropped : undefined;
    }
    if (noData === undefined || device === undefined) return undefined;
    const found = this.#silence(rule, device);
    if (noData.cause === 'unread') {
      if (!isSelected(rule.selector, name, this.#options.directory)) return dropped;
      return fieldsUnread(rule, device.entry).length > 0 ? undefined : found ? { level: 'clear' } : dropped;
    }
    if (noData.cause === 'unset') return !found ? dropped : this.#isUnset(rule, name) ? undefined : { level: 'clear' };
    if (noData.cause === 'moved') {
      if (found !== undefined) return { level: 'clear' };
      // After a rule edit or a replacement, the device may have none of the rule's metrics, so moving it back would not help.
      if (this.#read(rule, device.entry, true).length === 0) return dropped;
      return noData.selection !== rule.selection || (ack && scan.coverage !== 'none') ? dropped : undefined;
    }
    if (found === undefined || required(device.entry, found.fields).length === 0) return dropped;
    const [missed, sinceMs] = [found.late.find(({ field }) => field === metric), silentSinceMs(alert)];
    const gap = missed ?? found;
    if (end !== undefined) {
      // The outages were none if the owner has since allowed gaps that long, or the sensor was set to such an interval.
      const isSet = device.limits.whole.source === 'set';
      const normalMs = isSet ? NEARLY * gap.limitMs : noData.cause === 'offline' ? 0 : 1.5 * gap.intervalMs;
      if ((alert.flap?.swingMs ?? 0) < normalMs) return { level: 'gone', reason: 'newLimit' };
      // The site's downtime is no part of a steady day.
      if (scan.nowMs - sinceMs - device.ageMs(sinceMs) > SILENCE_MS.continuous) return { level: 'band' };
      const isDue = !isSet && !sendsOnChange(device.entry.input) && scan.nowMs - sinceMs > UNSTEADY_WRITE_MS;
      return isDue && scan.nowMs - end.atMs < UNSTEADY_MS_MAX && isUnsteady(gap) ? { level: 'band' } : undefined;
    }
    const isOnline = noData.cause === 'offline' && device.offlineMs === undefined;
    const isBack = (each: Gap): boolean =>
      share(each) < NEARLY && (isOnline || (Math.abs(each.sinceMs - sinceMs) > 1_000 && !device.isSkipped));
    if (isBack(gap)) return { level: 'clear' };
    const isPartial =
      missed && isBack(found) ? true : noData.isPartial && (share(found) < 1 || found.fields.length > 1);
    const told = (): number =>
      scan.recipients.alreadyTold(rule, name, noData.cause, gap.limitMs, { metric, isPartial });
    const skipped = noData.skipped && noData.skipped & told();
    if (skipped === noData.skipped && isPartial === noData.isPartial) return undefined;
    return { level: 'breach', noData: { ...noData, skipped, isPartial } };
  }

  /** Whether a device that the rule names has none of the metrics that the rule reads, regardless of its location and terms. */
  #isAbsent(rule: Rule, name: string): boolean {
    const entry = this.#options.directory.entryOf(name);
    return (
      entry === undefined ||
      this.#read(rule, entry, isSelected(namesOnly(rule.selector), name, this.#options.directory)).length === 0
    );
  }

  /** An alert that such a rule has began before the metric was an event, and no reading may ever end it. */
  #readsOnlyEvents({ condition }: Rule, name: string): boolean {
    const inputs = condition.kind === 'threshold' ? condition.inputs : [];
    const isPlainEvent = ({ metric, device = name, window }: (typeof inputs)[number]): boolean =>
      !window && isEvent(this.#options.directory.entryOf(device), metric);
    return inputs.length > 0 && inputs.every(isPlainEvent);
  }

  /** Whether the rule selects a device that lacks a number in one of the attributes that it reads. */
  #isUnset({ selector, condition }: Rule, name: string): boolean {
    const { directory } = this.#options;
    return conditionFor(condition, name, directory) === undefined && isSelected(selector, name, directory);
  }

  #covers(rule: Rule, name: string): boolean {
    return isSelected(rule.selector, name, this.#options.directory) || refersTo(rule, name);
  }

  #read(
    rule: Rule,
    entry: DeviceEntry,
    isCovered = isSelected(rule.selector, entry.device, this.#options.directory),
  ): string[] {
    return fieldsRead(rule, entry, isCovered, (field) => this.#options.detector()?.monitors(field) === true);
  }

  /** Returns the fields that the rule reads from the device, and how long the device may stay silent. Undefined if the rule reads none. */
  #silence(rule: Rule, device: Device): Silent | undefined {
    const { entry } = device;
    const fields = this.#read(rule, entry);
    if (fields.length === 0) return undefined;
    const late = fieldGaps(device, rule, required(entry, fields));
    return {
      ...deviceGap(device, fields),
      device,
      fields,
      late,
      isClaimed: this.#isClaimed(rule, entry.device, entry),
    };
  }

  /** Whether a user has shown that the device is theirs. Without `entry`, the answer may be a false yes. */
  #isClaimed(rule: Rule, name: string, entry?: DeviceEntry): boolean {
    const { directory, hasLogin } = this.#options;
    if (isNamed(rule, name) || directory.labelOf(name) !== undefined || hasLogin(name)) return true;
    return !rule.selector.devices.includes('*') && !isOverheard(entry?.input);
  }

  #belongs(rule: Rule, { device: { entry, reporting, seenMs }, isClaimed }: Known): boolean {
    const isRetired = reporting.knownMs === 0 && seenMs < rule.createdAtMs - RETIRED_MS;
    return isRetired ? isNamed(rule, entry.device) : isClaimed || isEstablished(reporting, entry.input);
  }
}

/** The pace of the sensor that an alert is about. */
export function sensorOf(key: string, entry: DeviceEntry, limits: DeviceLimits): Omit<Sensor, 'ageMs'> {
  const { metric } = subjectOf(key);
  const { intervalMs, limitMs } = metric === undefined ? limits.whole : limits.device([metric]);
  const seenMs = metric !== undefined && limits.isExpected(metric) ? limits.metric(metric).seenMs : entry.lastSeenMs;
  return {
    intervalMs: (metric && limits.metric(metric).pace.intervalMs) || intervalMs,
    seenMs: limitMs === null ? undefined : seenMs,
  };
}

const isOpen = (alert: Alert | undefined): boolean => alert !== undefined && alert.phase !== 'over' && !alert.end;

const isNamed = (rule: Rule, device: string): boolean =>
  rule.selector.devices.includes(device) || refersTo(rule, device);

const isPattern = (name: string): boolean => name.includes('*');

/** Whether this is a general `battery low` or `silent` rule, for which matching no device yet is not a fault. */
function isCatchAll({ selector, condition }: Rule): boolean {
  return (
    selectorText(selector) === '*' &&
    (condition.kind === 'threshold' ? condition.inputs.every(isBatteryLow) : condition.kind === 'silent')
  );
}

function causeOf({ entry, reporting, offlineMs }: Device, { reports }: SiteView): NoDataCause {
  if (reporting.skippedMs !== undefined) return 'late';
  if (!reports.some(({ brokers }) => brokers.some(({ isUp }) => isUp))) return 'broker';
  if (new Set(reports.flatMap(({ currentShards }) => currentShards)).size < SHARD_COUNT) return 'stalled';
  if (offlineMs !== undefined) return 'offline';
  return chargesOf(entry).some((charge) => charge < BATTERY_LOW.limit) ? 'battery' : 'unknown';
}
