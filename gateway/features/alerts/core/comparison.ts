import { type MetricValue, parseValue } from '../../../../core/protocol/index.ts';

export const OPERATORS = ['>', '>=', '<', '<=', '==', '!='] as const;
export type Operator = (typeof OPERATORS)[number];

const QUANTITY = /^-?[\d.]+(?= ?\p{L})/u;

export interface Comparison {
  operator: Operator;
  /** The value to compare with. A string is allowed only with `==` and `!=`. Booleans are 0 and 1, as in the store. */
  limit: number | string;
}

/** `band`: the condition does not hold, but the value is within the hysteresis. */
export type Level = 'breach' | 'band' | 'clear';

export function isEquality(operator: Operator): boolean {
  return operator === '==' || operator === '!=';
}

/** Compares a value with a rule's limit. Undefined if the two cannot be compared, such as text with `>`. */
export function levelOf({ operator, limit }: Comparison, hysteresis: number, raw: MetricValue): Level | undefined {
  const value = comparable(raw);
  if (value === undefined) return undefined;
  // A text such as "5min" is read as a number with a unit.
  const isEqual = value === limit || (typeof limit === 'string' && value === Number(QUANTITY.exec(limit)?.[0]));
  if (isEquality(operator)) return isEqual === (operator === '==') ? 'breach' : 'clear';
  if (typeof value !== 'number' || typeof limit !== 'number') return undefined;
  const excess = operator.startsWith('>') ? value - limit : limit - value;
  if (excess > 0 || (excess === 0 && operator.endsWith('='))) return 'breach';
  // Shrinks the hysteresis by a tiny margin to absorb floating-point rounding, as in 0.3 - 0.1.
  return -excess < hysteresis * (1 - 1e-9) ? 'band' : 'clear';
}

export function comparable(raw: MetricValue): number | string | undefined {
  const value = typeof raw === 'string' ? parseValue(raw) : raw;
  if (value === null) return undefined;
  return typeof value === 'string' ? value.toLowerCase().normalize() : Number(value);
}
