import { MEASUREMENTS } from '../core/protocol/index.ts';
import { Placement, partOf, type StoreDays } from '../core/store-client/index.ts';
import type { Clock } from '../core/time/index.ts';
import type { StoreProcessConfig } from './config.ts';
import type { DaysRequest, Engine } from './engine/index.ts';

export type ReadDays = (request: Partial<DaysRequest>) => Promise<StoreDays>;

/** Reads this store's day summaries, divided by the owners that its group gives each series. */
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
  return async ({ measurement = MEASUREMENTS.reading, ...rest }) => {
    const ownersOf: DaysRequest['ownersOf'] = ({ tags }) =>
      owners?.[partOf(measurement, tags.get(group?.placedBy ?? ''))] ?? [];
    const request = { database, measurement, isHashed: false, nowMs: clock.wallMs(), placement, ownersOf, ...rest };
    return { ...own, placement, ...(await engine.days.read(request)) };
  };
}
