export { FLUSH_INTERVAL_MS, Gatherer } from './gatherer.ts';
export { countLeftOver } from './left-over.ts';
export { SERIES, TOTALS } from './places.ts';
export { DISTINCT_ERROR, RELATIVE_ERROR } from './sketches/index.ts';
export { type Part, Statistics } from './statistics.ts';
export { Devices, Numbers } from './summaries.ts';
