import { LatticeError } from '../../../core/errors/index.ts';
import { ALERT_CONDITIONS, type MetricValue, parseValue } from '../../../core/protocol/index.ts';

const OPERATORS = ['>', '>=', '<', '<=', '==', '!='] as const;
type Operator = (typeof OPERATORS)[number];

export interface Comparison {
  operator: Operator;
  /** The value to compare with. A string is allowed only with `==` and `!=`. Booleans are 0 and 1, as in the store. */
  limit: number | string;
}

export type Condition =
  | ({ kind: 'threshold'; metric: string } & Comparison)
  | ({ kind: 'disk' } & Comparison)
  | { kind: 'anomaly'; metric: string | undefined }
  | { kind: 'silent' | 'node down' | 'readings dropped' | 'store unreachable' };

/** `band`: the condition does not hold, but the value is within the hysteresis. */
export type Level = 'breach' | 'band' | 'clear';

interface Token {
  text: string;
  at: number;
  end: number;
  isQuoted: boolean;
}

const TOKEN = /"([^"]*)"|'([^']*)'|[<>=!]+|[^\s<>=!"']+|\S/g;
const NUMBER = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
const PHRASES = ['silent', 'node down', 'readings dropped', 'store unreachable'] as const;
const DISK_PERCENT = 90;

/** Parses a rule's condition. Throws ALERT_RULE_INVALID, with a caret under the offending token. */
export function parseCondition(given: string): Condition {
  const text = given.replace(/\p{Cc}/gu, ' ');
  const tokens = [...text.matchAll(TOKEN)].map((match): Token => {
    const quoted = match[1] ?? match[2];
    const [at, end] = [match.index, match.index + match[0].length];
    return { text: quoted ?? match[0], at, end, isQuoted: quoted !== undefined };
  });
  const fail = (token: Token | undefined, problem: string): never => {
    const { at, end } = token ?? { at: text.trimEnd().length + 1, end: text.trimEnd().length + 2 };
    throw new LatticeError('ALERT_RULE_INVALID', `${problem}\n  ${text}\n  ${' '.repeat(at)}${'^'.repeat(end - at)}\n`);
  };
  const [first, second, third, extra] = tokens;
  const stray = tokens.find((token) => !token.isQuoted && /^["']$/.test(token.text));
  if (stray !== undefined) fail(stray, 'This quote is not closed.');
  const phrase = tokens.map((token) => (token.isQuoted ? '"' : token.text.toLowerCase())).join(' ');
  const kind = PHRASES.find((each) => each === phrase);
  if (kind !== undefined) return { kind };
  if (phrase === 'disk filling') return { kind: 'disk', operator: '>', limit: DISK_PERCENT };
  if (first === undefined || first.text === '' || isOperatorLike(first)) return fail(first, 'Expected a metric name.');
  if (second === undefined || !isOperatorLike(second)) {
    if (/^anomaly\b/.test(phrase) && first.text.length === 'anomaly'.length) {
      return third === undefined ? { kind: 'anomaly', metric: second?.text } : fail(third, 'Expected one metric.');
    }
    if (phrase.startsWith('silent ')) fail(second, "Give the duration separately, as in --when silent --for '10m'.");
    if (tokens.some(isOperatorLike)) fail(second, 'Expected a comparison. Quote a metric name that has spaces.');
    return fail(second, `Expected a comparison. Conditions: ${ALERT_CONDITIONS.map(({ when }) => when).join(', ')}.`);
  }
  const operator = OPERATORS.find((each) => each === (second.text === '=' ? '==' : second.text));
  if (operator === undefined) return fail(second, `Expected one of ${OPERATORS.join(' ')}.`);
  if (third === undefined || isOperatorLike(third)) return fail(third, 'Expected a value.');
  if (extra !== undefined) {
    const isCompound = /^(and|or|&&|\|\|)$/i.test(extra.text);
    fail(extra, isCompound ? 'A rule has one comparison; add a rule for each.' : 'Expected nothing after the value.');
  }
  if (phrase.startsWith('disk ') && third.text.endsWith('%')) {
    const limit = Number(third.text.slice(0, -1));
    if (!operator.startsWith('>')) fail(second, 'Expected > or >=; the limit is the share of the disk in use.');
    return limit > 0 && limit < 100 ? { kind: 'disk', operator, limit } : fail(third, 'Expected 1% to 99%.');
  }
  const threshold = { kind: 'threshold', metric: first.text, operator } as const;
  const digits = third.text.replace('−', '-');
  if (!third.isQuoted && NUMBER.test(digits) && Number.isFinite(Number(digits)))
    return { ...threshold, limit: Number(digits) };
  if (!isEquality(operator) || (!third.isQuoted && /^[+-]?[\d.]/.test(digits)))
    fail(third, 'Expected a number such as -15 or 2.5, without a unit.');
  return { ...threshold, limit: comparable(third.text) ?? third.text.toLowerCase() };
}

export function isEquality(operator: Operator): boolean {
  return operator === '==' || operator === '!=';
}

/** Compares a value with a rule's limit. Undefined if the two cannot be compared, such as text with `>`. */
export function levelOf({ operator, limit }: Comparison, hysteresis: number, raw: MetricValue): Level | undefined {
  const value = comparable(raw);
  if (value === undefined) return undefined;
  if (isEquality(operator)) return (value === limit) === (operator === '==') ? 'breach' : 'clear';
  if (typeof value !== 'number' || typeof limit !== 'number') return undefined;
  const excess = operator.startsWith('>') ? value - limit : limit - value;
  if (excess > 0 || (excess === 0 && operator.endsWith('='))) return 'breach';
  // Shrinks the hysteresis by a tiny margin to absorb floating-point rounding, as in 0.3 - 0.1.
  return -excess < hysteresis * (1 - 1e-9) ? 'band' : 'clear';
}

function comparable(raw: MetricValue): number | string | undefined {
  const value = typeof raw === 'string' ? parseValue(raw) : raw;
  if (value === null) return undefined;
  return typeof value === 'string' ? value.toLowerCase() : Number(value);
}

function isOperatorLike({ text, isQuoted }: Token): boolean {
  return !isQuoted && /^[<>=!]/.test(text);
}
