export { foldSeries, type Passed } from './fold-series.ts';
export { foldsFor, PARTS, type VectorResult } from './folds.ts';
export { type Grid, isExact, windowAt } from './grid.ts';
export { type FoldRange, matchedHours, type Part, partsOf } from './parts.ts';
export type { VectorCall, VectorWindow } from './vector-fold.ts';
