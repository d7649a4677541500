import type { Run } from '../columns.ts';
import { ERA_NS, type EraTime, offsetIn } from '../era.ts';
import { between } from './search.ts';

/** A tombstone: deletes the series' points in a time range from the batches and files numbered up to `generation`. */
export interface Deletion {
  id: number;
  measurement: number;
  series: ReadonlySet<number>;
  /** Both ends are inclusive. */
  from: EraTime;
  to: EraTime;
  generation: number;
}

/** Removes deleted points from a run. It uses one pass, since a clock correction can add thousands of deletions. */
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

/** The share of a chunk's time span and range of series ids that a deletion covers. */
export function deletedShare(
  { era, firstNs, lastNs }: { era: number; firstNs: number; lastNs: number },
  [first, last]: [number, number],
  { series, from, to }: Deletion,
): number {
  if (first === last && !series.has(first)) return 0;
  const coveredNs = Math.min(lastNs, offsetIn(era, to)) - Math.max(firstNs, offsetIn(era, from)) + 1;
  if (coveredNs <= 0) return 0;
  const count = first === last ? 1 : [...series].filter((id) => id >= first && id <= last).length;
  return (coveredNs / (lastNs - firstNs + 1)) * (count / (last - first + 1));
}

/** Whether one deletion covers the whole span of the series. */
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
