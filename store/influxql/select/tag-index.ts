import { getOrCreate } from '../../../core/collections/index.ts';
import type { Measurement, Series } from '../../engine/index.ts';
import type { Expr } from '../ast.ts';
import { tagKeysIn } from '../sources.ts';
import { isTag } from './condition.ts';
import type { FieldReader } from './field-reader.ts';

/** Cached by tag and value. Series lists are immutable, so entries never go stale. */
const indexes = new WeakMap<readonly Series[], Map<string, Map<string, Series[]>>>();

/** A regular expression for one exact text, as Grafana writes for a variable's value. */
const EXACT = /^\^((?:[\w -]|\\[./-])+)\$$/;

/** The series that may match the condition, in order, narrowed by an index for `tag = 'text'` and `tag =~ /^text$/`. */
export function candidatesOf(measurement: Measurement, expr: Expr | undefined, fields: FieldReader): readonly Series[] {
  const all = measurement.series();
  if (expr?.type !== 'binary') return all;
  const { op, left, right } = expr;
  if (op === 'AND') {
    const [a, b] = [candidatesOf(measurement, left, fields), candidatesOf(measurement, right, fields)];
    return a.length <= b.length ? a : b;
  }
  const exact = op === '=~' && right.type === 'regex' ? EXACT.exec(right.regex.pattern())?.[1] : undefined;
  const value = op === '=' && right.type === 'string' ? right.value : exact?.replaceAll('\\', '');
  if (!value || !isTag(left, fields)) return all;
  return tagKeysIn(all).includes(left.name) ? (indexFor(all, left.name).get(value) ?? []) : [];
}

function indexFor(all: readonly Series[], tag: string): Map<string, Series[]> {
  const known = indexes.get(all) ?? new Map<string, Map<string, Series[]>>();
  indexes.set(all, known);
  return getOrCreate(known, tag, () => Map.groupBy(all, (series) => series.tags.get(tag) ?? ''));
}
