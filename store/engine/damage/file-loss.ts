import type { Span } from '../../../core/base/time/index.ts';
import type { MeasurementRecord, PolicyRecord } from '../catalogue/index.ts';
import type { ChunkFile } from '../chunks/index.ts';
import { toTimeNs } from '../era.ts';
import type { LostExtent } from '../types.ts';

/** The index entry of one or more damaged chunks. Ranges are inclusive. */
export interface LostChunk {
  measurement: MeasurementRecord;
  firstSeries: number;
  lastSeries: number;
  fromNs: bigint;
  toNs: bigint;
  rows: number;
}

const NAMED_MAX = 3;
const KEY_LENGTH_MAX = 120;

/** The damaged chunks of a file, without those that have expired or whose measurement was dropped. */
export function lostChunksOf({ entries, damaged }: ChunkFile, policy: PolicyRecord, oldestNs: bigint): LostChunk[] {
  const measurements = new Map([...policy.measurements.values()].map((one) => [one.id, one]));
  return [...damaged].flatMap((at) => {
    const measurement = measurements.get(entries.measurement(at));
    const toNs = toTimeNs(entries.era(at), entries.lastNs(at));
    if (measurement === undefined || toNs < oldestNs) return [];
    const fromNs = toTimeNs(entries.era(at), entries.firstNs(at));
    const [firstSeries, lastSeries, rows] = [entries.firstSeries(at), entries.lastSeries(at), entries.rows(at)];
    return [{ measurement, firstSeries, lastSeries, fromNs, toNs, rows }];
  });
}

export const spanOf = ({ fromNs, toNs }: Pick<LostChunk, 'fromNs' | 'toNs'>): Span => [
  Number(fromNs / 1_000_000n),
  Number(toNs / 1_000_000n) + 1,
];

/** Summarizes lost chunks as one range of series and time for each measurement that still has a series in them. */
export function extentsOf(chunks: readonly LostChunk[], oldestNs: bigint): (LostExtent & { rows: number })[] {
  return [...Map.groupBy(chunks, ({ measurement }) => measurement)].flatMap(([{ name, policy, ...record }, lost]) => {
    const ids = new Set<number>();
    for (const { firstSeries, lastSeries } of lost) for (let id = firstSeries; id <= lastSeries; id++) ids.add(id);
    const keys = [...record.seriesByKey.values()].flatMap(({ id, key }) => (ids.has(id) ? [key] : []));
    if (keys.length === 0) return [];
    const fromNs = lost.map((chunk) => chunk.fromNs).reduce((a, b) => (a < b ? a : b));
    const toNs = lost.map((chunk) => chunk.toNs).reduce((a, b) => (a > b ? a : b));
    const rows = lost.reduce((sum, chunk) => sum + chunk.rows, 0);
    const mayHaveShrunk = keys.length < ids.size || record.deletions.length > 0 || fromNs < oldestNs;
    const place = { database: policy.database.name, policy: policy.name, measurement: name };
    return [{ ...place, keys, fromNs, toNs, rows, rowsMin: mayHaveShrunk ? 0 : rows }];
  });
}

/** `256 points of lattice.autogen (reading,device=a and 4 more series) from … to …` */
export function extentsText(extents: ReturnType<typeof extentsOf>): string {
  const time = (ns: bigint): string => new Date(Number(ns / 1_000_000n)).toISOString();
  const texts = extents.slice(0, NAMED_MAX).map(({ database, policy, keys, fromNs, toNs, rows }) => {
    const named = keys.slice(0, NAMED_MAX).map((key) => key.slice(0, KEY_LENGTH_MAX));
    const series = `${named.join('; ')}${keys.length > NAMED_MAX ? ` and ${keys.length - NAMED_MAX} more series` : ''}`;
    return `${rows} points of ${database}.${policy} (${series}) from ${time(fromNs)} to ${time(toNs)}`;
  });
  if (extents.length > NAMED_MAX) texts.push(`points of ${extents.length - NAMED_MAX} more measurements`);
  return texts.join(', and ');
}
