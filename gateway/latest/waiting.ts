import type { Logger } from 'pino';
import { messageOf } from '../../core/base/errors/index.ts';
import type { Clock, Timer } from '../../core/base/time/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { IsDeleted } from '../edits/index.ts';
import type { Subscriber, Value, Values } from './subscriber.ts';

const TICKS_PER_HOLD = 8;
const RELEASED_PER_TICK = 2_000;
/** The most devices whose waiting values are saved, to keep the file small. */
const SAVED_MAX = 10_000;
/** A value with a long wait may be part of a backlog. So it waits on, up to `waitMsMax`, until its device has paused for `pauseMs`. */
const BACKLOG = { pauseMs: 5_000, waitMsMax: 600_000 };

export interface WaitingOptions {
  clock: Clock;
  /** The live state, which has the values that any gateway has received. */
  entryOf: (device: string) => DeviceEntry | undefined;
  log: Logger;
}

/** `sinceMs` is the monotonic time at which the wait began, and `lagMs` the lag of the reading that began it. */
type Held<V extends Value> = Values<V> & { sinceMs: number; lagMs: number; shard: number; matters: boolean };
/** The wait counts only while the rules are confirmed. */
type Recheck<V extends Value> = Values<V> & { sinceMs: number | undefined; waitMs: number; isRenamed: boolean };

type Saved<V extends Value> = [device: string, values: Values<V> & { isRenamed?: boolean | undefined }];

const plain = (value: Value) => (typeof value === 'object' && value !== null ? value.value : value);

/**
 * The values whose evaluation is postponed. They are kept because the device's next reading may be far off. A late reading is *held* until
 * no newer one follows. If another gateway may have a newer one, it is *rechecked*: evaluated only if it is still the device's latest.
 */
export class Waiting<V extends Value> {
  /** Counts the rechecks for which there was no room. */
  discarded = 0;
  readonly #subscriber: Subscriber<V>;
  readonly #options: WaitingOptions;
  readonly #devicesMax: number;
  readonly #held = new Map<string, Held<V>>();
  readonly #rechecks = new Map<string, Recheck<V>>();
  /** The devices in the last snapshot. */
  #saved = new Set<string>();
  #timer: Timer | undefined;
  #wasUnconfirmed = false;
  #isStopped = false;

  constructor(subscriber: Subscriber<V>, options: WaitingOptions, devicesMax: number) {
    this.#subscriber = subscriber;
    this.#options = options;
    this.#devicesMax = devicesMax;
  }

  get size(): number {
    return this.#held.size + this.#rechecks.size;
  }

  /** Call with each reading, so that a saved value that it replaces does not pass for the latest after a crash. */
  noteReading(device: string): void {
    if (this.#saved.size > 0 && this.#saved.has(device)) this.#subscriber.saveLatest?.(device);
  }

  heldOf(device: string): Values<V> | undefined {
    return this.#held.size === 0 ? undefined : this.#held.get(device);
  }

  /** Replaces the device's held values. Returns false if there is no room. */
  hold(device: string, next: Omit<Held<V>, 'sinceMs'>): boolean {
    const held = this.#held.get(device);
    if (held === undefined && this.#held.size >= this.#devicesMax) return false;
    // Restarts the wait while the lag shrinks (the device is sending its backlog), but not for a constant lag (a slow clock).
    const goesOn = held !== undefined && held.lagMs - next.lagMs < this.#subscriber.policy.gainMs;
    const { sinceMs, lagMs } = goesOn ? held : { sinceMs: this.#options.clock.monotonicMs(), lagMs: next.lagMs };
    this.#held.set(device, { ...next, sinceMs, lagMs, matters: next.matters || held?.matters === true });
    this.#changed(device);
    return true;
  }

  endHold(device: string): void {
    this.#remove(this.#held, device);
  }

  /** The values wait for `waitMs`, and at least for the subscriber's `settleMs`. */
  recheck(device: string, { metrics, atMs }: Values<V>, waitMs = 0, isRenamed = false): void {
    const known = this.#rechecks.get(device);
    if (known === undefined && this.#rechecks.size >= this.#devicesMax) {
      this.discarded++;
      return;
    }
    const hasOlder = known !== undefined && Object.keys(known.metrics).some((name) => !Object.hasOwn(metrics, name));
    this.#rechecks.set(device, {
      metrics: Object.assign(known?.metrics ?? {}, metrics),
      atMs,
      waitMs: hasOlder ? Math.max(waitMs, known.waitMs) : waitMs,
      sinceMs: undefined,
      isRenamed,
    });
    this.#wake();
  }

  /** Turns the holds of these shards, or of all, into rechecks. */
  interrupt(shards?: ReadonlySet<number>): void {
    for (const [device, held] of this.#held) {
      if (shards?.has(held.shard) === false) continue;
      this.#held.delete(device);
      this.recheck(device, held, this.#holdMs(held.lagMs > this.#subscriber.policy.lagMsMax));
      this.#changed(device, held.matters);
    }
  }

  drop(device: string, newName?: string): void {
    for (const each of [this.#rechecks, this.#held]) {
      const values = each.get(device);
      this.#remove(each, device);
      if (values === undefined || newName === undefined) continue;
      this.recheck(newName, values, this.#holdMs(true), true);
      this.#changed(newName, true);
    }
  }

  /** Forgets deleted values. `entry` has those that remain. */
  correct({ device, metrics: left }: DeviceEntry, isDeleted: IsDeleted): void {
    for (const { metrics } of [this.#held, this.#rechecks].flatMap((each) => each.get(device) ?? []))
      for (const [name, value] of Object.entries(metrics))
        if (plain(value) !== left[name] && isDeleted(name, plain(value))) delete metrics[name];
    this.#changed(device);
  }

  /** Evaluates the values whose wait is over. A timer calls it while any wait. */
  release(): void {
    const rules = this.#subscriber.rules();
    if (rules === 'unread' || this.#isStopped) return;
    const nowMs = this.#options.clock.monotonicMs();
    if (rules === 'none') {
      for (const device of this.#rechecks.keys()) this.#remove(this.#rechecks, device);
      // A hold that matters goes on, since its rule may be added again.
      for (const [device, { matters }] of this.#held) if (!matters) this.endHold(device);
    }
    if (rules === 'current') this.#releaseRechecks(nowMs);
    this.#wasUnconfirmed = rules === 'unconfirmed';
    this.#releaseHeld(nowMs);
  }

  /**
   * Evaluates the values that have no long wait, since the gateway may never start again. They also stay in the snapshot, since a stopping
   * gateway's conclusions may not arrive. Idempotent.
   */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#timer?.cancel();
    this.interrupt();
    if (this.size > 0) this.#subscriber.onUnsaved?.();
    for (const [device, values] of this.#subscriber.rules() === 'unread' ? [] : this.#rechecks) {
      const latest = values.waitMs > this.#holdMs(false) ? undefined : this.#latestOf(device, values);
      if (latest !== undefined) this.#subscriber.evaluate(device, latest, 'released');
    }
  }

  /** The values for `restore`, oldest first for each device. */
  snapshot(): Saved<V>[] {
    const all = [...[...this.#held].filter(([, { matters }]) => matters), ...this.#rechecks].slice(0, SAVED_MAX);
    this.#saved = new Set(all.map(([device]) => device));
    for (const device of this.#saved) this.#subscriber.saveLatest?.(device);
    return all
      .reverse()
      .map(([device, { metrics, atMs, ...rest }]) => [
        device,
        { metrics, atMs, ...('isRenamed' in rest && rest.isRenamed && { isRenamed: true }) },
      ]);
  }

  /** The restored values wait for the longest hold, so that the readings from the downtime can replace them. */
  restore(saved: readonly Saved<V>[]): void {
    for (const [device, values] of saved) this.recheck(device, values, this.#holdMs(true), values.isRenamed);
    this.#saved = new Set(saved.map(([device]) => device));
  }

  #releaseRechecks(nowMs: number): void {
    const { clock, entryOf } = this.#options;
    const settleMs = this.#subscriber.settleMs?.() ?? 0;
    let released = 0;
    for (const [device, values] of this.#rechecks) {
      if (this.#wasUnconfirmed || values.sinceMs === undefined) values.sinceMs = nowMs;
      if (nowMs - values.sinceMs < Math.max(settleMs, values.waitMs)) continue;
      const isWatched = this.#subscriber.watches?.(device) !== false;
      if (isWatched && ++released > RELEASED_PER_TICK) return;
      const latest = isWatched ? this.#latestOf(device, values) : undefined;
      const mayBeBacklog = latest && values.waitMs > this.#holdMs(false) && values.waitMs < BACKLOG.waitMsMax;
      if (mayBeBacklog && Math.abs(clock.wallMs() - (entryOf(device)?.lastSeenMs ?? 0)) < settleMs + BACKLOG.pauseMs) {
        values.waitMs += BACKLOG.pauseMs;
        continue;
      }
      this.#remove(this.#rechecks, device);
      if (latest === undefined) continue;
      const held = this.#held.get(device);
      if (held === undefined) this.#subscriber.evaluate(device, latest, 'released');
      else Object.assign(held, { metrics: { ...latest.metrics, ...held.metrics }, matters: true });
    }
  }

  #releaseHeld(nowMs: number): void {
    const subscriber = this.#subscriber;
    const isBehind = subscriber.isBehind?.() === true;
    let released = 0;
    for (const [device, held] of this.#held) {
      if (nowMs - held.sinceMs < this.#holdMs(false)) continue;
      // Only a long hold is worth a write to the disk.
      if (nowMs - held.sinceMs < this.#holdMs(isBehind || held.lagMs > subscriber.policy.lagMsMax)) {
        if (held.matters && !this.#saved.has(device)) subscriber.onUnsaved?.();
        continue;
      }
      if (++released > RELEASED_PER_TICK) return;
      this.endHold(device);
      if (this.#wasUnconfirmed) this.recheck(device, held);
      subscriber.evaluate(device, held, 'released');
    }
  }

  /** Those of the values that are still the device's latest, if any. */
  #latestOf(device: string, { metrics, atMs, isRenamed }: Recheck<V>): Values<V> | undefined {
    const subscriber = this.#subscriber;
    const entry = this.#options.entryOf(device);
    if (entry === undefined) return undefined;
    // After a rename, or without time to settle, the live state may lack these values. It then overrules them only with a later reading.
    const isAhead = (isRenamed || !subscriber.settleMs) && (entry.lastSeenMs ?? 0) <= Math.ceil(atMs);
    const latest = Object.entries(metrics).filter(
      ([name, value]) => (isAhead || entry.metrics[name] === plain(value)) && !subscriber.isOverdue?.(entry, name),
    );
    return latest.length > 0 ? { metrics: Object.fromEntries(latest), atMs } : undefined;
  }

  /** The hold is long if more of a backlog is likely to come, as after an old reading. */
  #holdMs(isLong: boolean): number {
    const { holdMs, old } = this.#subscriber.policy;
    return isLong && old ? old.holdMs : holdMs;
  }

  #remove(from: Map<string, unknown>, device: string): void {
    if (from.delete(device)) this.#changed(device);
  }

  #changed(device: string, mustSave = false): void {
    if (mustSave || this.#saved.has(device)) this.#subscriber.onUnsaved?.();
    this.#wake();
  }

  #wake(): void {
    if (this.size === 0 || this.#isStopped) return;
    this.#timer ??= this.#options.clock.setTimer(this.#holdMs(false) / TICKS_PER_HOLD, () => {
      this.#timer = undefined;
      try {
        this.release();
      } catch (error) {
        this.#options.log.error({ reason: messageOf(error) }, 'failed to evaluate a late reading');
      }
      this.#wake();
    });
  }
}
