import { getOrCreate } from '../../../core/collections/index.ts';
import type { Measurement, Series } from '../../engine/index.ts';
import type { Expr } from '../ast.ts';
import { isTag } from './condition.ts';
import type { FieldReader } from './field-reader.ts';

/** Cached by tag and value. Series lists are immutable, so entries never go stale. */
const indexes = new WeakMap<readonly Series[], Map<string, Map<string, Series[]>>>();

/** The series that may match the condition, in order, narrowed by an index for `tag = 'text'`. */
export function candidatesOf(
  measurement: Measurement,
  condition: Expr | undefined,
  fields: FieldReader,
): readonly Series[] {
  const all = measurement.series();
  const wanted = wantedTag(condition, fields);
  if (wanted === undefined) return all;
  return indexFor(all, wanted.tag).get(wanted.value) ?? [];
}

/** Finds a `tag = 'text'` term that the index can serve. An empty string cannot use it, since it also matches a missing tag. */
function wantedTag(expr: Expr | undefined, fields: FieldReader): { tag: string; value: string } | undefined {
  if (expr?.type !== 'binary') return undefined;
  const { op, left, right } = expr;
  if (op === 'AND') return wantedTag(left, fields) ?? wantedTag(right, fields);
  if (op !== '=' || right.type !== 'string' || right.value === '' || !isTag(left, fields)) return undefined;
  return { tag: left.name, value: right.value };
}

function indexFor(all: readonly Series[], tag: string): Map<string, Series[]> {
  const known = indexes.get(all) ?? new Map<string, Map<string, Series[]>>();
  indexes.set(all, known);
  return getOrCreate(known, tag, () => Map.groupBy(all, (series) => series.tags.get(tag) ?? ''));
}
