import type { Logger } from 'pino';
import { type Timer, VirtualClock } from '../../../../core/base/time/index.ts';
import type { AlertPreview } from '../../../../core/operations/alerts.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import { DeviceLimits } from '../../../devices/live-state/index.ts';
import { type DeviceEntry, DeviceRegistry } from '../../../devices/registry/index.ts';
import { LatestFeed, windowTraits } from '../../../latest/index.ts';
import { Windows } from '../../../metrics/index.ts';
import { FLAGS, ReadingBatch, SeriesTable } from '../../../series/index.ts';
import { Groups, type Part, sharesMessageWith } from '../../notifications/index.ts';
import {
  type Alerts,
  type Observation,
  occurred,
  type Rule,
  samplesIn,
  step,
  subjectOf,
  type Transition,
} from '../core/index.ts';
import { locationsOf } from '../delivery/source.ts';
import { Watcher } from '../evaluation/watcher.ts';
import { sensorOf } from '../no-data/no-data.ts';
import { type Directory, placeOf } from '../state/directory.ts';
import { isActive } from '../views/views.ts';

const ALARMS_MAX = 1_000;

export interface TrialOptions {
  rule: Rule;
  /** The devices that the rule reads. Their values are replaced by those of the past. */
  entries: Map<string, DeviceEntry>;
  directory: Directory;
  fromMs: number;
  timeZone: string;
  /** The resolution of the timers that no reading or alert gives an exact time. */
  tickMs: number;
  log: Logger;
}

type Change = Pick<Part, 'devices'> & { kind: string; isEvent: boolean; isReminder: boolean; dueMs?: number };

/** A month of timers that repeat each second would take too long. */
class CoarseClock extends VirtualClock {
  tickMs = 0;

  override setTimer(delayMs: number, callback: () => void): Timer {
    return super.setTimer(Math.max(delayMs, this.tickMs), callback);
  }
}

/**
 * A site with one rule and one recipient, in memory and in simulated time. It runs the live watcher, state machine and message groups, and
 * stands in for the KV store between them. Alerts about missing data are left out, since the site's own outages are not stored.
 */
export class Trial {
  readonly result: Omit<AlertPreview, 'days' | 'fromMs' | 'toMs' | 'isFiring' | 'sensors'> = {
    firings: 0,
    messages: 0,
    reminders: 0,
    alarms: [],
  };
  readonly #options: TrialOptions;
  readonly #clock: CoarseClock;
  readonly #table = new SeriesTable();
  readonly #registry = new DeviceRegistry(this.#table);
  readonly #latest: LatestFeed;
  readonly #watcher: Watcher;
  readonly #groups = new Groups();
  readonly #open = new Map<string, Set<string>>();
  readonly #observed: Observation[] = [];
  #alerts: Alerts = new Map();
  #unsent: Change[] = [];
  #dueMs: number;

  constructor(options: TrialOptions) {
    const { rule, entries, fromMs, tickMs, log } = options;
    const [clock, entryOf] = [Object.assign(new CoarseClock(fromMs), { tickMs }), entries.get.bind(entries)];
    [this.#options, this.#clock, this.#dueMs] = [options, clock, fromMs];
    const traitsOf = (device: string, field: string) => windowTraits(field, entries.get(device));
    const windows = new Windows({ clock, timeZone: () => options.timeZone, traitsOf });
    for (const entry of entries.values()) {
      // Opens the windows before the first reading, and while the entry still shows what its metrics are.
      for (const input of rule.condition.kind === 'threshold' ? rule.condition.inputs : [])
        samplesIn(entry, input, (field) => windows.read(entry.device, field, input));
      Object.assign(entry, { metrics: {}, raw: undefined, lastSeenMs: undefined });
      this.#registry.noteInput('', entry.device, entry.input, undefined);
    }
    this.#latest = new LatestFeed({ site: '', clock, entryOf, log, windows });
    const [rules, nothing] = [new Map([[rule.name, rule]]), () => undefined];
    const sent = (key: string) => this.#observed.findLast(({ device, occurrence }) => device === key && !occurrence);
    // biome-ignore format: a table
    this.#watcher = new Watcher({
      site: '', latest: this.#latest, directory: { ...options.directory, entryOf }, labels: { isKnown: true, isLoaded: true },
      mirror: { rules, revision: 1, rulesVersion: 1, open: this.#open, alertsOf: () => this.#alerts, isFull: () => false },
      writer: {
        discarded: 0, inFlight: new Map(), levelInFlight: (_, key) => sent(key)?.level,
        add: (_, each) => subjectOf(each.device).isMissing || this.#observed.push(each) > 0,
      },
      overflow: { rules: new Map(), rulesOf: () => [], note: nothing },
      reporting: { get: () => ({ reporting: undefined, seenMs: undefined, offlineMs: undefined }), set: nothing },
      devices: { lastSeen: () => entries }, limitsOf: (entry) => this.#limitsOf(entry),
      isAlone: () => false, detector: nothing, settleMs: () => 0, onUnsaved: nothing, saveLatest: nothing,
    });
    this.#watcher.isCaughtUp = true;
  }

  get nowMs(): number {
    return this.#clock.wallMs();
  }

  get isFiring(): boolean {
    return this.#alerts.values().some((alert) => alert.phase === 'firing' && isActive(alert));
  }

  /** Applies what has been observed, and moves on to the next timer, or to `limitMs` if that comes first. */
  advance(limitMs: number): void {
    if (this.#observed.length > 0 || this.nowMs >= this.#dueMs) this.#step();
    const nextMs = Math.min(limitMs, this.#dueMs);
    this.#watcher.tick(nextMs);
    this.#clock.advance(nextMs - this.nowMs);
  }

  /** Takes a reading at the present time. `tieBreak` distinguishes the readings of one millisecond. */
  read(device: string, metrics: Record<string, MetricValue>, tieBreak: number): void {
    const [entry, batch, tsMs] = [this.#options.entries.get(device) as DeviceEntry, new ReadingBatch(), this.nowMs];
    const reading = { site: '', device, boot: undefined, seq: undefined, tsMs, tieBreak, metrics };
    const shape = this.#table.rowOf('', device).shapeOf(metrics);
    batch.append(shape, { ...reading, timeQuality: 'sync' }, tsMs, FLAGS.fed | FLAGS.live);
    Object.assign(entry, { lastSeenMs: tsMs, metrics: Object.assign(entry.metrics, metrics) });
    this.#registry.noteBatch(batch, 0, 1);
    this.#latest.note(batch, 0);
    this.#watcher.noteEvents(batch, 0, 1);
    // The watcher follows other devices' values at each tick.
    this.#watcher.tick(tsMs);
    if (this.#options.rule.condition.kind === 'silent' && this.#open.has(device))
      this.#observed.push({ device, level: 'clear', atMs: tsMs });
  }

  /** Counts the messages that are still being collected. */
  finish(): void {
    this.#step();
    this.#send();
    this.#latest.stop();
  }

  #limitsOf(entry: DeviceEntry): DeviceLimits {
    return new DeviceLimits(entry, this.#registry.find('', entry.device)?.arrivals() ?? [], undefined);
  }

  #step(): void {
    const [{ rule, entries, directory, tickMs }, { nowMs }] = [this.#options, this];
    const due = [nowMs + tickMs];
    for (const { device, lastSeenMs = Infinity } of rule.condition.kind === 'silent' ? entries.values() : []) {
      // The state machine ignores an observation that is no later than the last, which was the reading's.
      const breach = { device, level: 'breach', atMs: lastSeenMs + 0.001 } as const;
      if (nowMs - lastSeenMs > rule.forMs && !this.#open.has(device)) this.#observed.push(breach);
      due.push(lastSeenMs + rule.forMs + 1);
    }
    const { levels = [], events = [] } = Object.groupBy(this.#observed.splice(0), ({ occurrence }) =>
      occurrence ? 'events' : 'levels',
    );
    const { alerts, transitions } = step(rule, this.#alerts, {
      nowMs,
      observations: levels,
      isSettled: true,
      sensorOf: (key) => {
        const entry = entries.get(subjectOf(key).device);
        return entry && { ...sensorOf(key, entry, this.#limitsOf(entry)), ageMs: (sinceMs) => nowMs - sinceMs };
      },
      locationOf: (key) => placeOf(subjectOf(key).device, directory),
    });
    this.#alerts = alerts;
    this.#open.clear();
    for (const [key, { phase, end, sinceMs, flap }] of alerts) {
      if (phase !== 'over' && end === undefined) this.#open.set(key, new Set([rule.name]));
      due.push(sinceMs + rule.forMs, flap ? flap.atMs + flap.holdMs : 0);
    }
    for (const each of [...events.map((event) => occurred(rule, event)), ...transitions]) this.#note(each);
    if (this.#unsent.length === 0) this.#groups.prune(nowMs);
    for (const change of this.#unsent)
      if (nowMs >= (change.dueMs ?? 0)) change.dueMs = this.#groups.dueMs('', this.#partOf(change));
    if (this.#unsent.some(({ dueMs = 0 }) => dueMs <= nowMs)) this.#send();
    due.push(...this.#unsent.slice(0, 1).map(({ dueMs = 0 }) => dueMs));
    this.#dueMs = Math.ceil(Math.min(...due.filter((atMs) => atMs > nowMs)));
  }

  #note({ state, atMs, members, only, isReminder, flapping, occurrence }: Transition): void {
    const [{ result }, isEvent] = [this, occurrence !== undefined];
    if (only === 'programs') return;
    for (const [key, { value, firedAtMs = atMs }] of isReminder ? [] : members) {
      const { device, metric } = subjectOf(key);
      const open = result.alarms.findLast((each) => each.device === device && each.metric === metric && !each.isEvent);
      if (state === 'resolved' && open) open.untilMs ??= Math.floor(atMs);
      if (state === 'resolved') continue;
      if (firedAtMs === atMs) {
        result.firings++;
        result.lastFiredMs = Math.floor(atMs);
        result.alarms.push({ device, metric, value, atMs: Math.floor(atMs), ...(isEvent && { isEvent }) });
        if (result.alarms.length > ALARMS_MAX) result.alarms.shift();
      }
      const flapped = flapping && (firedAtMs === atMs ? result.alarms.at(-1) : open);
      if (flapped) flapped.isFlapping = true;
    }
    const devices = members.map(([key]) => subjectOf(key).device);
    this.#unsent.push({ devices, isEvent, isReminder, kind: `${state} ${isEvent} ${isReminder}` });
  }

  #partOf({ devices, isEvent }: Change): Pick<Part, 'locations'> {
    const { directory } = this.#options;
    const firing = [...this.#alerts].flatMap(([key, each]) =>
      each.phase === 'firing' && isActive(each) ? subjectOf(key) : [],
    );
    const byPlace = Map.groupBy(firing, ({ device }) => placeOf(device, directory));
    return { locations: locationsOf(devices, byPlace, directory, isEvent) };
  }

  /** When one change is due, all that wait go too, in one message for each kind. */
  #send(): void {
    for (let [first] = this.#unsent; first !== undefined; [first] = this.#unsent) {
      const alike = new Set(this.#unsent.filter(sharesMessageWith(first)));
      this.result[first.isReminder ? 'reminders' : 'messages']++;
      this.#groups.noteSent(
        '',
        Array.from(alike, (each) => this.#partOf(each)),
        this.nowMs,
      );
      this.#unsent = this.#unsent.filter((each) => !alike.has(each));
    }
  }
}
