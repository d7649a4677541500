import { type Column, ColumnBuilder, type Run } from '../columns.ts';

/** Merges overlapping runs of one series, given oldest write first. For duplicate timestamps, each field's last write wins. */
export function mergeRuns(runs: readonly Run[]): Run {
  const most = runs.reduce((sum, run) => sum + run.to - run.from, 0);
  const timesNs = new Float64Array(most);
  /** For each input run and output row: 1 + the input row with that timestamp, or 0 if there is none. */
  const rows = runs.map(() => new Uint32Array(most));
  const heads = runs.map((run) => run.from);
  let count = 0;
  for (;;) {
    let next = Number.POSITIVE_INFINITY;
    for (let index = 0; index < runs.length; index++) {
      const run = runs[index] as Run;
      const head = heads[index] as number;
      if (head < run.to && (run.timesNs[head] as number) < next) next = run.timesNs[head] as number;
    }
    if (next === Number.POSITIVE_INFINITY) break;
    timesNs[count] = next;
    for (let index = 0; index < runs.length; index++) {
      const run = runs[index] as Run;
      const head = heads[index] as number;
      if (head >= run.to || run.timesNs[head] !== next) continue;
      (rows[index] as Uint32Array)[count] = head + 1;
      heads[index] = head + 1;
    }
    count++;
  }
  const columns = new Map<number, Column | undefined>();
  return {
    era: (runs[0] as Run).era,
    timesNs,
    from: 0,
    to: count,
    column(place) {
      if (!columns.has(place)) columns.set(place, mergeColumn(runs, rows, count, place));
      return columns.get(place);
    },
  };
}

function mergeColumn(
  runs: readonly Run[],
  rows: readonly Uint32Array[],
  count: number,
  place: number,
): Column | undefined {
  let merged: ColumnBuilder | undefined;
  for (const [index, run] of runs.entries()) {
    const source = run.column(place);
    if (source === undefined) continue;
    merged ??= new ColumnBuilder(count);
    const own = rows[index] as Uint32Array;
    for (let at = 0; at < count; at++) {
      const row = own[at] as number;
      if (row > 0) merged.set(at, source, row - 1);
    }
  }
  return merged;
}
