export { evaluate, type Value } from './evaluate.ts';
export { parseExpression, referencesOf, referenceText, renameDevice, respell } from './parse.ts';
export type { Expression, ExpressionNode, Reference } from './tree.ts';
