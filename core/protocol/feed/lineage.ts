import { z } from 'zod';

/*
 * A broker's journal (its message log) forks when it is restored from a backup: new records get positions that other records already had.
 * To detect this, each start of a broker begins a run with a random id, like a term in Raft's log matching (Ongaro & Ousterhout 2014,
 * §5.3). If the same run wrote a position in two journals, they are equal up to there.
 */
const RUNS_MAX = 32;
const position = z.int().nonnegative();

/** Identifies the history of a journal's records before the position `end`. */
export const lineageSchema = z.object({
  end: position,
  /** The id and first position of the latest runs, oldest first. Absent for a copy or checkpoint that was saved without them. */
  runs: z
    .array(z.tuple([z.string().max(16), position]))
    .max(RUNS_MAX)
    .optional(),
});
export type Lineage = z.infer<typeof lineageSchema>;
export type Runs = NonNullable<Lineage['runs']>;

/** The id of the run that wrote the record before `end`, if known. */
export function runBefore(runs: Runs | undefined, end: number): string | undefined {
  return runs?.findLast(([, from]) => from < end)?.[0];
}

/** Whether two journals have certainly diverged, so that neither is a prefix of the other. */
export function isForked(a: Lineage | undefined, b: Lineage | undefined): boolean {
  const end = Math.min(a?.end ?? 0, b?.end ?? 0);
  const [one, other] = [runBefore(a?.runs, end), runBefore(b?.runs, end)];
  return one !== undefined && other !== undefined && one !== other;
}

/**
 * Shortens a lineage to its last run, to keep feed requests and responses small. `isForked` can still compare the result with a full
 * lineage that ends at the same position or later.
 */
export function tipOf(lineage: Lineage | undefined): Lineage | undefined {
  return lineage && { end: lineage.end, runs: lineage.runs?.filter(([, from]) => from < lineage.end).slice(-1) };
}

/** Joins two lists of runs, dropping those in `earlier` that start at or after the first run in `later`. Keeps the newest RUNS_MAX. */
export function appendRuns(earlier: Runs, later: Runs): Runs {
  return [...earlier.filter(([, from]) => from < (later[0]?.[1] ?? 0)), ...later].slice(-RUNS_MAX);
}

/** The longer of two lineages that are not forked. `next` may have been shortened by `tipOf`. */
export function extendLineage(known: Lineage | undefined, next: Lineage | undefined): Lineage | undefined {
  if (next?.runs === undefined || next.end < (known?.end ?? 0)) return known;
  return { end: next.end, runs: appendRuns(known?.runs ?? [], next.runs) };
}
