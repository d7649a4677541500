import { Rechecks, type RechecksOptions, type Values } from './rechecks.ts';

/**
 * Age limits for readings. An older backfilled reading is not evaluated; an older live reading is evaluated only if no other follows it. A
 * known offset of the device's clock does not count as age.
 */
export const AGE_MS_MAX = { live: 300_000, backfill: 60_000 };
/** A reading older than `afterMs` is held back until no newer one follows, so that only the device's newest is evaluated. */
export const LATE = { afterMs: 60_000, holdMs: 2_000, holdMsMax: 60_000 };
const RELEASED_PER_TICK = 2_000;
/** The most devices whose waiting values are saved, to keep the file small. */
const SAVED_MAX = 10_000;

export type DeviceValues = [device: string, values: Values];

interface LateValues extends Values {
  /** How old the reading was on arrival. */
  lagMs: number;
}

interface Held extends LateValues {
  /** When the wait began. `lagMs` is that of the reading that began it. */
  heldMs: number;
  shard: number;
  /** False if the values are normal and the device has no alert, so that a crash may lose them. */
  mayMatter: boolean;
}

export interface WaitingOptions extends RechecksOptions {
  /** Has the live state save a device's latest values soon. After a crash, the waiting values are compared with them. */
  saveLatest: (device: string) => void;
  /** Called when `snapshot` should be saved again. */
  onUnsaved: () => void;
}

/** The values whose evaluation is postponed. They are kept because the device's next reading may be far off. */
export class Waiting {
  readonly #options: WaitingOptions;
  readonly #devicesMax: number;
  /** Late readings, which wait for a newer one. */
  readonly #held = new Map<string, Held>();
  /**
   * Readings that arrived while this gateway was cut off from the KV store, or whose hold was interrupted by a shard move, a rename or a
   * restart. Another gateway may have a newer one.
   */
  readonly #rechecks: Rechecks;
  /** The devices in the last snapshot. */
  #saved = new Set<string>();

  constructor(options: WaitingOptions, devicesMax: number) {
    this.#options = options;
    this.#devicesMax = devicesMax;
    this.#rechecks = new Rechecks(options, devicesMax);
  }

  get size(): number {
    return this.#held.size + this.#rechecks.size;
  }

  get discarded(): number {
    return this.#rechecks.discarded;
  }

  /** Call with each reading, so that a saved value that it replaces does not pass for the latest after a crash. */
  noteReading(device: string): void {
    if (this.#saved.size > 0 && this.#saved.has(device)) this.#options.saveLatest(device);
  }

  heldOf(device: string): Held | undefined {
    return this.#held.size === 0 ? undefined : this.#held.get(device);
  }

  /** Replaces the device's held values. Returns false if there is no room. */
  hold(device: string, next: Held): boolean {
    const held = this.#held.get(device);
    if (held === undefined && this.#held.size >= this.#devicesMax) return false;
    // Restarts the wait while the lag shrinks (the device is sending its backlog), but not for a constant lag (a slow clock).
    const { heldMs, lagMs } = held !== undefined && held.lagMs - next.lagMs < LATE.holdMs ? held : next;
    const mayMatter = next.mayMatter || held?.mayMatter === true;
    this.#held.set(device, { ...next, heldMs, lagMs, mayMatter });
    this.#noteChanged(device);
    return true;
  }

  endHold(device: string): void {
    this.#held.delete(device);
    this.#noteChanged(device);
  }

  /** Call with the values that arrive while this gateway is cut off from the KV store. */
  noteUnconfirmed(device: string, values: LateValues): void {
    this.#rechecks.add(device, values, waitOf(values));
  }

  /** Call when shards have moved to other gateways, which may have newer readings. */
  noteMoved(shards: ReadonlySet<number>): void {
    for (const [device, held] of this.#held) if (shards.has(held.shard)) this.#interrupt(device, held);
  }

  /** Forgets the values under a name. They are checked under `newName` if one is given. */
  drop(device: string, newName?: string): void {
    for (const each of [this.#rechecks, this.#held]) {
      const values = each.get(device);
      each.delete(device);
      if (values === undefined || newName === undefined) continue;
      this.#rechecks.add(newName, values, LATE.holdMsMax);
      this.#options.onUnsaved();
    }
    this.#noteChanged(device);
  }

  /** Call while the site has no rules. A hold that mattered goes on, since its rule may be added again. */
  clear(): void {
    const { size } = this;
    this.#rechecks.clear();
    for (const [device, { mayMatter }] of this.#held) if (!mayMatter) this.#held.delete(device);
    if (this.size !== size && this.#saved.size > 0) this.#options.onUnsaved();
  }

  /** Removes and yields the values whose wait is over. `isCaughtUp`: no backlog waits at the brokers. */
  *takeDue(nowMs: number, isCaughtUp: boolean): Generator<DeviceValues> {
    const { size } = this;
    for (const [device, values] of this.#rechecks.takeDue(nowMs, RELEASED_PER_TICK)) {
      const held = this.#held.get(device);
      if (held === undefined) yield [device, values];
      else Object.assign(held, { metrics: { ...values.metrics, ...held.metrics }, mayMatter: true });
    }
    let released = 0;
    for (const [device, held] of this.#held) {
      const waitedMs = Math.abs(nowMs - held.heldMs);
      if (waitedMs < LATE.holdMs) continue;
      // Only a longer hold is worth a write to the disk.
      if (waitedMs < (isCaughtUp ? waitOf(held) : LATE.holdMsMax)) {
        if (held.mayMatter && !this.#saved.has(device)) this.#options.onUnsaved();
        continue;
      }
      if (++released > RELEASED_PER_TICK) break;
      this.#held.delete(device);
      if (this.#options.isAlone()) this.#rechecks.add(device, held);
      yield [device, held];
    }
    if (this.size !== size && this.#saved.size > 0) this.#options.onUnsaved();
  }

  /** Returns the values that may be evaluated at once. They also stay in the snapshot, since a stopping gateway's reports may not arrive. */
  stop(): DeviceValues[] {
    for (const [device, held] of this.#held) this.#interrupt(device, held);
    if (this.size > 0) this.#options.onUnsaved();
    return this.#rechecks.ready();
  }

  /** The values for `restore`, oldest first for each device. */
  snapshot(): DeviceValues[] {
    const saved: DeviceValues[] = [];
    for (const each of [this.#held, this.#rechecks])
      for (const [device, values] of each.entries()) {
        if (saved.length === SAVED_MAX) break;
        if ('mayMatter' in values && !values.mayMatter) continue;
        saved.push([device, { metrics: values.metrics, atMs: values.atMs }]);
      }
    this.#saved = new Set(saved.map(([device]) => device));
    for (const device of this.#saved) this.#options.saveLatest(device);
    return saved.reverse();
  }

  /** The restored values wait for the longest hold, so that the readings from the downtime can replace them. */
  restore(saved: readonly DeviceValues[]): void {
    for (const [device, values] of saved) this.#rechecks.add(device, values, LATE.holdMsMax);
    this.#saved = new Set(saved.map(([device]) => device));
  }

  #interrupt(device: string, held: Held): void {
    this.#held.delete(device);
    this.#rechecks.add(device, held, waitOf(held));
    if (held.mayMatter) this.#options.onUnsaved();
  }

  #noteChanged(device: string): void {
    if (this.#saved.has(device)) this.#options.onUnsaved();
  }
}

/** A very old reading waits longest, since its device is probably still sending a backlog. */
function waitOf({ lagMs }: LateValues): number {
  return lagMs > AGE_MS_MAX.live ? LATE.holdMsMax : 0;
}
