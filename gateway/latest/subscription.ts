import { DEVICES_MAX } from '../../core/base/process/index.ts';
import { FLAGS, type ReadingBatch, takenMsOf } from '../series/index.ts';
import type { Reading, Subscriber, Value } from './subscriber.ts';
import { Waiting, type WaitingOptions } from './waiting.ts';

/** Size limit of the per-device maps. A full cache is cleared. When no more late readings can be held, they are evaluated at once. */
export const CACHED_DEVICES_MAX = Math.max(100_000, 2 * DEVICES_MAX);
const LAGGING_MAX = 20;

/** Decides by one subscriber's policy whether a reading is evaluated at once, held or dropped. */
export class Subscription<V extends Value> {
  /** Some devices whose latest live reading was old. */
  readonly lagging = new Set<string>();
  readonly subscriber: Subscriber<V>;
  readonly waiting: Waiting<V>;
  readonly #reading = {} as Reading;
  /** The lag of each device whose last reading was late. */
  readonly #lagsMs = new Map<string, number>();

  constructor(subscriber: Subscriber<V>, options: WaitingOptions) {
    this.subscriber = subscriber;
    this.waiting = new Waiting(subscriber, options, CACHED_DEVICES_MAX);
  }

  note(device: string, batch: ReadingBatch, index: number): void {
    const { subscriber, waiting } = this;
    const rules = subscriber.rules();
    if (rules === 'none' || (subscriber.watches?.(device) === false && rules === 'current')) return;
    waiting.noteReading(device);
    const { policy } = subscriber;
    const reading = this.#reading;
    const lagMs = this.#classify(device, batch, index);
    const { isReceived, isOld, atMs } = reading;
    const interest = subscriber.track(reading);
    if (interest === 'none' || (isOld && !(isReceived && policy.old))) return;
    const held = waiting.heldOf(device);
    const isLate = this.#isLate(lagMs) || (held !== undefined && lagMs > policy.caughtUpMs);
    const mustWait = rules === 'unread' || !isReceived || isLate;
    const needsEvaluation = mustWait || held !== undefined || interest === 'matters';
    if (!needsEvaluation && rules === 'current') return;
    const metrics = subscriber.read(reading, held);
    if (rules === 'unconfirmed') waiting.recheck(device, { metrics, atMs }, isOld ? policy.old?.holdMs : 0);
    const values = { metrics: held === undefined ? metrics : { ...held.metrics, ...metrics }, atMs };
    const shard = batch.shard[index] as number;
    if (mustWait && waiting.hold(device, { ...values, lagMs, shard, matters: interest === 'matters' })) return;
    if (held !== undefined) waiting.endHold(device);
    if (needsEvaluation) subscriber.evaluate(device, values, mustWait || held !== undefined ? 'late' : 'live');
  }

  /** Fills `#reading`, and returns the reading's lag. */
  #classify(device: string, batch: ReadingBatch, index: number): number {
    const { subscriber, lagging } = this;
    const { lagMsMax, old } = subscriber.policy;
    const reading = this.#reading;
    const nowMs = subscriber.nowMs();
    const tsMs = takenMsOf(batch, index);
    const isReceived = !batch.has(index, FLAGS.history) && batch.has(index, FLAGS.live | FLAGS.fed);
    const atMs = isReceived ? (batch.receivedMs[index] as number) : Math.min(tsMs, nowMs);
    const takenMs = Math.min(tsMs, atMs);
    const lagMs = (old ? atMs : nowMs) - takenMs;
    // A receive time in the future is from a wrong clock, and says nothing about the reading's age.
    const isUndated = !old && atMs - nowMs > lagMsMax;
    const isOld = isReceived ? lagMs > lagMsMax || isUndated : !old || nowMs - takenMs > old.backfillMsMax;
    if (isOld && isReceived && lagging.size < LAGGING_MAX) lagging.add(device);
    if (!isOld && lagging.size > 0) lagging.delete(device);
    reading.batch = batch;
    reading.index = index;
    reading.device = device;
    reading.isReceived = isReceived;
    reading.atMs = atMs;
    reading.takenMs = takenMs;
    reading.nowMs = nowMs;
    reading.isOld = isOld;
    return lagMs;
  }

  /** Where the lag includes the wait at a broker, a steady one is no backlog but a slow clock or link, and must not delay each reading. */
  #isLate(lagMs: number): boolean {
    const { device, nowMs, takenMs } = this.#reading;
    const { lateMs, gainMs, old } = this.subscriber.policy;
    const isLate = nowMs - takenMs > lateMs;
    if (old || (!isLate && this.#lagsMs.size === 0)) return isLate;
    const isSteady = Math.abs((this.#lagsMs.get(device) ?? 0) - lagMs) <= gainMs;
    if (this.#lagsMs.size >= CACHED_DEVICES_MAX) this.#lagsMs.clear();
    if (isLate) this.#lagsMs.set(device, lagMs);
    else this.#lagsMs.delete(device);
    return isLate && !isSteady;
  }
}
