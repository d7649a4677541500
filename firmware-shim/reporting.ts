import type { MetricValue, Values } from '../core/protocol/index.ts';
import type { Settings } from './settings.ts';

/** By default, a value that stays within its dead-band is republished after this long, so a new subscriber waits no longer. */
const SILENT_MS_MAX = 600_000;

/**
 * Selects the sampled values to publish; by default all. With settings, a value is published
 *
 * - when its publishing interval has elapsed,
 * - at once when it leaves the dead-band around the last published value (report by exception), and
 * - at once when its sensor disappears or returns, or a boolean or string changes.
 */
export class Reporting {
  readonly #published = new Map<string, { value: MetricValue | null; atMs: number }>();

  /** Returns the values to publish and marks them as published. `nowMs` is monotonic. */
  select(
    values: Values,
    { publishIntervalMs, deadBand = {} }: Settings,
    nowMs: number,
  ): Record<string, MetricValue | null> {
    const selected = Object.entries(values).filter(([metric, value]) => {
      const band = Object.hasOwn(deadBand, metric) ? deadBand[metric] : undefined;
      const last = this.#published.get(metric);
      if (last === undefined) return true;
      const silentMsMax = publishIntervalMs ?? (band === undefined ? 0 : SILENT_MS_MAX);
      return nowMs - last.atMs >= silentMsMax || isException(value, last.value, band);
    });
    for (const [metric, value] of selected) this.#published.set(metric, { value, atMs: nowMs });
    return Object.fromEntries(selected);
  }
}

function isException(value: MetricValue | null, last: MetricValue | null, band: number | undefined): boolean {
  if (typeof value !== 'number' || typeof last !== 'number') return value !== last;
  return band !== undefined && Math.abs(value - last) > band;
}
