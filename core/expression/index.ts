export { evaluate, type Value } from './evaluate.ts';
export { FUNCTIONS } from './functions.ts';
export { EXPRESSION_LENGTH_MAX, parseExpression, referencesOf, referenceText, renameDevice, respell } from './parse.ts';
export { type BinaryOperator, COMPARISONS, type Expression, type ExpressionNode, type Reference } from './tree.ts';
