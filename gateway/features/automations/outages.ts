import { type Span, union } from '../../../core/base/time/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';

/**
 * Limits on the recorded periods in which a broker or gateway refused messages. Refusals less than `gapMs` apart form one period. Beyond
 * `max` periods, the closest two are merged.
 */
const REFUSALS = { gapMs: 5_000, max: 100 };

/**
 * The periods, in mesh time, in which a device's MQTT will or change of state may have been missed. Rules trust a reported state for as
 * long as its device is online. From the start of such a period until the device's next message, it is unknown whether it is.
 */
export class Outages {
  /**
   * The periods in which a broker or gateway could not store messages. A device's MQTT will that was refused then is never published, so
   * the device may wrongly appear online long afterwards. The periods are therefore saved, and sent to the other gateways.
   */
  refusals: Span[] = [];
  /**
   * When each unreachable broker went down, by URL. The entry is dropped when the broker returns, as it then publishes the missed wills.
   */
  readonly #downSinceMs = new Map<string, number>();

  noteBroker(url: string, isUp: boolean, atMs: number): void {
    if (isUp) this.#downSinceMs.delete(url);
    else if (!this.#downSinceMs.has(url)) this.#downSinceMs.set(url, atMs);
  }

  /** Treats all time before a restore as an outage, since a backup lacks what happened after it. Call it before the other methods. */
  noteRestore(atMs: number): void {
    this.refusals = [[0, atMs]];
  }

  /** Call repeatedly while readings cannot be stored. */
  noteRefusal(atMs: number): void {
    const lastMs = this.refusals.at(-1)?.[1] ?? atMs;
    this.merge([[atMs - lastMs < REFUSALS.gapMs ? Math.min(lastMs, atMs) : atMs, atMs + 1]], atMs);
  }

  /** A period that lies in the future, because the clock was set back, ends now. */
  merge(refusals: readonly Span[], nowMs: number): void {
    const ended = ([fromMs, toMs]: Span): Span =>
      toMs > nowMs + REFUSALS.gapMs ? [Math.min(fromMs, nowMs - 1), nowMs] : [fromMs, toMs];
    this.refusals = union(this.refusals.map(ended), refusals.map(ended), REFUSALS.max);
  }

  /**
   * Adjusts the entry of a device that is marked online but has not reported since an outage, in which it may have disconnected unnoticed.
   * It counts as last seen when the outage began, so that its reported states, such as a door contact's, can expire.
   */
  apply(entry: DeviceEntry | undefined): DeviceEntry | undefined {
    if (entry?.availability !== 'online') return entry;
    const { lastSeenMs = Number.NEGATIVE_INFINITY } = entry;
    const starts = [
      ...[...this.#downSinceMs.values()].filter((sinceMs) => sinceMs > lastSeenMs),
      ...this.refusals.flatMap(([fromMs, toMs]) => (toMs > lastSeenMs ? fromMs : [])),
    ];
    if (starts.length === 0) return entry;
    return { ...entry, availability: undefined, lastSeenMs: Math.max(lastSeenMs, Math.min(...starts)) };
  }
}
