import type { MetricValue, Values } from '../../../core/protocol/index.ts';
import { type Clock, repeat, type Timer } from '../../../core/time/index.ts';
import type { Place, StateValue } from '../../cluster/crdt/index.ts';
import { DEVICES, metricLeaf, SEEN_LEAF } from './places.ts';

/** Devices whose newest values wait for the next write; beyond, the state is written at once. */
const PENDING_MAX = 10_000;

export interface LastValuesOptions {
  clock: Clock;
  intervalMs: number;
  write: (place: Place, value: StateValue) => void;
  /** Called after each flush. */
  onFlushed?: () => void;
  /** The state did not take it. */
  onRefused: (error: unknown) => void;
}

interface Pending {
  values: Record<string, MetricValue | null>;
  seenMs: number;
}

/**
 * The newest values of devices on their way to the shared state: gathered for a while, since what a device says ten times a second need not
 * be told ten times a second to everybody.
 */
export class LastValues {
  readonly #options: LastValuesOptions;
  #pending = new Map<string, Pending>();
  #timer: Timer | undefined;

  constructor(options: LastValuesOptions) {
    this.#options = options;
  }

  start(): void {
    this.#timer ??= repeat(this.#options.clock, this.#options.intervalMs, () => this.flush());
  }

  /** Writes what waits. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.flush();
  }

  /** `key`: site/device. */
  note(key: string, values: Values, seenMs: number): void {
    const pending = this.#pending.get(key);
    if (pending === undefined) this.#pending.set(key, { values: { ...values }, seenMs });
    else {
      Object.assign(pending.values, values);
      pending.seenMs = seenMs;
    }
    if (this.#pending.size >= PENDING_MAX) this.flush();
  }

  flush(): void {
    const pending = this.#pending;
    this.#pending = new Map();
    for (const [key, { values, seenMs }] of pending) {
      try {
        for (const name in values) this.#write(key, metricLeaf(name), values[name] as MetricValue | null);
        this.#write(key, SEEN_LEAF, Math.round(seenMs));
      } catch (error) {
        this.#options.onRefused(error);
      }
    }
    this.#options.onFlushed?.();
  }

  #write(key: string, leaf: string, value: MetricValue | null): void {
    this.#options.write({ collection: DEVICES, key, leaf }, value);
  }
}
