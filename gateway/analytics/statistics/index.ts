export { CHANGE_SPANS_MIN, CHANGES_MAX } from './changes.ts';
export { FLUSH_INTERVAL_MS, Gatherer } from './gatherer.ts';
export { countLeftOver } from './left-over.ts';
export { SERIES, TOTAL_NAMES, TOTALS, type TotalName } from './places.ts';
export { DISTINCT_ERROR, RELATIVE_ERROR } from './sketches/index.ts';
export { type Part, Statistics } from './statistics.ts';
export { Devices, Numbers } from './summaries.ts';
