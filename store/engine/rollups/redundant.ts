import { bucketStart, HOUR_MS, type Span } from '../../../core/base/time/index.ts';
import type { ParsedLine } from '../../../core/inputs/line-protocol/index.ts';
import type { Run } from '../columns.ts';
import { toEraTime } from '../era.ts';
import { between } from '../read/index.ts';
import type { Measurement, Series } from '../types.ts';
import { runsIn } from './summaries.ts';

export type IsRedundant = (series: Series, line: ParsedLine, timeNs: bigint) => boolean;

/**
 * Returns a predicate for incoming minute rollups that can be computed from the readings and need not be stored, so that a copy of a store
 * is no larger than the original. It is false throughout an hour that already has a stored minute. The predicate caches what it reads, so
 * use it for one synchronous pass over a write's lines, and store every line for which it is false.
 */
export function redundantIn(minutes: Measurement): IsRedundant {
  const hours = new Map<string, Run[]>();
  return (series, { names, values }, timeNs) => {
    if (minutes.find(series.key) !== series) return false;
    const startMs = bucketStart(Number(timeNs / 1_000_000n), HOUR_MS);
    const runs = hours.getOrInsertComputed(`${series.id} ${startMs}`, () => {
      const hour: Span = [startMs, startMs + HOUR_MS];
      const [stored] = runsIn(minutes.stored ?? minutes, series, hour);
      return stored === undefined ? [...runsIn(minutes, series, hour)] : [];
    });
    const { offsetNs } = toEraTime(timeNs);
    const row = runs.map((run) => between(run, offsetNs, offsetNs)).find(({ from, to }) => from < to);
    const computed = (name: string) => row?.column(minutes.fields.get(name)?.id ?? -1)?.values[row.from];
    if (names.every((name, at) => computed(name) === Number(values[at]))) return true;
    runs.length = 0;
    return false;
  };
}
