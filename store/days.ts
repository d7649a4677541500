import type { Clock } from '../core/base/time/index.ts';
import { type DaySummary, Placement, partOf, type StoreDays } from '../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../core/protocol/index.ts';
import type { StoreProcessConfig } from './config.ts';
import type { DaysRequest, Engine } from './engine/index.ts';

export type ReadDays = (request: Partial<DaysRequest> & { isSummed?: boolean }) => Promise<StoreDays>;

/**
 * Returns a reader of this store's per-day summaries. In a store group, a day has a separate summary for each set of owners (the stores
 * that keep a series).
 */
export function daysReader(engine: Engine, { database, group }: StoreProcessConfig, clock: Clock): ReadDays {
  const placed = group && new Placement(group);
  const names = group?.members.map(({ name }) => name) ?? [];
  const owners = placed?.parts.map((part) =>
    placed
      .ownersOf(part)
      .map((at) => names[at] as string)
      .sort(),
  );
  const own = { member: group?.name ?? '', members: names.length || 1 };
  const placement = JSON.stringify([names.toSorted(), placed?.copies ?? 1, group?.placedBy]);
  return async ({ measurement = MEASUREMENTS.reading, isSummed, ...rest }) => {
    const ownersOf: DaysRequest['ownersOf'] = ({ tags }) =>
      owners?.[partOf(measurement, tags.get(group?.placedBy ?? ''))] ?? [];
    const request = { database, measurement, isHashed: false, nowMs: clock.wallMs(), placement, ownersOf, ...rest };
    const days = { ...own, placement, ...(await engine.days.read(request)) };
    // Only a lone store adds up its days, since the replicas in a group must be compared day by day.
    return isSummed && own.members === 1 ? { ...days, summaries: sumBySite(days.summaries) } : days;
  };
}

function sumBySite(summaries: DaySummary[]): DaySummary[] {
  const sums = new Map<string, DaySummary>();
  for (const one of summaries) {
    const sum = sums.getOrInsertComputed(one.site, () => ({ ...one, rows: 0, points: 0, numbered: 0, hash: 0 }));
    sum.rows += one.rows;
    sum.points += one.points;
    sum.numbered += one.numbered;
  }
  return [...sums.values()];
}
