import type { MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { own } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';

/** A device's newest values, which wait to be evaluated. */
export interface Values {
  /** Null for a metric that is unavailable. */
  metrics: Record<string, MetricValue | null>;
  atMs: number;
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
  readonly #waiting = new Map<string, Values>();
  #sinceMs: number | undefined;

  constructor(options: RechecksOptions, devicesMax: number) {
    this.#options = options;
    this.#devicesMax = devicesMax;
  }

  get size(): number {
    return this.#waiting.size;
  }

  add(device: string, { metrics, atMs }: Values): void {
    const known = this.#waiting.get(device);
    if (known === undefined && this.#waiting.size >= this.#devicesMax) return;
    this.#waiting.set(device, { metrics: Object.assign(known?.metrics ?? {}, metrics), atMs });
    this.#sinceMs = undefined;
  }

  delete(device: string): void {
    this.#waiting.delete(device);
  }

  /** Whether the KV store is back, and the live state has had time to catch up. */
  isDue(nowMs: number): boolean {
    if (this.#waiting.size === 0) return false;
    if (this.#sinceMs === undefined || this.#options.isAlone()) this.#sinceMs = nowMs;
    return Math.abs(nowMs - this.#sinceMs) >= this.#options.lagMs();
  }

  /** Removes up to `max` devices, and yields those of their values that are still the latest. */
  *take(max: number): Generator<[device: string, values: Values]> {
    const { directory, limitsOf } = this.#options;
    let taken = 0;
    for (const [device, { metrics, atMs }] of this.#waiting) {
      if (++taken > max) return;
      this.#waiting.delete(device);
      const entry = directory.entryOf(device);
      if (entry === undefined) continue;
      const limits = limitsOf(entry);
      const latest = Object.entries(metrics).filter(
        ([name, value]) => own(entry.metrics, name) === value && !limits.isOverdue(name),
      );
      if (latest.length > 0) yield [device, { metrics: Object.fromEntries(latest), atMs }];
    }
  }
}
