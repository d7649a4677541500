import type { ClockRow } from '../../../core/protocol/index.ts';
import type { ClockOffsets } from './types.ts';

const WINDOW_MS = 3_600_000;
const SAMPLE_MS_MIN = 5_000;

export class ClockOffsetLog {
  readonly #points = new Map<string, [number, number][]>();

  add({ id, kind, behindMs }: Pick<ClockRow, 'id' | 'kind' | 'behindMs'>, wallMs: number): void {
    const points = this.#points.get(id) ?? [];
    const lastMs = points.at(-1)?.[0] ?? Number.NEGATIVE_INFINITY;
    if (kind === 'none' || Math.abs(wallMs - lastMs) < SAMPLE_MS_MIN) return;
    // Drops future samples, left over from before the wall clock was set back.
    const kept = points.filter(([atMs]) => atMs > wallMs - WINDOW_MS && atMs < wallMs);
    this.#points.set(id, [...kept, [wallMs, -behindMs]]);
  }

  snapshot(atMs: number): ClockOffsets {
    const gateways = [...this.#points].map(([id, points]) => ({
      id,
      points: points.filter(([ms]) => ms > atMs - WINDOW_MS),
    }));
    return { atMs, gateways: gateways.sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true })) };
  }
}
