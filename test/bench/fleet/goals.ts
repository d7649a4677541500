import { median, rounded } from '../figures.ts';
import { figureOf, type OwnFigure } from '../tell.ts';
import type { Cost } from './measure.ts';

/** Measured costs, keyed by load name and then by the system under test. */
export type Results = Record<string, Record<string, Cost>>;

const LIMITS = { slow: { memoryMb: 320, diskBytes: 1_024 }, home: { memoryMb: 140, diskBytes: 4_096 } };
const KEEPS_UP_SHARE = 0.97;

const atMost = (name: string, value: number, unit: string, max: number): OwnFigure =>
  figureOf(name, rounded(value, 2), unit, `<= ${max}`, value <= max);
const atLeast = (name: string, value: number, unit: string, min: number): OwnFigure =>
  figureOf(name, rounded(value, 2), unit, `>= ${min}`, value >= min);

/** Checks each goal for which `results` has the necessary runs. `busyPerS` is the rate offered in the `busy` load. */
export function goalsOf(results: Results, busyPerS: number): OwnFigure[] {
  const figures: OwnFigure[] = [];
  const peaks = Object.entries(results).filter(([load]) => load.startsWith('peak') || load === 'overload');
  const peakOf = (system: string): number => Math.max(0, ...peaks.map(([, costs]) => costs[system]?.storedPerS ?? 0));
  if (peakOf('serve') > 0 && peakOf('lean') > 0) {
    figures.push(atLeast("peak, against the lean peer's", peakOf('serve') / peakOf('lean'), 'times', 2));
    const overload = results['overload']?.['serve']?.storedPerS;
    if (overload !== undefined)
      figures.push(atLeast("overload, against the lean peer's peak", overload / peakOf('lean'), 'times', 2));
  }
  for (const [load, { serve, lean, ...others }] of Object.entries(results)) {
    if (serve === undefined) continue;
    const missing = [serve, others['tls'], others['tasmota'], others['metrics']].reduce(
      (sum, cost) => sum + (cost?.missing ?? 0),
      0,
    );
    figures.push(atMost(`${load}: acknowledged and not stored`, missing, 'readings', 0));
    if (load === 'busy') {
      figures.push(atLeast('busy: stored', serve.storedPerS, 'readings/s', KEEPS_UP_SHARE * busyPerS));
      figures.push(atMost('busy: p99 latency', serve.p99Ms as number, 'ms', 1_000));
    }
    if (load === 'slow' || load === 'home') {
      if (lean)
        figures.push(atMost(`${load}: CPU, against the lean peer's`, serve.cpuPercent / lean.cpuPercent, 'times', 2));
      figures.push(atMost(`${load}: memory`, serve.memoryMb, 'MB', LIMITS[load].memoryMb));
      figures.push(atMost(`${load}: written for a reading`, serve.diskBytesEach, 'bytes', LIMITS[load].diskBytes));
    }
    if (others['metrics']) {
      const ratio = others['metrics'].cpuUsEach / serve.cpuUsEach;
      figures.push(atMost(`${load}: CPU for a reading, with metric settings`, ratio, 'times', 1.1));
    }
    for (const variant of ['tls', 'tasmota']) {
      const cost = others[variant];
      if (cost)
        figures.push(atMost(`${load}: CPU for a reading, ${variant}`, cost.cpuUsEach / serve.cpuUsEach, 'times', 2));
    }
  }
  return figures;
}

/** Compares the medians of the last and the second quarter of a long run's samples. */
export function memoryGrowth({ memoriesMb }: Cost): OwnFigure {
  const quarter = memoriesMb.length / 4;
  const ratio = median(memoriesMb.slice(-quarter)) / median(memoriesMb.slice(quarter, 2 * quarter));
  return atMost('memory, last quarter against the second', ratio, 'times', 1.1);
}
