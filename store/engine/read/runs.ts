import type { Run } from '../columns.ts';
import { ERA_NS, type EraTime, offsetIn } from '../era.ts';
import { mergeRuns } from './merge.ts';
import { between } from './search.ts';

/** A chunk or table that may hold points of the series; read lazily. */
export interface Source {
  readonly era: number;
  /** Inclusive bounds of the source's timestamps. */
  readonly firstNs: number;
  readonly lastNs: number;
  /** Greater for later writes. */
  readonly generation: number;
  /** May omit the points before `fromNs`. */
  read(fromNs?: number): Run[];
}

export interface RunRange {
  /** Both ends are inclusive. */
  from: EraTime;
  to: EraTime;
  isDescending: boolean;
}

interface Held {
  generation: number;
  run: Run;
}

/**
 * Yields one series' points as non-overlapping runs in time order. Sources are read in order of their start, so points before the
 * next source's start are final and can be yielded. Runs are copied only where sources overlap.
 */
export function* readRuns(sources: readonly Source[], range: RunRange): Generator<Run> {
  const { from, to, isDescending } = range;
  const wanted = sources.filter(
    ({ era, firstNs, lastNs }) => firstNs <= offsetIn(era, to) && lastNs >= offsetIn(era, from),
  );
  const order = isDescending ? latestFirst : earliestFirst;
  // Sources are usually in order, and sorting even a short array is slow.
  if (wanted.some((source, at) => at > 0 && order(wanted[at - 1] as Source, source) > 0)) wanted.sort(order);
  let held: Held[] = [];
  for (let index = 0; index < wanted.length; index++) {
    const source = wanted[index] as Source;
    for (const run of source.read(offsetIn(source.era, from)))
      hold(held, source.generation, between(run, offsetIn(source.era, from), offsetIn(source.era, to)));
    const next = wanted[index + 1];
    const only = held.length === 1 ? held[0]?.run : undefined;
    if (next?.era !== source.era || (only && !isDescending && (only.timesNs[only.to - 1] as number) < next.firstNs)) {
      if (only) yield only;
      else yield* settle(held, isDescending);
      held = [];
      continue;
    }
    const settled: Held[] = [];
    const open: Held[] = [];
    for (const { generation, run } of held) {
      const [done, rest] = isDescending
        ? [between(run, next.lastNs + 1, ERA_NS), between(run, 0, next.lastNs)]
        : [between(run, 0, next.firstNs - 1), between(run, next.firstNs, ERA_NS)];
      hold(settled, generation, done);
      hold(open, generation, rest);
    }
    held = open;
    yield* settle(settled, isDescending);
  }
}

const earliestFirst = (a: Source, b: Source): number => a.era - b.era || a.firstNs - b.firstNs;
const latestFirst = (a: Source, b: Source): number => b.era - a.era || b.lastNs - a.lastNs;

function hold(held: Held[], generation: number, run: Run): void {
  if (run.from < run.to) held.push({ generation, run });
}

function* settle(held: Held[], isDescending: boolean): Generator<Run> {
  if (held.length <= 1) {
    for (const { run } of held) yield run;
    return;
  }
  held.sort((a, b) => firstOf(a.run) - firstOf(b.run));
  const clusters: Held[][] = [];
  let lastNs = Number.NEGATIVE_INFINITY;
  for (const each of held) {
    if (firstOf(each.run) <= lastNs) (clusters.at(-1) as Held[]).push(each);
    else clusters.push([each]);
    lastNs = Math.max(lastNs, each.run.timesNs[each.run.to - 1] as number);
  }
  if (isDescending) clusters.reverse();
  for (const cluster of clusters) {
    if (cluster.length === 1) yield (cluster[0] as Held).run;
    else yield mergeRuns(cluster.sort((a, b) => a.generation - b.generation).map(({ run }) => run));
  }
}

function firstOf(run: Run): number {
  return run.timesNs[run.from] as number;
}
