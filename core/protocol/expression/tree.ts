import type { BuiltIn } from './functions.ts';

export const COMPARISONS = ['<', '<=', '>', '>=', '==', '!='] as const;

export type BinaryOperator = (typeof COMPARISONS)[number] | 'and' | 'or' | '+' | '-' | '*' | '/' | '%' | '^';

/** `&&`, `||`, `!` and `**` appear as `and`, `or`, `not` and `^`; `true` and `false` as 1 and 0; `-5` as one literal. */
export type ExpressionNode =
  | { type: 'literal'; value: number | string }
  /** `index` is into `Expression.references`. */
  | { type: 'reference'; index: number }
  | { type: 'unary'; operator: 'not' | '-'; operand: ExpressionNode }
  | { type: 'binary'; operator: BinaryOperator; left: ExpressionNode; right: ExpressionNode }
  | { type: 'conditional'; test: ExpressionNode; consequent: ExpressionNode; alternate: ExpressionNode }
  | { type: 'call'; name: string; builtIn: BuiltIn; args: ExpressionNode[] };

/** A metric of the device that the expression is evaluated for, or of the named device. */
export interface Reference {
  metric: string;
  device?: string;
}

export interface Expression {
  text: string;
  root: ExpressionNode;
  /** Each distinct reference, in order of appearance. */
  references: Reference[];
}
