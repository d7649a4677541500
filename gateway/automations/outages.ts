import type { DeviceEntry } from '../devices/registry/index.ts';

/** Refusals that are closer together than `gapMs` are one outage. At the limit, the oldest two are merged. */
const REFUSALS = { gapMs: 5_000, max: 100 };

/**
 * The periods in which a device's will or change of state may have been missed. A state holds while its device is online, which is
 * unknown from the start of such a period until the device is heard again. Times are mesh time.
 */
export class Outages {
  /** By broker. A broker that returns publishes the wills of its clients. */
  readonly #downSinceMs = new Map<string, number>();
  readonly #refusals: { fromMs: number; toMs: number }[] = [];

  noteBroker(url: string, isUp: boolean, atMs: number): void {
    if (isUp) this.#downSinceMs.delete(url);
    else if (!this.#downSinceMs.has(url)) this.#downSinceMs.set(url, atMs);
  }

  /** Call first. A backup does not show what has happened since it was made. */
  noteRestore(atMs: number): void {
    this.#refusals.push({ fromMs: 0, toMs: atMs });
  }

  /** Call repeatedly while readings cannot be stored. */
  noteRefusal(atMs: number): void {
    const last = this.#refusals.at(-1);
    if (last !== undefined && Math.abs(atMs - last.toMs) < REFUSALS.gapMs) last.toMs = atMs;
    else this.#refusals.push({ fromMs: atMs, toMs: atMs });
    const [oldest, next] = this.#refusals;
    if (oldest && next && this.#refusals.length > REFUSALS.max)
      this.#refusals.splice(0, 2, { ...oldest, toMs: next.toMs });
  }

  /** A device whose `online` is in doubt counts as last seen when the outage began, so that its states go stale from then on. */
  apply(entry: DeviceEntry | undefined): DeviceEntry | undefined {
    if (entry?.availability !== 'online') return entry;
    const { lastSeenMs = Number.NEGATIVE_INFINITY } = entry;
    const starts = [
      ...[...this.#downSinceMs.values()].filter((sinceMs) => sinceMs > lastSeenMs),
      ...this.#refusals.flatMap(({ fromMs, toMs }) => (toMs > lastSeenMs ? fromMs : [])),
    ];
    if (starts.length === 0) return entry;
    return { ...entry, availability: undefined, lastSeenMs: Math.max(lastSeenMs, Math.min(...starts)) };
  }
}
