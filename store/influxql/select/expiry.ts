import type { SelectStatement } from '../ast.ts';
import { TIME_MIN_NS } from '../plan/index.ts';
import { type Options, optionsWithin, type Run, rangeWithin, readingRange } from './options.ts';
import { viewsAt } from './warnings.ts';
import { windowOf } from './windows.ts';

/**
 * The time from which a statement's views still have all the readings that it needs; TIME_MIN_NS if none has expired. A window that has
 * lost some would show a wrong figure, so it is skipped unless it is the last.
 */
export async function completeSince(statement: SelectStatement, options: Options, run: Run): Promise<bigint> {
  const times: bigint[] = [];
  const range = rangeWithin(readingRange(statement, options), run);
  const outer = { ...options, ...range };
  for (const source of statement.sources) {
    if (source.type === 'subquery')
      times.push(await completeSince(source.statement, optionsWithin(source.statement, outer, run.context), run));
    else
      for (const { view, series } of viewsAt(source, options, run))
        for (const one of series) times.push((await view.computed.completeSince?.(one, range)) ?? TIME_MIN_NS);
  }
  const sinceNs = times.reduce((a, b) => (a > b ? a : b), TIME_MIN_NS);
  if (sinceNs === TIME_MIN_NS) return sinceNs;
  const { endNs } = windowOf(options, sinceNs - 1n);
  return endNs < options.toNs && endNs < run.context.nowNs ? endNs : sinceNs;
}
