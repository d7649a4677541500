export { type Deletion, deletedShare, withoutDeleted } from './deletions.ts';
export { mergeRuns } from './merge.ts';
export { readRuns, type Source } from './runs.ts';
export { between } from './search.ts';
export { fileSources, headSource } from './sources.ts';
