import { byKey, cachedFold, type Measurement, type Series } from '../../engine/index.ts';
import type { Expr } from '../ast.ts';
import { tagKeysIn } from '../sources.ts';
import { isTag } from './condition.ts';
import type { FieldReader } from './field-reader.ts';

/** The series by a tag's value. A single series needs no array. */
const indexFor = cachedFold(
  () => new Map<string | undefined, Series | Series[]>(),
  (index, series, tag) => {
    const value = series.tags.get(tag);
    const known = index.get(value);
    if (Array.isArray(known)) known.push(series);
    else index.set(value, known === undefined ? series : [known, series]);
  },
);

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
  return value && isTag(left, fields) ? seriesWithTag(all, left.name, value) : all;
}

export function seriesWithTag(all: readonly Series[], tag: string, value: string): readonly Series[] {
  const found = tagKeysIn(all).includes(tag) ? indexFor(all, tag).get(value) : undefined;
  if (!Array.isArray(found)) return found === undefined ? [] : [found];
  return found.length === all.length ? all : found.sort(byKey).slice();
}
