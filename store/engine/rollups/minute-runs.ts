import { ROLLUP_PARTS } from '../../../core/protocol/index.ts';
import type { Column, Run } from '../columns.ts';
import { ERA_NS } from '../era.ts';
import { between } from '../read/index.ts';
import { finite, MINUTE_NS } from './summaries.ts';

/** The number of readings to summarize at once. It is small because a paged query discards the minutes beyond its page. */
const SLICE_ROWS = 2_048;

/** For a rollup field's id: the id of the raw field, and the index in ROLLUP_PARTS. */
export type OriginOf = (place: number) => [raw: number, part: number] | undefined;

const minuteOf = (atNs: number): number => Math.floor(atNs / MINUTE_NS) * MINUTE_NS;

/** Turns runs of readings into runs of their minute rollups, in the same order. */
export function* minuteRuns(runs: Iterable<Run>, isDescending: boolean, originOf: OriginOf): Generator<Run> {
  let held: Run[] = [];
  let edgeNs = 0;
  const flush = (): Run => minutesOf(isDescending ? held.reverse() : held, originOf);
  for (let rest of runs) {
    while (rest.from < rest.to) {
      const { era, timesNs, from, to } = rest;
      // `held` collects the readings up to the minute at `edgeNs`. That minute may continue in the next run, so summarize `held` only once
      // the next reading belongs to another minute.
      if (held[0]?.era !== era || minuteOf(timesNs[isDescending ? to - 1 : from] as number) !== edgeNs) {
        if (held.length > 0) yield flush();
        const row = isDescending ? Math.max(from, to - SLICE_ROWS) : Math.min(to, from + SLICE_ROWS) - 1;
        [held, edgeNs] = [[], minuteOf(timesNs[row] as number)];
      }
      const [near, far] = splitAt(rest, isDescending ? edgeNs : edgeNs + MINUTE_NS, isDescending);
      held.push(near);
      rest = far;
    }
  }
  if (held.length > 0) yield flush();
}

/** The rows before a time and the rest, in scan order. */
export function splitAt(run: Run, atNs: number, isDescending: boolean): [Run, Run] {
  const [early, late] = [between(run, 0, atNs - 1), between(run, atNs, ERA_NS)];
  return isDescending ? [late, early] : [early, late];
}

function minutesOf(runs: readonly Run[], originOf: OriginOf): Run {
  const starts: number[] = [];
  let endNs = 0;
  for (const { timesNs, from, to } of runs) {
    for (let row = from; row < to; row++) {
      if ((timesNs[row] as number) < endNs) continue;
      endNs = minuteOf(timesNs[row] as number) + MINUTE_NS;
      starts.push(endNs - MINUTE_NS);
    }
  }
  const timesNs = new Float64Array(starts);
  const metrics = new Map<number, Column[]>();
  const column = (place: number): Column | undefined => {
    const origin = originOf(place);
    return origin && metrics.getOrInsertComputed(origin[0], () => partsOf(runs, origin[0], timesNs))[origin[1]];
  };
  return { era: (runs[0] as Run).era, timesNs, from: 0, to: starts.length, column };
}

/** One metric's columns, in the order of ROLLUP_PARTS. They share an array, since allocating one is slow. */
function partsOf(runs: readonly Run[], place: number, startsNs: Float64Array): Column[] {
  if (runs.every((run) => run.column(place) === undefined)) return [];
  const { length } = startsNs;
  const all = new Float64Array(ROLLUP_PARTS.length * length).fill(Number.NaN);
  const [count, min, max, last] = [length, 2 * length, 3 * length, 4 * length];
  let at = 0;
  for (const run of runs) {
    const [values, { timesNs, to }] = [run.column(place)?.values, run];
    for (let row = run.from; values !== undefined && row < to; row++) {
      const value = values[row] as number;
      if (Number.isNaN(value)) continue;
      while ((timesNs[row] as number) >= (startsNs[at] as number) + MINUTE_NS) at++;
      const isFirst = Number.isNaN(all[count + at]);
      all[at] = isFirst ? value : (all[at] as number) + value;
      all[count + at] = isFirst ? 1 : (all[count + at] as number) + 1;
      // Adding 0 turns -0 into 0, as in a written rollup.
      if (isFirst || value < (all[min + at] as number)) all[min + at] = value + 0;
      if (isFirst || value > (all[max + at] as number)) all[max + at] = value + 0;
      all[last + at] = value + 0;
    }
  }
  for (let row = 0; row < length; row++) if (!Number.isNaN(all[row])) all[row] = finite(all[row] as number);
  return ROLLUP_PARTS.map((_, part) => ({ values: all.subarray(part * length, (part + 1) * length) }));
}
