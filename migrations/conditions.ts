import { parseExpression } from '../core/protocol/expression/index.ts';
import type { Stored } from './json.ts';

/*
 * Up to 0.7.0, a condition of three words was a metric, an operator and a constant, whatever signs the words had. So `a+b > 1` read a metric
 * named `a+b`, and the sum was stored as `(a+b > 1)`. Such a word now needs quotes.
 */

const THREE_WORDS = /^\s*("[^"]*"|'[^']*'|[^\s<>=!"']+)\s*([<>=!]=|[<>=])\s*("[^"]*"|'[^']*'|[^\s<>=!"']+)\s*$/;
const LIMIT = /^(?:[-+−]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?|@\p{L}[\p{L}\p{N}_]*)$/iu;
const SIGNS = /^(?!["'])(?:-|.*[`()@+*^&|?])/;

/** Whether today's grammar can read it, and finds a metric in it. */
function isReadable(when: string): boolean {
  try {
    return parseExpression(when, 'condition').references.some(({ attribute }) => !attribute);
  } catch {
    return false;
  }
}

function quoted(when: string): string {
  const [, name = '', operator = '', value = ''] = THREE_WORDS.exec(when) ?? [];
  const isEquality = /^[=!]/.test(operator);
  const isText = isEquality && !/^[-+−]?[\d.]/.test(value);
  const isFormula = name.startsWith('(') && value.endsWith(')') && isReadable(when);
  if (isFormula || !(isText || LIMIT.test(value))) return when;
  const [left, right] = [name, value].map((word, at) =>
    SIGNS.test(word) && (at === 0 || isText) ? `"${word}"` : word,
  );
  return left === name && right === value ? when : `${left} ${operator} ${right}`;
}

/** Migrates the conditions of an alert rule or an automation. `syntax` tells today's `abs(t) > 5` from the same text of an old rule. */
export function editConditions(rule: Stored): void {
  if (rule.syntax !== undefined) return;
  for (const key of ['when', 'until']) rule[key] &&= quoted(rule[key]);
  rule.syntax = 2;
}

/** Migrates the copies of a rule's conditions in a record without `syntax`, if they cannot be read as they are, as `P(W) > 1` cannot. */
export function editConditionCopies(record: Stored): void {
  for (const key of ['when', 'until']) {
    const text = record[key] && quoted(record[key]);
    if (text !== record[key] && !isReadable(record[key])) record[key] = text;
  }
}
