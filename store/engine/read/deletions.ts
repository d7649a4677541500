import type { Run } from '../columns.ts';
import { ERA_NS, type EraTime, offsetIn } from '../era.ts';
import { between } from './search.ts';

/** Points that were deleted: those of the series between two stamps that were written up to a generation. */
export interface Deletion {
  id: number;
  measurement: number;
  series: ReadonlySet<number>;
  /** Both ends belong to it. */
  from: EraTime;
  to: EraTime;
  generation: number;
}

/** What the deletions leave of a run of that generation. One pass, since correcting a clock can add thousands. */
export function withoutDeleted(run: Run, series: number, generation: number, deletions: readonly Deletion[]): Run[] {
  if (deletions.length === 0) return [run];
  const ranges = deletions
    .filter((deletion) => generation <= deletion.generation && deletion.series.has(series))
    .map(({ from, to }) => ({ firstNs: offsetIn(run.era, from), lastNs: offsetIn(run.era, to) }))
    .sort((one, other) => one.firstNs - other.firstNs);
  const left: Run[] = [];
  let fromNs = 0;
  for (const { firstNs, lastNs } of ranges) {
    if (firstNs > fromNs) left.push(between(run, fromNs, firstNs - 1));
    fromNs = Math.max(fromNs, lastNs + 1);
  }
  left.push(between(run, fromNs, ERA_NS));
  return left.filter(({ from, to }) => from < to);
}

/** Whether the deletions leave nothing of a series between two stamps of an era. */
export function isDeleted(
  { era, firstNs, lastNs }: { era: number; firstNs: number; lastNs: number },
  series: number,
  generation: number,
  deletions: readonly Deletion[],
): boolean {
  return deletions.some(
    (deletion) =>
      generation <= deletion.generation &&
      deletion.series.has(series) &&
      offsetIn(era, deletion.from) <= firstNs &&
      offsetIn(era, deletion.to) >= lastNs,
  );
}
