import type { MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { own } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';

/** A device's newest values, which wait to be evaluated. */
export interface Held {
  metrics: Record<string, MetricValue>;
  atMs: number;
  heldMs: number;
  /** How old the reading was on arrival, as of `heldMs`. */
  lagMs: number;
  shard: number;
}

export interface RechecksOptions {
  /** Whether this gateway is cut off from the KV store, so that its copy of the rules and alerts may be outdated or empty. */
  isAlone: () => boolean;
  /** How long another gateway's values may take to reach this gateway's live state. */
  lagMs: () => number;
  directory: Pick<Directory, 'entryOf'>;
  limitsOf: (entry: DeviceEntry) => DeviceLimits;
}

/**
 * Keeps the values that a gateway could not evaluate conclusively, because it was cut off from the KV store or lost their shard. They are
 * evaluated later if they are still the device's latest, since its next reading may be far off.
 */
export class Rechecks {
  readonly #options: RechecksOptions;
  readonly #devicesMax: number;
  readonly #waiting = new Map<string, Held>();
  #sinceMs: number | undefined;

  constructor(options: RechecksOptions, devicesMax: number) {
    this.#options = options;
    this.#devicesMax = devicesMax;
  }

  get size(): number {
    return this.#waiting.size;
  }

  add(device: string, held: Held): void {
    const known = this.#waiting.get(device);
    if (known === undefined && this.#waiting.size >= this.#devicesMax) return;
    this.#waiting.set(device, { ...held, metrics: Object.assign(known?.metrics ?? {}, held.metrics) });
    this.#sinceMs = undefined;
  }

  delete(device: string): void {
    this.#waiting.delete(device);
  }

  /** Removes and yields up to `max` devices' values, once the KV store is back and the live state has had time to catch up. */
  *takeDue(nowMs: number, max: number): Generator<[device: string, held: Held]> {
    const { isAlone, lagMs, directory, limitsOf } = this.#options;
    if (this.#waiting.size === 0) return;
    if (this.#sinceMs === undefined || isAlone()) this.#sinceMs = nowMs;
    if (Math.abs(nowMs - this.#sinceMs) < lagMs()) return;
    let taken = 0;
    for (const [device, held] of this.#waiting) {
      if (++taken > max) return;
      this.#waiting.delete(device);
      const entry = directory.entryOf(device);
      if (entry === undefined) continue;
      const limits = limitsOf(entry);
      const latest = Object.entries(held.metrics).filter(
        ([name, value]) => own(entry.metrics, name) === value && !limits.isOverdue(name),
      );
      if (latest.length > 0) yield [device, { ...held, metrics: Object.fromEntries(latest) }];
    }
  }
}
