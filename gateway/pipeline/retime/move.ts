import { type Clock, PLAUSIBLE_SINCE_MS } from '../../../core/base/time/index.ts';
import {
  type ClockEra,
  deviceKey,
  MEASUREMENTS,
  ReadingPoint,
  type StampedReading,
} from '../../../core/protocol/index.ts';
import type { TimeSeriesStore } from '../../outputs/index.ts';
import type { EditFilter } from '../edit-filter.ts';
import { type Deleter, removePoints, type SeriesTimes } from './remove-points.ts';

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
  edits: EditFilter;
  /** The `eraKey` of the clock era (the period between two steps of a broker's clock) in which the readings were received. */
  era: string;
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
  const { target, edits, era, offsetMs, staleOffsetsMs, writes, clock, signal, onTouched } = options;
  const { store, deleter, isOwner } = target;
  const remove = deleter
    ? (series: SeriesTimes) => removePoints(deleter, series, clock.wallMs(), signal)
    : (await store.editor?.(signal))?.remove;
  const result: MoveResult = { written: 0, removed: 0, remaining: 0, devices: new Set() };
  const stale = new Map<string, SeriesTimes>();
  let points = 0;
  const noteStale = (measurement: string, device: string, reading: StampedReading, offsetsMs: number[]): void => {
    const { site } = reading;
    const series = stale.getOrInsertComputed(`${measurement}/${site}/${device}`, () => ({
      measurement,
      site,
      device,
      timesNs: [],
    }));
    for (const each of offsetsMs) series.timesNs.push(new ReadingPoint(shifted(reading, each)).timeNs);
    points += offsetsMs.length;
  };
  const namesOf = ({ receipt, device }: StampedReading): string[] => (receipt ? edits.namesOf(receipt) : [device]);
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
    const own = writes ? readings.filter((one) => isOwner({ ...one, ...edits.pointOf(one, era).tags })) : [];
    // If a user has deleted some of a reading's values, removes its point at the corrected time before writing it. An earlier pass may have
    // written those values there, and an overwrite would keep them, since it merges fields.
    const reduced = readings.filter((reading) => writes && reading.receipt && edits.losesValues(reading, era));
    for (const one of reduced) for (const name of namesOf(one)) noteStale(MEASUREMENTS.reading, name, one, [offsetMs]);
    if (reduced.length > 0) await removeStale();
    const moved = own.map((reading) => edits.pointOf(reading, era, offsetMs));
    const { rejected } = await edits.write(store, moved, signal);
    for (const { tsMs } of own) onTouched(tsMs + offsetMs);
    result.written += moved.length - rejected.length;
    const kept = new Set(remove === undefined ? own : rejected.map(({ index }) => own[index] as StampedReading));
    result.remaining += kept.size;
    // Also deletes the old points of readings that this store does not own, since a store keeps its data when its store group's
    // membership changes.
    for (const reading of readings) {
      const { site, device } = reading;
      if (kept.has(reading)) result.devices.add(deviceKey(site, device));
      for (const name of kept.has(reading) ? [] : new Set([device, ...namesOf(reading)])) {
        noteStale(MEASUREMENTS.reading, name, reading, staleOffsetsMs);
        // Also removes the marker that a deletion left at the old timestamp. With one at each timestamp, the reading would count twice.
        if (reading.receipt && deleter) noteStale(MEASUREMENTS.deletion, name, reading, staleOffsetsMs);
      }
    }
    if (points >= POINTS_PER_ROUND) await removeStale();
  }
  await removeStale();
  return result;
}
