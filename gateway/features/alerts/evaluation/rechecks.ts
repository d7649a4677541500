import type { MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceLimits } from '../../../devices/live-state/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { own } from '../core/index.ts';
import type { Directory } from '../state/directory.ts';

/**
 * A value with a wait of its own may be part of a backlog. So it waits on, up to `waitMsMax`, until its device has paused for `pauseMs`.
 */
const BACKLOG = { pauseMs: 5_000, waitMsMax: 600_000 };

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

/** Keeps values for a later evaluation, which they get only if they are still the device's latest. */
export class Rechecks {
  /** Counts the values for which there was no room. */
  discarded = 0;
  readonly #options: RechecksOptions;
  readonly #devicesMax: number;
  readonly #waiting = new Map<string, Values & { waitMs: number; sinceMs: number | undefined }>();
  #wasAlone = false;

  constructor(options: RechecksOptions, devicesMax: number) {
    this.#options = options;
    this.#devicesMax = devicesMax;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /** The values wait for `waitMs`, and at least for the live state's lag. The time counts only while the KV store is reachable. */
  add(device: string, { metrics, atMs }: Values, waitMs = 0): void {
    const known = this.#waiting.get(device);
    if (known === undefined && this.#waiting.size >= this.#devicesMax) {
      this.discarded++;
      return;
    }
    const hasOlder = known !== undefined && Object.keys(known.metrics).some((name) => !Object.hasOwn(metrics, name));
    this.#waiting.set(device, {
      metrics: Object.assign(known?.metrics ?? {}, metrics),
      atMs,
      waitMs: hasOlder ? Math.max(waitMs, known.waitMs) : waitMs,
      sinceMs: undefined,
    });
  }

  get(device: string): Values | undefined {
    return this.#waiting.get(device);
  }

  entries(): Iterable<[device: string, values: Values]> {
    return this.#waiting;
  }

  delete(device: string): void {
    this.#waiting.delete(device);
  }

  clear(): void {
    this.#waiting.clear();
  }

  /** Removes up to `max` devices whose wait is over, and yields those of their values that are still the latest. */
  *takeDue(nowMs: number, max: number): Generator<[device: string, values: Values]> {
    const { isAlone, lagMs, directory } = this.#options;
    const wasAlone = this.#wasAlone;
    this.#wasAlone = isAlone();
    if (this.#wasAlone || this.#waiting.size === 0) return;
    const lag = lagMs();
    let taken = 0;
    for (const [device, values] of this.#waiting) {
      if (wasAlone || values.sinceMs === undefined) values.sinceMs = nowMs;
      if (Math.abs(nowMs - values.sinceMs) < Math.max(lag, values.waitMs)) continue;
      if (++taken > max) return;
      const latest = this.#latestOf(device, values);
      const mayBeBacklog = latest.length > 0 && values.waitMs > 0 && values.waitMs < BACKLOG.waitMsMax;
      if (mayBeBacklog && Math.abs(nowMs - (directory.entryOf(device)?.lastSeenMs ?? 0)) < lag + BACKLOG.pauseMs) {
        values.waitMs += BACKLOG.pauseMs;
        continue;
      }
      this.#waiting.delete(device);
      yield* latest;
    }
  }

  /** The values that are still the latest and have no wait of their own. */
  ready(): [device: string, values: Values][] {
    return [...this.#waiting].flatMap(([device, values]) => (values.waitMs > 0 ? [] : this.#latestOf(device, values)));
  }

  #latestOf(device: string, { metrics, atMs }: Values): [device: string, values: Values][] {
    const entry = this.#options.directory.entryOf(device);
    if (entry === undefined) return [];
    const limits = this.#options.limitsOf(entry);
    const latest = Object.entries(metrics).filter(
      ([name, value]) => own(entry.metrics, name) === value && !limits.isOverdue(name),
    );
    return latest.length > 0 ? [[device, { metrics: Object.fromEntries(latest), atMs }]] : [];
  }
}
