import type { MetricValue, Values } from '../core/protocol/index.ts';
import type { Settings } from './settings.ts';

/** How long a value that stays within its dead-band is not told, where nothing else is set: who has just connected waits so long for it. */
const SILENT_MS_MAX = 600_000;

/**
 * What of each look at the sensors is worth a reading: all of it where nothing else is set. Otherwise a value is told
 *
 * - when the publishing interval is over since it was told last,
 * - at once when it has left its dead-band around what was told last (report by exception), and
 * - at once when its sensor goes or comes back, and when a switch or a text changes.
 */
export class Reporting {
  readonly #told = new Map<string, { value: MetricValue | null; atMs: number }>();

  /** The values to be told at this monotonic time; they count as told. */
  select(
    values: Values,
    { publishIntervalMs, deadBand = {} }: Settings,
    nowMs: number,
  ): Record<string, MetricValue | null> {
    const selected = Object.entries(values).filter(([metric, value]) => {
      const band = Object.hasOwn(deadBand, metric) ? deadBand[metric] : undefined;
      const last = this.#told.get(metric);
      if (last === undefined) return true;
      const silentMsMax = publishIntervalMs ?? (band === undefined ? 0 : SILENT_MS_MAX);
      return nowMs - last.atMs >= silentMsMax || isException(value, last.value, band);
    });
    for (const [metric, value] of selected) this.#told.set(metric, { value, atMs: nowMs });
    return Object.fromEntries(selected);
  }
}

function isException(value: MetricValue | null, last: MetricValue | null, band: number | undefined): boolean {
  if (typeof value !== 'number' || typeof last !== 'number') return value !== last;
  return band !== undefined && Math.abs(value - last) > band;
}
