export { evaluate, type Value } from './evaluate.ts';
export { parseExpression, referencesOf, referenceText, renameDevice, respell } from './parse.ts';
export {
  type Expression,
  type ExpressionNode,
  isSameReference,
  type Reference,
  type Window,
  windowId,
} from './tree.ts';
