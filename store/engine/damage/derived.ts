/*
 * Rollups and stored consumption are derived from the readings. When either side is damaged, the derived data of that time is no longer
 * trusted, and is computed again. Its own damaged chunks are a loss only if they were the last copy, as after the readings have expired.
 */

import type { Span } from '../../../core/base/time/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import type { DatabaseRecord } from '../catalogue/index.ts';
import type { Run } from '../columns.ts';
import { toEraTime } from '../era.ts';
import { hasRollups } from '../horizon.ts';
import type { Points, StoredFile } from '../points.ts';
import { fileSources, readRuns } from '../read/index.ts';
import { ALL_TIME } from '../rollup-backlog.ts';
import { type LostChunk, spanOf } from './file-loss.ts';

/** Queues the derived data of `backlog.damaged` for recomputation. Until then, queries use the readings. */
export function distrust(database: DatabaseRecord): void {
  const { backlog, watches } = database;
  distrustRollups(database, backlog.damaged);
  for (const span of backlog.damaged) watches.invalidate(watches.all, span);
}

/** Looks once for accepted losses that the backlog lacks. The next rollup run then reads all readings, so only a check does this. */
export function seekOldLosses(database: DatabaseRecord): void {
  const { backlog } = database;
  if (backlog.knowsLosses) return;
  backlog.knowsLosses = true;
  backlog.noteLost([ALL_TIME]);
  distrustRollups(database, [[backlog.expiredBeforeMs, ALL_TIME[1]]]);
}

function distrustRollups({ backlog, policies }: DatabaseRecord, spans: readonly Span[]): void {
  backlog.add(spans);
  for (const { measurements } of policies.values())
    for (const { rollup } of measurements.values()) for (const span of spans) rollup?.invalidate(span);
}

export const isRollup = ({ measurement: { name, rollup, policy } }: LostChunk): boolean =>
  name === MEASUREMENTS.reading && rollup !== undefined && hasRollups(policy.database);

const isConsumption = ({ measurement: { name } }: LostChunk): boolean =>
  name === MEASUREMENTS.consumption || name === MEASUREMENTS.consumptionInput;

/** Whether a chunk held consumption that a gateway maintains, or rollups that were known to equal the readings. */
export function isRebuildable(chunk: LostChunk): boolean {
  const { name, database } = chunk.measurement.policy;
  if (isConsumption(chunk)) return database.watches.all.length > 0;
  return isRollup(chunk) && !overlaps(database.backlog.unmatched[name === '1m' ? name : '1h'], chunk);
}

/** Whether a chunk held consumption that a gateway has yet to compute again. A meter's state lists its outstanding days as `pending`. */
export function awaitsGateway(chunk: LostChunk): boolean {
  const meters = chunk.measurement.policy.database.watches.all.filter(({ tags }) => tags.device !== undefined);
  return (
    isConsumption(chunk) &&
    meters.some(({ changed, taken, state = '{}' }) =>
      overlaps([...changed, ...taken, ...(JSON.parse(state).pending ?? [])], chunk),
    )
  );
}

/** Whether the rest of the store has exactly as many points in place of a file's lost chunks, all of one measurement, as those held. */
export function isRefilled(points: Points, stored: StoredFile, chunks: readonly LostChunk[]): boolean {
  const measurement = chunks[0]?.measurement;
  if (measurement === undefined) return false;
  let lacking = chunks.reduce((sum, { rows }) => sum + rows, 0);
  for (const { id: series } of measurement.seriesByKey.values()) {
    const own = chunks.filter(({ firstSeries, lastSeries }) => series >= firstSeries && series <= lastSeries);
    if (own.length === 0) continue;
    const fromNs = own.map((chunk) => chunk.fromNs).reduce((a, b) => (a < b ? a : b));
    const toNs = own.map((chunk) => chunk.toNs).reduce((a, b) => (a > b ? a : b));
    const intact = [...stored.eraRows.keys()].flatMap((era) =>
      fileSources(stored, { measurement: measurement.id, series, era }, points.cache, measurement.deletions),
    );
    lacking += rowsIn(readRuns(intact, { from: toEraTime(fromNs), to: toEraTime(toNs), isDescending: false }));
    lacking -= rowsIn(points.runs(measurement, series, { fromNs, toNs, isDescending: false, oldest: undefined }));
  }
  return lacking === 0;
}

function rowsIn(runs: Iterable<Run>): number {
  let rows = 0;
  for (const { from, to } of runs) rows += to - from;
  return rows;
}

export function overlaps(spans: readonly Span[], range: Pick<LostChunk, 'fromNs' | 'toNs'>): boolean {
  const [fromMs, toMs] = spanOf(range);
  return spans.some(([from, to]) => from < toMs && to > fromMs);
}
