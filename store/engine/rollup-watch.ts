import { MEASUREMENTS, ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import type { DatabaseRecord, MeasurementRecord } from './catalogue/index.ts';
import { ERA_S } from './era.ts';
import type { HeadTable } from './head/index.ts';
import { isRollupPolicy } from './horizon.ts';
import type { RollupState } from './rollup-state.ts';

const MS_PER_S = 1_000;
const NS_PER_MS = 1_000_000;

/** A measurement's rollup state for each level, held by the same-named measurement of that level's policy. */
function rollupsOf({ name, policy }: MeasurementRecord): RollupState[] {
  return ROLLUP_LEVELS.flatMap((level) => policy.database.policies.get(level)?.measurements.get(name)?.rollup ?? []);
}

/**
 * Makes a table report rows that can invalidate rollups: every rollup row, and readings for times already rolled up. Other
 * readings cost only a comparison.
 */
export function watch(table: HeadTable, measurement: MeasurementRecord): void {
  const { rollup, name, policy } = measurement;
  const startMs = table.era * ERA_S * MS_PER_S;
  const backlog = name === MEASUREMENTS.reading && isRollupPolicy(policy) ? policy.database.backlog : undefined;
  const states = rollup === undefined ? rollupsOf(measurement) : [];
  const watchers = backlog === undefined ? states : [...states, backlog];
  const untilMs = rollup ? Number.POSITIVE_INFINITY : Math.max(...watchers.map((one) => one.watchedUntilMs));
  table.watch((untilMs - startMs) * NS_PER_MS, (offsetNs, series) => {
    // Rounding must not move the last nanosecond of a minute into the next one.
    const atMs = startMs + (offsetNs - (offsetNs % NS_PER_MS)) / NS_PER_MS;
    rollup?.noteRolledUp(atMs);
    backlog?.note(atMs, rollup ? undefined : series);
    for (const state of states) state.noteMeasured(atMs);
  });
}

/** Updates which writes the in-memory tables report to the rollup backlog. Call after the backlog has shrunk. */
export function watchAll({ policies }: DatabaseRecord): void {
  for (const { measurements } of policies.values()) {
    const measurement = measurements.get(MEASUREMENTS.reading);
    if (measurement !== undefined) for (const table of measurement.tables.values()) watch(table, measurement);
  }
}
