export { FilterTree } from './filter-tree.ts';
export { isIngestedMeshTopic, UNFED } from './ingested.ts';
export { fromOfflineFilter, isOfflineFilter, toOfflineFilter } from './offline-shares.ts';
