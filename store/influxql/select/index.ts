export { bindCondition } from './condition.ts';
export { endOf } from './end-point.ts';
export { FieldReader } from './field-reader.ts';
export { select, selectTable } from './select.ts';
export { sortedKeys, subsetOf, type Tags } from './tags.ts';
