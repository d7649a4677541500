import { clockFaults, clockRows, masterOf, type NamedClock } from '../../../core/protocol/index.ts';
import type { TimeOverview } from './types.ts';

/** Clock sync status of the reachable gateways; null if none takes part. */
export function timeOf(clocks: readonly NamedClock[]): TimeOverview | null {
  const rows = clockRows(clocks);
  if (rows.length === 0) return null;
  const master = masterOf(clocks);
  return {
    master: master === undefined ? null : { id: master.id, term: master.time.term, round: master.time.round },
    reference: master?.time.reference ?? null,
    lastAverage: master?.time.lastAverage,
    rows: rows.map((row) => ({ ...row, systemOffsetMs: -clocks.find(({ id }) => id === row.id)!.time!.aheadOfWallMs })),
    faults: clockFaults(clocks),
  };
}
