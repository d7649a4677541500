import { LatticeError, type Part, phrase } from '../../../../core/base/errors/index.ts';
import { ALERT_CONDITIONS } from '../../../../core/protocol/index.ts';
import { NUMBER } from '../../../../core/protocol/units/attributes.ts';
import { OWN_LIMIT } from '../../../../core/protocol/units/conditions.ts';
import { type Comparison, comparable, isEquality, OPERATORS } from './comparison.ts';
import { ownThreshold, parseThreshold, simpleThreshold, type Threshold } from './threshold.ts';

export type Condition =
  | Threshold
  | ({ kind: 'disk' } & Comparison)
  | { kind: 'anomaly'; metric: string | undefined }
  | { kind: (typeof PHRASES)[number] };

interface Token {
  text: string;
  at: number;
  end: number;
  isQuoted: boolean;
}

const TOKEN = /"([^"]*)"|'([^']*)'|[<>=!]+|[^\s<>=!"']+|\S/g;
const PHRASES = [
  'silent',
  'node down',
  'readings dropped',
  'store unreachable',
  'automation fault',
  'site silent',
  'site alert',
] as const;
const DISK_PERCENT = 90;

const FORMULA_LIKE = /\b(?:and|or|not|any|battery +low)\b|&&|\|\||[()`@]|\s[-+*/^]\s/i;

/** Parses a rule's condition. Throws ALERT_RULE_INVALID, with a caret under the fault. */
export function parseCondition(given: string): Condition {
  const text = given.replace(/\p{Cc}/gu, ' ');
  try {
    // The simple syntax comes first, so that `probe-1 > 5` is no subtraction, and `mode == eco` compares with a text.
    return parseSimple(text);
  } catch (simpleError) {
    try {
      return parseThreshold(text);
    } catch (error) {
      throw FORMULA_LIKE.test(text) ? error : simpleError;
    }
  }
}

/**
 * The simple syntax reads `abs(t) > 5` and `t@outside > 5` as a metric of that name. Puts such a condition in parentheses, which
 * makes it a formula, unless a device does report that metric.
 */
export function clarifiedWhen(when: string, isReported: (metric: string) => boolean): string {
  const condition = parseCondition(when);
  const metric = condition.kind === 'threshold' && condition.isSimple ? condition.inputs[0]?.metric : undefined;
  if (metric === undefined || !/[(@+*^`!]/.test(metric) || /^\s*["']/.test(when) || isReported(metric)) return when;
  try {
    parseThreshold(`(${when})`);
    return `(${when.trim()})`;
  } catch {
    return when;
  }
}

function parseSimple(text: string): Condition {
  const tokens = [...text.matchAll(TOKEN)].map((match): Token => {
    const quoted = match[1] ?? match[2];
    const [at, end] = [match.index, match.index + match[0].length];
    return { text: quoted ?? match[0], at, end, isQuoted: quoted !== undefined };
  });
  const fail = (token: Token | undefined, problem: string | Part[]): never => {
    const { at, end } = token ?? { at: text.trimEnd().length + 1, end: text.trimEnd().length + 2 };
    throw new LatticeError(
      'ALERT_RULE_INVALID',
      phrase`${problem}\n  ${text}\n  ${' '.repeat(at)}${'^'.repeat(end - at)}\n`,
    );
  };
  const [first, second, third, extra] = tokens;
  const stray = tokens.find((token) => !token.isQuoted && /^["']$/.test(token.text));
  if (stray !== undefined) fail(stray, 'This quote is not closed.');
  const words = tokens.map((token) => (token.isQuoted ? '"' : token.text.toLowerCase())).join(' ');
  const kind = PHRASES.find((each) => each === words);
  if (kind !== undefined) return { kind };
  if (words === 'disk filling') return { kind: 'disk', operator: '>', limit: DISK_PERCENT };
  if (first === undefined || first.text === '' || isOperatorLike(first)) return fail(first, 'Expected a metric name.');
  if (second === undefined || !isOperatorLike(second)) {
    if (/^anomaly\b/.test(words) && first.text.length === 'anomaly'.length) {
      return third === undefined ? { kind: 'anomaly', metric: second?.text } : fail(third, 'Expected one metric.');
    }
    if (words.startsWith('silent '))
      fail(second, phrase`Give the duration separately${{ advice: ", as in --when silent --for '10m'" }}.`);
    if (tokens.some(isOperatorLike)) fail(second, 'Expected a comparison. Quote a metric name that has spaces.');
    return fail(second, `Expected a comparison. Conditions: ${ALERT_CONDITIONS.map(({ when }) => when).join(', ')}.`);
  }
  const operator = OPERATORS.find((each) => each === (second.text === '=' ? '==' : second.text));
  if (operator === undefined) return fail(second, `Expected one of ${OPERATORS.join(' ')}.`);
  if (third === undefined || isOperatorLike(third)) return fail(third, 'Expected a value.');
  if (extra !== undefined) fail(extra, 'Expected nothing after the value.');
  if (words.startsWith('disk ') && third.text.endsWith('%')) {
    const limit = Number(third.text.slice(0, -1));
    if (!operator.startsWith('>')) fail(second, 'Expected > or >=; the limit is the share of the disk in use.');
    return limit > 0 && limit < 100 ? { kind: 'disk', operator, limit } : fail(third, 'Expected 1% to 99%.');
  }
  if (!third.isQuoted && !isEquality(operator) && OWN_LIMIT.test(third.text) && !OWN_LIMIT.test(first.text))
    return ownThreshold(first.text, operator, third.text.slice(1));
  const digits = third.text.replace('−', '-');
  if (!third.isQuoted && NUMBER.test(digits) && Number.isFinite(Number(digits)))
    return simpleThreshold(first.text, operator, Number(digits));
  if (!isEquality(operator) || (!third.isQuoted && /^[+-]?[\d.]/.test(digits)))
    fail(third, 'Expected a number such as -15, 2.5 or 41 °F.');
  return simpleThreshold(first.text, operator, comparable(third.text) ?? third.text.toLowerCase());
}

function isOperatorLike({ text, isQuoted }: Token): boolean {
  return !isQuoted && /^[<>=!]/.test(text);
}
