import type { MetricValue } from '../../core/protocol/index.ts';
import type { DeviceEntry } from '../devices/registry/index.ts';
import type { IsDeleted } from '../edits/index.ts';
import type { ReadingBatch } from '../series/index.ts';

/** A metric's value (null while it is unavailable), either plain or with the subscriber's notes on it. */
export type Value = MetricValue | null | { value: MetricValue | null };

/** A device's newest values, and when the last of them was received. */
export interface Values<V extends Value = MetricValue | null> {
  metrics: Record<string, V>;
  atMs: number;
}

/** A subscriber's age limits. A known offset of the device's clock does not count as age. */
export interface Policy {
  /** A reading older than `lateMs` is held for `holdMs`, so that only the newest of a backlog is evaluated. */
  lateMs: number;
  holdMs: number;
  /** The hold restarts whenever the lag has shrunk by `gainMs`, as in a backlog, and ends once the lag is within `caughtUpMs`. */
  gainMs: number;
  caughtUpMs: number;
  /** A reading with a greater lag is old, and its device is lagging. */
  lagMsMax: number;
  /**
   * Holds an old reading for this `holdMs`, and accepts a backfilled one up to `backfillMsMax`. Without `old`, both are dropped, and the
   * wait at a broker counts as lag.
   */
  old?: { holdMs: number; backfillMsMax: number };
}

/** Values wait while the rules are `unread`. While they are `unconfirmed` (possibly outdated), values are evaluated, and later rechecked. */
export type RulesState = 'none' | 'unread' | 'unconfirmed' | 'current';

/** The feed reuses this object, so a subscriber must not keep it. */
export interface Reading {
  batch: ReadingBatch;
  index: number;
  device: string;
  /** False for a backfilled reading or a replayed dead letter, whose `atMs` is its timestamp rather than its receive time. */
  isReceived: boolean;
  atMs: number;
  /** When it was taken, by the site's clock; at most `atMs`. */
  takenMs: number;
  /** The subscriber's `nowMs()`. */
  nowMs: number;
  isOld: boolean;
}

/** A `normal` reading cannot change a conclusion, so it is evaluated only in place of other values, and a crash may lose it. */
export type Interest = 'none' | 'normal' | 'matters';

/** `late` values come with a reading that ends a hold or finds no room in it, and `released` ones at the end of a wait. */
export type Delivery = 'live' | 'late' | 'released';

export interface Subscriber<V extends Value = MetricValue | null> {
  readonly policy: Policy;
  /** These three are called for each reading, so they must be cheap. `nowMs` is mesh time, and may be cached. */
  rules(): RulesState;
  watches?(device: string): boolean;
  nowMs(): number;
  /** Sees each reading of a watched device, even one that the policy drops. */
  track(reading: Reading): Interest;
  /** Copies the values to evaluate from a reading. `held` are those that they will join. */
  read(reading: Reading, held: Values<V> | undefined): Record<string, V>;
  evaluate(device: string, values: Values<V>, delivery: Delivery): void;
  /** Called when shards have moved to other gateways, when a name has lost its device, and when values were deleted. */
  forget?(shards: ReadonlySet<number>): void;
  drop?(device: string, newName: string | undefined): void;
  correct(entry: DeviceEntry, isDeleted: IsDeleted): void;
  /** Whether a backlog waits at the brokers. If so, a late reading is held as long as an old one. */
  isBehind?(): boolean;
  /** How long a recheck waits for other gateways' values to reach the live state. */
  settleMs?(): number;
  /** Whether a metric has stopped, so that a recheck skips its last value. */
  isOverdue?(entry: DeviceEntry, metric: string): boolean;
  /** Called when `Waiting.snapshot` should be saved again. */
  onUnsaved?(): void;
  /** Has the live state save a device's latest values soon. After a crash, the saved values are compared with them. */
  saveLatest?(device: string): void;
}
