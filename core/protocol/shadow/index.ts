export {
  parseShadowRequest,
  type ShadowConflict,
  type ShadowDocument,
  type ShadowRequest,
  shadowDeltaSchema,
  shadowDocumentSchema,
  shadowJson,
} from './document.ts';
export { difference, isObject, isSame, type Json, mergePatch, type ShadowState } from './merge.ts';
export { isShadowKind, type ShadowKind } from './topics.ts';
