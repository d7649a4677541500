import type { BinaryOperator, ExpressionNode } from './tree.ts';

/** Booleans are 1 and 0. Undefined is unknown. */
export type Value = number | string | undefined;

/**
 * An unknown input, a non-finite result at any step, or text where a number belongs makes the result unknown. The exceptions are
 * those of three-valued logic: `false and x`, `true or x`, and the branch of a conditional that is not taken.
 */
export function evaluate(node: ExpressionNode, inputOf: (referenceIndex: number) => Value): Value {
  switch (node.type) {
    case 'literal':
      return node.value;
    case 'reference': {
      const value = inputOf(node.index);
      return typeof value === 'number' ? finite(value) : value;
    }
    case 'unary': {
      const value = numeric(evaluate(node.operand, inputOf));
      return typeof value !== 'number' ? undefined : node.operator === '-' ? 0 - value : Number(value === 0);
    }
    case 'binary':
      return combine(node.operator, evaluate(node.left, inputOf), evaluate(node.right, inputOf));
    case 'conditional': {
      const test = truthOf(numeric(evaluate(node.test, inputOf)));
      return test === undefined ? undefined : evaluate(test ? node.consequent : node.alternate, inputOf);
    }
    case 'call': {
      const args = node.args.map((arg) => numeric(evaluate(arg, inputOf)));
      return args.every((arg) => typeof arg === 'number') ? finite(node.builtIn.apply(...args)) : undefined;
    }
  }
}

/** Adding 0 turns -0 into 0. */
const finite = (value: number): Value => (Number.isFinite(value) ? value + 0 : undefined);
/** A switch may report `ON` and `OFF`, which are stored as 1 and 0. */
const numeric = (value: Value): Value =>
  typeof value === 'string' && /^(?:on|off|true|false)$/i.test(value) ? Number(/^(?:on|t)/i.test(value)) : value;
const truthOf = (value: Value): boolean | undefined => (typeof value === 'number' ? value !== 0 : undefined);

const NUMERIC: Record<
  Exclude<BinaryOperator, 'and' | 'or' | '==' | '!='>,
  (a: number, b: number) => number | boolean
> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '%': (a, b) => a % b,
  '^': (a, b) => a ** b,
  '<': (a, b) => a < b,
  '<=': (a, b) => a <= b,
  '>': (a, b) => a > b,
  '>=': (a, b) => a >= b,
};

function combine(operator: BinaryOperator, leftValue: Value, rightValue: Value): Value {
  const [left, right] = [numeric(leftValue), numeric(rightValue)];
  if (operator === 'and' || operator === 'or') {
    const decisive = operator === 'or';
    if (truthOf(left) === decisive || truthOf(right) === decisive) return Number(decisive);
    return typeof left === 'number' && typeof right === 'number' ? Number(!decisive) : undefined;
  }
  if (left === undefined || (typeof left !== typeof right && typeof leftValue !== typeof rightValue)) return undefined;
  if (operator === '==' || operator === '!=') return Number((left === right) === (operator === '=='));
  return typeof left === 'number' && typeof right === 'number'
    ? finite(Number(NUMERIC[operator](left, right)))
    : undefined;
}
