import { DEVICES_MAX } from '../../../../core/base/process/index.ts';
import { getOrCreate } from '../../../../core/base/structures/index.ts';
import { isProbe, type MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { correctedMsOf, FLAGS, liveValue, type ReadingBatch, type Shape } from '../../../series/index.ts';
import { eventId, type NewEvent, targetsOf } from '../../notifications/index.ts';
import {
  type Alert,
  alertVerdictOf,
  conditionFor,
  doubtedSamplesIn,
  type Facts,
  hysteresisOf,
  isSelected,
  isSilenced,
  isSilencedThroughout,
  type Rule,
  subjectOf,
  type Threshold,
  type Value,
  type Verdict,
  valuesOf,
  whenFor,
  withFacts,
} from '../core/index.ts';
import type { Directory } from '../state/directory.ts';
import type { Mirror } from '../state/mirror.ts';
import { localTime } from './downtime.ts';

/** The watcher evaluates younger readings. Older ones are imported history, as are those from before a rule was added. */
const AGE_MS = { min: 60_000, max: 7 * 86_400_000 };
/** Excursions are reported when no old reading has arrived for `quiet` ms, or after `max` ms. */
const WAIT_MS = { quiet: 5_000, max: 60_000 };
/** A value counts until the next one arrives, but not across a longer gap than this. */
const GAP_MS_MAX = 7_200_000;
/** The watcher accepts a device clock that is this slow, and then times its alert by the broker's clock. */
const LAG_MS_MAX = 300_000;
const LIMITS = { devices: DEVICES_MAX, ended: 10_000, single: 3, named: 20 };

interface Excursion {
  rule: Rule;
  device: string;
  fromMs: number;
  toMs: number;
  /** How far the device's clock may be behind. */
  lagMs: number;
  /** Whether the condition has held for the rule's duration. */
  hasHeld: boolean;
  /** Set if no normal reading followed. */
  isOpen?: boolean;
  peak?: { value: number; excess: number; values: Value[] };
}

interface Reading {
  metrics: Record<string, MetricValue>;
  atMs: number;
  lagMs: number;
}

interface Track {
  rules: Rule[];
  entry: DeviceEntry | undefined;
  latest: Reading;
  open: Map<Rule, Excursion>;
  /** When the last old reading arrived. */
  oldMs: number;
  /** How far the device's clock was known to be behind when this backlog began. */
  offsetMs: number;
  /** The first up-to-date reading. It is held back, since a device may send it before the rest of its buffered readings. */
  current?: Reading | undefined;
}

export interface ExcursionsOptions {
  site: string;
  timeZone: () => string | undefined;
  mirror: Mirror;
  directory: Pick<Directory, 'entryOf' | 'locationOf' | 'factsOf' | 'labelOf'>;
  announce: (event: NewEvent) => void;
  onBusy: () => void;
  nowMs: () => number;
}

/** Finds breaches that began and ended within a backlog, where the watcher looks only at the newest reading, and reports them as past. */
export class Excursions {
  discarded = 0;
  readonly #options: ExcursionsOptions;
  readonly #tracks = new Map<string, Track>();
  #ended: Excursion[] = [];
  #firstEndedMs = 0;
  #activeMs = 0;

  constructor(options: ExcursionsOptions) {
    this.#options = options;
  }

  get isBusy(): boolean {
    return this.#tracks.size + this.#ended.length > 0;
  }

  /** Excursions that have ended, and wait in memory to be reported together. */
  get unsent(): number {
    return this.#ended.length;
  }

  note(batch: ReadingBatch, from: number, to: number): void {
    const { site, mirror } = this.#options;
    if (mirror.rules.size === 0) return;
    const nowMs = this.#options.nowMs();
    for (let index = from; index < to; index++) {
      const receivedMs = batch.receivedMs[index] as number;
      const isHistory = batch.has(index, FLAGS.history);
      const takenMs = correctedMsOf(batch, index);
      const offsetMs = takenMs - (batch.tsMs[index] as number);
      const atMs = Math.min(takenMs, isHistory ? nowMs : receivedMs);
      const isOld = isHistory || nowMs - atMs > AGE_MS.min;
      if (isOld ? nowMs - atMs > AGE_MS.max : this.#tracks.size === 0) continue;
      const { device: row, series, metricCount } = batch.shapes[index] as Shape;
      if (row.site !== site || batch.has(index, FLAGS.removed)) continue;
      // Stops tracking the device if its clock offset has grown, since its readings only looked old because its clock is slow.
      if (offsetMs - (this.#tracks.get(row.device)?.offsetMs ?? offsetMs) > AGE_MS.min) this.#tracks.delete(row.device);
      const track = this.#tracks.get(row.device) ?? (isOld ? this.#track(row.device, atMs, offsetMs) : undefined);
      if (track === undefined || track.rules.length === 0) continue;
      const reading: Reading = { metrics: {}, atMs, lagMs: isHistory ? 0 : Math.min(receivedMs - atMs, LAG_MS_MAX) };
      for (let field = 0; field < metricCount; field++)
        reading.metrics[series[field]?.name as string] = liveValue(batch, index, field);
      if (isOld) track.oldMs = this.#activeMs = nowMs;
      if (!isOld && nowMs - track.oldMs < WAIT_MS.quiet) track.current ??= reading;
      else this.#apply(row.device, track, reading);
    }
  }

  /**
   * Call about once a second while `isBusy`. At shutdown, pass `isLast` to report at once instead of waiting for more buffered readings.
   */
  tick({ isLast = false } = {}): void {
    const { mirror, announce } = this.#options;
    const nowMs = this.#options.nowMs();
    for (const [device, track] of this.#tracks) {
      if (!isLast && Math.abs(nowMs - track.oldMs) < WAIT_MS.quiet) continue;
      if (track.current !== undefined) this.#apply(device, track, track.current);
      track.current = undefined;
      for (const [rule, open] of track.open) if (this.#isKnown(open)) track.open.delete(rule);
      // At shutdown, reports breaches in old readings that have not ended yet. They exist only in memory, so they would never be reported
      // if the first reading after the restart were normal.
      if (isLast && nowMs - track.latest.atMs > AGE_MS.min) {
        for (const open of track.open.values()) if (open.hasHeld) this.#end({ ...open, isOpen: true });
        track.open.clear();
      }
      const silentMs = nowMs - Math.max(track.oldMs, track.latest.atMs);
      if (track.open.size === 0 || Math.abs(silentMs) > GAP_MS_MAX) this.#tracks.delete(device);
    }
    const isWaiting = Math.abs(nowMs - this.#activeMs) < WAIT_MS.quiet && nowMs - this.#firstEndedMs < WAIT_MS.max;
    if ((isWaiting && !isLast) || mirror.revision === 0) return;
    const news = this.#ended.splice(0).flatMap((each) => {
      const rule = mirror.rules.get(each.rule.name);
      return rule?.id === each.rule.id && !this.#isKnown(each) ? [{ ...each, rule }] : [];
    });
    const isMuted = ({ rule, device, fromMs, toMs }: Excursion): boolean =>
      isSilenced({ ...rule, recurringSilences: [] }, device, toMs) ||
      isSilencedThroughout(rule, device, fromMs + rule.forMs, toMs);
    for (const ofRule of Map.groupBy(news, (each) => `${each.rule.id} ${isMuted(each)}`).values()) {
      const byDevice = Map.groupBy(ofRule, ({ device }) => device);
      for (const part of byDevice.size > LIMITS.single ? [ofRule] : byDevice.values())
        announce(this.#eventOf(part, isMuted(part[0] as Excursion)));
    }
  }

  #track(device: string, atMs: number, offsetMs: number): Track | undefined {
    const { mirror, directory, onBusy } = this.#options;
    if (this.#tracks.size >= LIMITS.devices) {
      this.discarded++;
      return undefined;
    }
    const rules = [...mirror.rules.values()].filter(
      ({ condition, selector }) =>
        condition.kind === 'threshold' && !isProbe(device) && isSelected(selector, device, directory),
    );
    const open = new Map<Rule, Excursion>();
    for (const rule of rules) {
      // A breach that was pending when the outage began keeps its start.
      for (const { phase, sinceMs } of this.#alertsOf(rule, device)) {
        if (phase === 'pending' && sinceMs < atMs)
          open.set(rule, { rule, device, fromMs: sinceMs, toMs: sinceMs, lagMs: 0, hasHeld: false });
      }
    }
    onBusy();
    const latest = { metrics: {}, atMs: 0, lagMs: 0 };
    const entry = rules.length === 0 ? undefined : directory.entryOf(device);
    return getOrCreate(this.#tracks, device, () => ({ rules, entry, latest, open, oldMs: 0, offsetMs }));
  }

  #apply(device: string, track: Track, { metrics, atMs, lagMs }: Reading): void {
    if (atMs < track.latest.atMs) return;
    track.latest = { metrics: Object.assign(track.latest.metrics, metrics), atMs, lagMs };
    const values = { ...track.entry, metrics: track.latest.metrics };
    for (const rule of track.rules) {
      const condition = conditionFor(rule.condition as Threshold, device, this.#options.directory);
      if (atMs < rule.createdAtMs || condition === undefined) continue;
      // Inputs from other devices get no samples, since their values at that past time are unknown.
      const verdict = alertVerdictOf(condition, hysteresisOf(rule), (input) =>
        input.device === undefined ? doubtedSamplesIn(values, input) : [],
      );
      const { level } = verdict;
      if (level === undefined || (level !== 'breach' && !track.open.has(rule))) continue;
      const open = getOrCreate(
        track.open,
        rule,
        (): Excursion => ({ rule, device, fromMs: atMs, toMs: atMs, lagMs, hasHeld: false }),
      );
      if (level === 'breach' || atMs - open.toMs <= GAP_MS_MAX) open.toMs = atMs;
      open.hasHeld ||= open.toMs - open.fromMs >= rule.forMs;
      if (level === 'breach') notePeak(open, verdict, track.entry);
      else if (level === 'clear' || !open.hasHeld) {
        track.open.delete(rule);
        if (open.hasHeld) this.#end(open);
      }
    }
  }

  #end(excursion: Excursion): void {
    this.#activeMs = this.#options.nowMs();
    if (this.#ended.length === 0) this.#firstEndedMs = this.#activeMs;
    if (this.#ended.length < LIMITS.ended) this.#ended.push(excursion);
    else this.discarded++;
  }

  #alertsOf(rule: Rule, device: string): Alert[] {
    return [...this.#options.mirror.alertsOf(rule)].flatMap(([key, alert]) =>
      key.startsWith(device) && subjectOf(key).device === device && !subjectOf(key).isMissing ? [alert] : [],
    );
  }

  /** Whether an alert covers the excursion, as when its readings are sent again. */
  #isKnown({ rule, device, fromMs, toMs, lagMs }: Excursion): boolean {
    if (this.#alertsOf(rule, device).some(({ phase, sinceMs }) => phase === 'firing' && sinceMs <= toMs + lagMs))
      return true;
    for (const { notification } of this.#options.mirror.events.values()) {
      const { state, sinceMs, atMs, devices, count } = notification;
      const overlaps =
        notification.rule === rule.name && state === 'resolved' && sinceMs <= toMs + lagMs && atMs >= fromMs;
      if (
        overlaps &&
        !notification.isMissing &&
        (devices.includes(device) || (count > devices.length && count > LIMITS.named))
      )
        return true;
    }
    return false;
  }

  #eventOf(excursions: Excursion[], isSilenced: boolean): NewEvent {
    const { site, timeZone, directory } = this.#options;
    const worst = excursions.reduce((a, b) => ((b.peak?.excess ?? 0) > (a.peak?.excess ?? 0) ? b : a));
    const { rule, device, peak } = worst;
    const devices = [...new Set(excursions.map((each) => each.device))].sort();
    const sinceMs = Math.floor(Math.min(...excursions.map(({ fromMs }) => fromMs)));
    const atMs = Math.floor(Math.max(...excursions.map(({ toMs }) => toMs)));
    const isGroup = devices.length > 1;
    const { when } = rule;
    const [from, to] = [localTime(worst.fromMs, timeZone()), localTime(worst.toMs, timeZone())];
    const facts: Facts = {
      kind: 'excursion',
      when: isGroup ? undefined : whenFor(rule, device, directory),
      device,
      label: peak?.values[0]?.label,
      values: peak && [peak.values],
      durationMs: worst.toMs - worst.fromMs,
      excursion: { times: excursions.length, from, to, isOpen: excursions.some(({ isOpen }) => isOpen) },
    };
    const about = {
      id: eventId(rule.id, [devices, sinceMs]),
      site,
      rule: rule.name,
      when,
      state: 'resolved',
      isPast: true,
      device: isGroup ? 'site' : device,
      count: devices.length,
      devices: devices.slice(0, LIMITS.named),
      value: peak?.value,
      sinceMs,
      atMs,
    } as const;
    const notification = withFacts(about, facts, directory);
    const firingMs = Math.max(...excursions.map(({ fromMs, toMs }) => toMs - fromMs)) - rule.forMs;
    const targets = isSilenced ? [] : targetsOf(rule, firingMs);
    return { notification, isSilenced, isReminder: false, targets, unnamed: devices.slice(LIMITS.named) };
  }
}

/** Keeps the value that is furthest past a fixed limit. */
function notePeak(excursion: Excursion, { causes }: Verdict, entry: DeviceEntry | undefined): void {
  for (const { check, samples } of causes) {
    const { value, reported } = samples[0] ?? {};
    if (reported !== undefined || typeof value !== 'number' || typeof check.limit !== 'number') continue;
    const excess = Math.abs(value - check.limit);
    if (excess <= (excursion.peak?.excess ?? -1)) continue;
    excursion.peak = { value, excess, values: valuesOf({ ...check, limit: undefined }, samples, () => entry) };
  }
}
