import { getOrCreate } from '../../../core/collections/index.ts';
import { type ClockEra, deviceKey, ReadingPoint, type StampedReading } from '../../../core/protocol/index.ts';
import { type Clock, PLAUSIBLE_SINCE_MS } from '../../../core/time/index.ts';
import type { HistoryEditor, TimeSeriesStore } from '../../outputs/index.ts';
import { type Deleter, removePoints } from './remove-points.ts';

export interface RetimeTarget {
  store: Pick<TimeSeriesStore, 'name' | 'write' | 'editor'>;
  /** Undefined for a store that cannot delete points by InfluxQL. */
  deleter: Deleter | undefined;
  isOwner: (reading: StampedReading) => boolean;
}

/** The offset that gives the readings' true time, and the wrong offsets at which a store may still hold copies of them. */
export interface Correction {
  offsetMs: number;
  staleOffsetsMs: number[];
}

export interface MoveOptions extends Correction {
  target: RetimeTarget;
  /** False to only delete the old points, when the store already has the corrected ones. */
  writes: boolean;
  clock: Clock;
  signal: AbortSignal;
  onTouched: (atMs: number) => void;
}

export interface MoveResult {
  written: number;
  removed: number;
  /** Readings that the store still has at a wrong time. */
  remaining: number;
  /** A sample of the devices whose readings remain at a wrong time. */
  devices: Set<string>;
}

/** Old points are deleted in rounds of this many. It limits memory; smaller rounds would take more DELETE statements. */
const POINTS_PER_ROUND = 100_000;

/**
 * The timestamp correction for the period between two steps of a broker's clock. Steps to an implausible time, such as 1970, are
 * ignored; undefined if the clock has never been plausible.
 */
export function correctionOf({ fromMs, offsetsMs }: ClockEra): Correction | undefined {
  const plausible = [0, ...offsetsMs].filter((offsetMs) => fromMs + offsetMs >= PLAUSIBLE_SINCE_MS);
  const offsetMs = plausible.at(-1);
  if (offsetMs === undefined) return undefined;
  return { offsetMs, staleOffsetsMs: [...new Set([0, ...plausible])].filter((each) => each !== offsetMs) };
}

export function shifted(reading: StampedReading, offsetMs: number): StampedReading {
  return { ...reading, tsMs: reading.tsMs + offsetMs };
}

/** Writes readings at their true time, and only then deletes their old points. Idempotent. Rejects with the store's errors. */
export async function move(batches: AsyncIterable<StampedReading[]>, options: MoveOptions): Promise<MoveResult> {
  const { target, offsetMs, staleOffsetsMs, writes, clock, signal, onTouched } = options;
  const { store, deleter, isOwner } = target;
  const remove: HistoryEditor['remove'] | undefined = deleter
    ? (series) => removePoints(deleter, series, clock.wallMs(), signal)
    : (await store.editor?.(signal))?.remove;
  const result: MoveResult = { written: 0, removed: 0, remaining: 0, devices: new Set() };
  const stale = new Map<string, { site: string; device: string; timesNs: bigint[] }>();
  let points = 0;
  const removeStale = async (): Promise<void> => {
    for (const series of stale.values()) {
      const removed = (await remove?.(series)) ?? 0;
      result.removed += removed;
      if (removed > 0) for (const timeNs of series.timesNs) onTouched(Number(timeNs / 1_000_000n));
    }
    stale.clear();
    points = 0;
  };
  for await (const readings of batches) {
    signal.throwIfAborted();
    const own = writes ? readings.filter(isOwner) : [];
    const moved = own.map((reading) => new ReadingPoint(shifted(reading, offsetMs)));
    const { rejected } = moved.length === 0 ? { rejected: [] } : await store.write(moved, signal);
    for (const { reading } of moved) onTouched(reading.tsMs);
    result.written += moved.length - rejected.length;
    const kept = new Set(remove === undefined ? own : rejected.map(({ index }) => own[index] as StampedReading));
    result.remaining += kept.size;
    // Also deletes the old points of readings that this store does not own, since a store keeps its data when its store group's
    // membership changes.
    for (const reading of readings) {
      const { site, device } = reading;
      if (kept.has(reading)) result.devices.add(deviceKey(site, device));
      else if (remove !== undefined) {
        const { timesNs } = getOrCreate(stale, deviceKey(site, device), () => ({ site, device, timesNs: [] }));
        for (const each of staleOffsetsMs) timesNs.push(new ReadingPoint(shifted(reading, each)).timeNs);
        points += staleOffsetsMs.length;
      }
    }
    if (points >= POINTS_PER_ROUND) await removeStale();
  }
  await removeStale();
  return result;
}
