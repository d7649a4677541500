import type { BuiltIn } from './functions.ts';

export const COMPARISONS = ['<', '<=', '>', '>=', '==', '!='] as const;

export type BinaryOperator = (typeof COMPARISONS)[number] | 'and' | 'or' | '+' | '-' | '*' | '/' | '%' | '^';

/** `&&`, `||`, `!` and `**` appear as `and`, `or`, `not` and `^`; `true` and `false` as 1 and 0; `-5` as one literal. */
export type ExpressionNode =
  | { type: 'literal'; value: number | string }
  /** `index` is into `Expression.references`. A window has the `argument` that it was written with. */
  | { type: 'reference'; index: number; argument?: ExpressionNode }
  | { type: 'unary'; operator: 'not' | '-'; operand: ExpressionNode }
  | { type: 'binary'; operator: BinaryOperator; left: ExpressionNode; right: ExpressionNode }
  | { type: 'conditional'; test: ExpressionNode; consequent: ExpressionNode; alternate: ExpressionNode }
  | { type: 'call'; name: string; builtIn: BuiltIn; args: ExpressionNode[] };

export const WINDOW_FUNCTIONS = ['change', 'rate', 'mean', 'min', 'max', 'count'] as const;

/** A function of a metric's recent readings, such as `change(weight, 1h)`. */
export interface Window {
  fn: (typeof WINDOW_FUNCTIONS)[number];
  /** The length, or the time since the site's midnight. */
  span: number | 'today';
  /** Turns each reading into 1 or 0, as in `count(power > 100, 1d)`. */
  test?: { operator: (typeof COMPARISONS)[number]; limit: number | string };
  /** The same for the windows that need the same readings, whatever their function. */
  key: string;
}

/** A metric of the device that the expression is evaluated for, or of the named device. */
export interface Reference {
  metric: string;
  device?: string;
  /** `any temperature` or `battery low`: `metric` names a quantity, and stands for each of the device's fields that measures it. */
  isQuantity?: true;
  /** The key of an attribute such as `@max`, which is also the `metric`. */
  attribute?: string;
  window?: Window;
}

/** Tells a metric's windows apart. It is empty for the latest value. */
export const windowId = (window: Window | undefined): string => (window ? `${window.fn} ${window.key}` : '');

export const isSameReference = (a: Reference, b: Reference): boolean =>
  a.metric === b.metric &&
  a.device === b.device &&
  a.isQuantity === b.isQuantity &&
  windowId(a.window) === windowId(b.window);

export interface Expression {
  text: string;
  root: ExpressionNode;
  /** Each distinct reference, in order of appearance. */
  references: Reference[];
  /** Each written number, with its place in the text and the unit after it. */
  numbers: { node: ExpressionNode & { value: number }; from: number; to: number; symbol?: string | undefined }[];
}
