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

/** What the deletions leave of a run of that generation. */
export function withoutDeleted(run: Run, series: number, generation: number, deletions: readonly Deletion[]): Run[] {
  let left = [run];
  for (const deletion of deletions) {
    if (generation > deletion.generation || !deletion.series.has(series)) continue;
    const firstNs = offsetIn(run.era, deletion.from);
    const lastNs = offsetIn(run.era, deletion.to);
    left = left.flatMap((each) => [between(each, 0, firstNs - 1), between(each, lastNs + 1, ERA_NS)]);
    left = left.filter(({ from, to }) => from < to);
  }
  return left;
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
