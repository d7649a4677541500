import { compareBytes } from '../../core/inputs/line-protocol/index.ts';
import type { Measurement } from '../engine/index.ts';
import type { Expr } from './ast.ts';
import type { QueryContext } from './context.ts';
import { refsOf } from './expression.ts';
import { Reader } from './reader.ts';
import { bindCondition, FieldReader, NO_TAGS, prefetched } from './select/index.ts';

/** The sorted keys of the series with a matching point in the range. Throws QUERY_LIMIT. */
export async function seriesWithPoints(
  measurements: readonly Measurement[],
  where: Expr | undefined,
  range: { fromNs: bigint; toNs: bigint },
  context: QueryContext,
): Promise<string[]> {
  const reader = new Reader(context);
  const keys = new Set<string>();
  for (const measurement of measurements) {
    const fields = new FieldReader(measurement);
    for (const ref of refsOf(where)) fields.columnOf(ref);
    const members = measurement.series().flatMap((series) => {
      const condition = bindCondition(where, series, fields);
      return condition === false ? [] : [{ series, condition, tags: NO_TAGS }];
    });
    const first = { ...range, descending: false, rowsMax: 1 };
    for await (const { series, condition } of prefetched(measurement, members, (one) => [one], fields.fields, first)) {
      await reader.scan(measurement, series, {
        ...range,
        fields: condition === true ? [] : fields.fields,
        isDescending: false,
        rowsExpected: 1,
        onRow(row) {
          if (condition === true || condition(row)) keys.add(series.key);
          return !keys.has(series.key);
        },
      });
      measurement.release?.(series);
    }
  }
  return [...keys].sort(compareBytes);
}
