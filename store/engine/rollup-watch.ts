import { ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import type { MeasurementRecord } from './catalogue/index.ts';
import { ERA_S } from './era.ts';
import type { HeadTable } from './head/index.ts';
import type { RollupState } from './rollup-state.ts';

const MS_PER_S = 1_000;
const NS_PER_MS = 1_000_000;

/** What is known of the rollups of a measurement, level by level; it is kept with the measurements of the same name that hold them. */
export function rollupsOf({ name, policy }: MeasurementRecord): RollupState[] {
  return ROLLUP_LEVELS.flatMap((level) => policy.database.policies.get(level)?.measurements.get(name)?.rollup ?? []);
}

/**
 * Has a table tell of rows that may change what is known: all rows of rollups, and readings of times for which there are some. Readings mostly
 * are of now, so that all it costs them is a comparison.
 */
export function watch(table: HeadTable, measurement: MeasurementRecord): void {
  const { rollup } = measurement;
  const startMs = table.era * ERA_S * MS_PER_S;
  if (rollup !== undefined) {
    table.watch(Number.POSITIVE_INFINITY, (offsetNs) => rollup.noteRolledUp(startMs + offsetNs / NS_PER_MS));
    return;
  }
  const states = rollupsOf(measurement);
  const untilMs = Math.max(...states.map(({ watchedUntilMs }) => watchedUntilMs));
  table.watch((untilMs - startMs) * NS_PER_MS, (offsetNs) => {
    for (const state of states) state.noteMeasured(startMs + offsetNs / NS_PER_MS);
  });
}
