export { foldSeries, type Passed } from './fold-series.ts';
export { foldsFor, type VectorResult } from './folds.ts';
export { type Grid, isExact, windowAt } from './grid.ts';
export { type FoldRange, matchedHours, partsOf } from './parts.ts';
export type { VectorCall, VectorWindow } from './vector-fold.ts';
