export { FilterTree } from './filter-tree.ts';
export { isIngestedMeshTopic, UNFED } from './ingested.ts';
