export { ERROR_CODES, type ErrorCode } from './codes.ts';
export { diskStateOf } from './disk-state.ts';
export { EXIT, errorLine, exitCodeOf } from './exit-codes.ts';
export { type ErrorFacts, type Part, phrase, schemaFacts, textOf } from './facts.ts';
export {
  codeOf,
  errnoOf,
  factsOf,
  fetchFaultOf,
  invalidField,
  LatticeError,
  messageOf,
  unsupportedFormat,
} from './lattice-error.ts';
export { assertNesting, isNestedDeeper, NESTING_MAX } from './nesting.ts';
export { otherSiteAdvice } from './other-site.ts';
export { withoutUrls } from './without-urls.ts';
