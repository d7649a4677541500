export { bindCondition } from './condition.ts';
export { endOf } from './end-point.ts';
export { FieldReader } from './field-reader.ts';
export { prefetched } from './measurement.ts';
export { hasCall, rangeWithin } from './options.ts';
export { type Selection, select, withSelection } from './select.ts';
export type { Row } from './table.ts';
export { seriesWithTag } from './tag-index.ts';
export { NO_TAGS, sortedKeys, subsetOf, type Tags } from './tags.ts';
