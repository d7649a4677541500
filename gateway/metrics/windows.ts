import { type Clock, MINUTE_MS, OnDemandTimer } from '../../core/base/time/index.ts';
import { type FieldRow, periodsOf, type TimeRange, type Traits, WindowBuckets } from '../../core/history/index.ts';
import type { Reference, Window } from '../../core/protocol/expression/index.ts';
import type { MetricValue } from '../../core/protocol/index.ts';
import { correctedMsOf, FLAGS, NONE, type ReadingBatch, type Shape } from '../series/index.ts';

/** A window has up to 5 KB of buckets, or 8 KB for `today`. Beyond this many, a window is unknown. */
export const WINDOWS_MAX = 200_000;
const TICK_MS = 1_000;
/** A window that nothing has read for this long has lost its rule. */
const UNREAD_MS = 10 * MINUTE_MS;
/** A refill is repeated no sooner than this, so that a device whose readings always come out of order cannot keep the store busy. */
const REST_MS = { min: 2_000, perRow: 10, afterFailure: 30_000 };
/** The most windows in one round of refills, the queries that it runs at once, and the readings that may arrive for each meanwhile. */
const ROUND = { windows: 1_000, queries: 4, readings: 10_000 };

export interface WindowsOptions {
  /** Mesh time. */
  clock: Clock;
  timeZone: () => string;
  /** Without it, a window has the readings since its first `read`, and is kept for good. */
  history?: {
    /** Resolves once the store has the readings that this gateway has taken so far. */
    settled(): Promise<void>;
    /** Pages of a field's values, oldest first. A value is in the first column that is not null. */
    rows(device: string, field: string, fromMs: number, toMs: number): AsyncIterable<FieldRow[]> | FieldRow[][];
  };
  traitsOf: (device: string, field: string) => Traits;
  /** Whether this gateway gets the device's readings. Default: yes. */
  isLocal?: (device: string) => boolean;
}

/** A window's value. It is undefined without enough data, and null until the first refill has ended. */
export type WindowValue = number | undefined | null;

interface Tracked {
  device: string;
  field: string;
  window: Window;
  isQuantity: boolean;
  /** A formula feeds it, which happens before the reading reaches the rules. */
  isStaged: boolean;
  buckets: WindowBuckets;
  isLoaded: boolean;
  /** Another gateway gets the readings, so the window is refilled whenever it ages. */
  isCopy: boolean;
  /** The end of the window, by the device's clock, and how far that clock is behind. */
  atMs: number;
  offsetMs: number;
  /** The value of `#ticks` when it was last read. */
  readAt: number;
  /** The monotonic time before which it is not refilled. */
  restsUntilMs: number;
  /** The last reading, to recognize a retry. `order` has its sequence number, or its tie-break. */
  shard: number;
  boot: string | undefined;
  order: number;
  /** The readings that have arrived during a refill. */
  arrived: [number, MetricValue][] | undefined;
}

/**
 * The windows that rules and formulas read. A window exists from the first `read`, and follows its device's readings. Whatever it cannot
 * follow, such as a late reading or an edit of the past, makes it refill from the store. Without a window, no timer runs.
 */
export class Windows {
  size = 0;
  readonly #options: WindowsOptions;
  readonly #devices = new Map<string, Tracked[]>();
  readonly #outdated = new Set<Tracked>();
  readonly #listeners: ((device: string) => void)[] = [];
  readonly #timer: OnDemandTimer;
  #round: Promise<void> | undefined;
  #ticks = 0;
  #today: TimeRange & { timeZone?: string } = { fromMs: 0, toMs: 0 };

  constructor(options: WindowsOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, TICK_MS, () => this.#tick());
  }

  /** Calls back when a device's windows may have changed without a reading: after a refill, and as time passes. */
  onChange(listener: (device: string) => void): void {
    this.#listeners.push(listener);
  }

  isLocal(device: string): boolean {
    return this.#options.isLocal?.(device) !== false;
  }

  /** The value of an input with a `window`, for one of the fields that it stands for. */
  read(device: string, field: string, input: Reference, isStaged = false): WindowValue {
    const tracked = this.#find(device, field, input, isStaged);
    if (tracked === undefined) return undefined;
    tracked.readAt = this.#ticks;
    return tracked.isLoaded ? tracked.buckets.valueAt((input.window as Window).fn, tracked.atMs) : null;
  }

  /** Call with each of the site's readings. */
  note(device: string, batch: ReadingBatch, index: number): void {
    const all = this.size === 0 ? undefined : this.#devices.get(device);
    if (all === undefined) return;
    const { series, metricCount } = batch.shapes[index] as Shape;
    for (const tracked of all)
      for (let at = 0; at < metricCount && !tracked.isStaged; at++)
        if (series[at]?.name === tracked.field) this.#add(tracked, batch, index, batch.value(index, at));
  }

  /** Adds a value of a reading that formulas are being applied to. Returns false if the window has moved past that reading. */
  stage(device: string, input: Reference, batch: ReadingBatch, index: number, value: MetricValue): boolean {
    const tracked = this.#find(device, input.metric, input, true);
    if (tracked !== undefined) this.#add(tracked, batch, index, value);
    return (tracked?.buckets.lastMs ?? 0) <= (batch.tsMs[index] as number);
  }

  /** Refills the windows of the devices that match, as after an edit of their stored readings or of their metrics' kinds. */
  refill(matches: string | ((device: string) => boolean)): void {
    for (const device of typeof matches === 'string' ? [matches] : this.#devices.keys().filter(matches))
      for (const tracked of this.#devices.get(device) ?? []) this.#outdated.add(tracked);
  }

  /** Forgets a device's windows, or moves them to its new name. */
  drop(device: string, newName?: string): void {
    const all = this.#devices.get(device) ?? [];
    this.#remove(device, () => true);
    if (newName === undefined || all.length === 0) return;
    this.#remove(newName, () => true);
    this.#devices.set(newName, all);
    this.size += all.length;
    for (const tracked of all) {
      tracked.device = newName;
      if (!tracked.isLoaded || tracked.arrived) this.#outdated.add(tracked);
    }
  }

  /** Call when shards have moved to other gateways. */
  forget(shards: ReadonlySet<number>): void {
    for (const device of this.#devices.keys())
      this.#remove(device, ({ shard }) => (shard === NONE ? !this.isLocal(device) : shards.has(shard)));
  }

  /** Runs the refills that are due, without waiting for the timer. */
  async idle(): Promise<void> {
    do await this.#startRound();
    while (this.#due().length > 0);
  }

  stop(): void {
    this.#timer.cancel();
    this.#listeners.length = 0;
    for (const device of this.#devices.keys()) this.drop(device);
  }

  #find(device: string, field: string, input: Reference, isStaged: boolean): Tracked | undefined {
    const [window, all] = [input.window as Window, this.#devices.get(device)];
    if (all !== undefined)
      for (const each of all)
        if (each.window.key === window.key && each.field === field && each.isStaged === isStaged) return each;
    // The gateway that gets a device's readings evaluates its rules.
    if (this.size >= WINDOWS_MAX || (input.device === undefined && !isStaged && !this.isLocal(device)))
      return undefined;
    const about = { device, field, window, isQuantity: input.isQuantity === true };
    // biome-ignore format: a table
    const tracked: Tracked = {
      device, field, window, isQuantity: about.isQuantity, isStaged, buckets: this.#emptyFor(about), isLoaded: !this.#options.history,
      atMs: this.#options.clock.wallMs(), offsetMs: 0, readAt: this.#ticks, restsUntilMs: -Infinity,
      isCopy: !this.isLocal(device), shard: NONE, boot: undefined, order: NONE, arrived: undefined,
    };
    this.#devices.set(device, [...(all ?? []), tracked]);
    this.size++;
    this.#outdated.add(tracked);
    this.#timer.arm();
    return tracked;
  }

  #emptyFor({ device, field, window, isQuantity }: Pick<Tracked, 'device' | 'field' | 'window' | 'isQuantity'>) {
    const traits = this.#options.traitsOf(device, field);
    return new WindowBuckets(window, isQuantity ? traits : { ...traits, convert: undefined }, this.#midnightBefore);
  }

  readonly #midnightBefore = (atMs: number): number => {
    const timeZone = this.#options.timeZone();
    if (timeZone !== this.#today.timeZone || atMs < this.#today.fromMs || atMs >= this.#today.toMs)
      this.#today = { ...periodsOf('1d', timeZone).at(atMs), timeZone };
    return this.#today.fromMs;
  };

  #remove(device: string, isRemoved: (tracked: Tracked) => boolean): void {
    const all = this.#devices.get(device) ?? [];
    if (!all.some(isRemoved)) return;
    const kept = all.filter((tracked) => !isRemoved(tracked));
    for (const tracked of all) if (!kept.includes(tracked)) this.#outdated.delete(tracked);
    this.size -= all.length - kept.length;
    if (kept.length > 0) this.#devices.set(device, kept);
    else this.#devices.delete(device);
  }

  #add(tracked: Tracked, batch: ReadingBatch, index: number, value: MetricValue): void {
    const { buckets, arrived } = tracked;
    const [tsMs, seq] = [Math.floor(batch.tsMs[index] as number), batch.seq[index] as number];
    const boot = seq === NONE ? undefined : batch.strings[batch.boot[index] as number];
    const order = seq === NONE ? (batch.tieBreak[index] as number) : seq;
    const isRetry =
      boot === tracked.boot &&
      (boot === undefined ? tsMs === buckets.lastMs && order === tracked.order : order <= tracked.order);
    const isLate = isRetry || tsMs < buckets.lastMs;
    if (isLate || tracked.isCopy || (arrived?.length ?? 0) >= ROUND.readings) this.#outdated.add(tracked);
    [tracked.shard, tracked.isCopy] = [batch.shard[index] as number, false];
    if (isLate || batch.has(index, FLAGS.removed)) return;
    [tracked.boot, tracked.order, tracked.atMs] = [boot, order, tsMs];
    tracked.offsetMs = correctedMsOf(batch, index) - tsMs;
    buckets.add(tsMs, value);
    if (arrived !== undefined && arrived.length < ROUND.readings) arrived.push([tsMs, value]);
  }

  #tick(): void {
    const nowMs = this.#options.clock.wallMs();
    this.#ticks++;
    for (const [device, all] of this.#devices) {
      let hasAged = false;
      for (const tracked of all) {
        const atMs = Math.max(nowMs - tracked.offsetMs, tracked.buckets.lastMs);
        if (Math.abs(atMs - tracked.atMs) < Math.min(tracked.buckets.stepMs, MINUTE_MS)) continue;
        [tracked.atMs, hasAged] = [atMs, true];
        if (tracked.isCopy) this.#outdated.add(tracked);
      }
      if (hasAged) for (const listener of this.#listeners) listener(device);
      if (this.#ticks % 60 === 0 && this.#options.history)
        this.#remove(device, ({ readAt }) => (this.#ticks - readAt) * TICK_MS > UNREAD_MS);
    }
    if (this.#outdated.size > 0) void this.#startRound();
    if (this.size > 0) this.#timer.arm();
  }

  #due(): Tracked[] {
    const nowMs = this.#options.clock.monotonicMs();
    return this.#outdated
      .values()
      .filter(({ restsUntilMs }) => restsUntilMs <= nowMs)
      .take(ROUND.windows)
      .toArray();
  }

  #startRound(): Promise<void> {
    this.#round ??= this.#refillAll(this.#due()).finally(() => {
      this.#round = undefined;
    });
    return this.#round;
  }

  async #refillAll(due: Tracked[]): Promise<void> {
    const { history, clock } = this.#options;
    if (history === undefined) this.#outdated.clear();
    if (history === undefined || due.length === 0) return;
    for (const tracked of due) {
      this.#outdated.delete(tracked);
      tracked.arrived = [];
    }
    const [settled, queue] = [history.settled(), due.values()];
    const work = async (): Promise<void> => {
      for (const tracked of queue) {
        const isKept = (): boolean => this.#devices.get(tracked.device)?.includes(tracked) === true;
        try {
          await settled;
          const rows = isKept() ? await this.#refill(tracked, history) : 0;
          tracked.restsUntilMs = clock.monotonicMs() + Math.max(REST_MS.min, rows * REST_MS.perRow);
        } catch {
          // Without the store, the window has the readings that arrive. `status` reports the outage.
          tracked.restsUntilMs = clock.monotonicMs() + REST_MS.afterFailure;
          if (isKept()) this.#outdated.add(tracked);
        }
        [tracked.isLoaded, tracked.arrived] = [true, undefined];
        if (isKept()) for (const listener of this.#listeners) listener(tracked.device);
      }
    };
    await Promise.all(Array.from({ length: ROUND.queries }, work));
  }

  /** Returns the number of rows that it has read. */
  async #refill(tracked: Tracked, history: NonNullable<WindowsOptions['history']>): Promise<number> {
    const { clock } = this.#options;
    const { device, field } = tracked;
    // Readings beyond this are from before the clock was set back.
    const toMs = Math.ceil(clock.wallMs() - Math.min(0, tracked.offsetMs)) + MINUTE_MS;
    const atMs = Math.min(tracked.atMs, toMs - MINUTE_MS);
    let [buckets, rows] = [this.#emptyFor(tracked), 0];
    const { stepMs, lookBackMs } = buckets;
    // A reading that is on its way may be a little older than the window's present end.
    const startMs = buckets.startOf(atMs - MINUTE_MS);
    for (let backMs = 4 * stepMs; ; backMs *= 16) {
      for await (const page of history.rows(device, field, startMs - Math.min(backMs, lookBackMs), toMs)) {
        rows += page.length;
        for (const [timeMs, value, text] of page)
          if ((value ?? text ?? null) !== null) buckets.add(timeMs, (value ?? text) as MetricValue);
      }
      // A formula also computes a backlog, whose first window ends at the last stored reading.
      const neededMs = tracked.isStaged ? Math.min(startMs, buckets.startOf(Math.max(0, buckets.lastMs))) : startMs;
      if (backMs >= lookBackMs || buckets.reachesBefore(neededMs)) break;
      buckets = this.#emptyFor(tracked);
    }
    const storedMs = buckets.lastMs;
    for (const [tsMs, value] of tracked.arrived ?? []) if (tsMs > storedMs) buckets.add(tsMs, value);
    // The store may not have followed a rename yet.
    if (device === tracked.device)
      [tracked.buckets, tracked.atMs] = [buckets, Math.max(Math.min(tracked.atMs, toMs), buckets.lastMs)];
    return rows;
  }
}
