import { VirtualClock } from '../../../../../core/base/time/index.ts';
import type { Point } from '../../../../../core/protocol/index.ts';
import { HubOutputs } from '../../../../../gateway/features/hub/readings/outputs.ts';
import { Usage } from '../../../../../gateway/features/hub/readings/usage.ts';
import { HubWriter } from '../../../../../gateway/features/hub/readings/writer.ts';
import type { Sender } from '../../../../../gateway/features/hub/receiver.ts';
import type { Volatility, WriteResult } from '../../../../../gateway/outputs/index.ts';

export const FLUSH_MS = 15_000;
export const from = (site: string, quota: Sender['quota'] = {}): Sender => ({ site, node: 'n1', id: site, quota });

/** A fake store that rejects any point with the field `bad`. If it is volatile, a restart loses its last writes. */
export class ModelStore {
  writes: { atMs: number; points: Point[] }[] = [];
  isDown = false;
  readonly volatility?: Volatility;
  readonly clock = new VirtualClock();
  #generation = 0;

  constructor(isVolatile = false) {
    const check = async () => ({ generation: this.#generation, flushMs: FLUSH_MS });
    if (isVolatile) this.volatility = { check, current: check, warnings: () => [] };
  }

  get points(): Point[] {
    return this.writes.flatMap(({ points }) => points);
  }

  async write(points: readonly Point[]): Promise<WriteResult> {
    if (this.isDown) throw new Error('down');
    this.writes.push({ atMs: this.clock.monotonicMs(), points: points.filter(({ fields }) => !fields['bad']) });
    return { rejected: points.flatMap(({ fields }, index) => (fields['bad'] ? { index, reason: 'bad' } : [])) };
  }

  restart(): void {
    this.#generation++;
    if (this.volatility) this.writes = this.writes.filter(({ atMs }) => atMs + FLUSH_MS <= this.clock.monotonicMs());
  }
}

export function hubOn(store = new ModelStore(), epoch = 0) {
  const { clock } = store;
  const usage = new Usage({ devicesMax: 100, namesMax: 1_000 });
  const outputs = new HubOutputs(store, clock, epoch);
  const { signal } = new AbortController();
  return {
    store,
    clock,
    usage,
    writer: new HubWriter({ outputs, usage, clock, latestMs: () => clock.wallMs(), signal }),
  };
}
