export { Collection, type Draft } from './collection.ts';
export { Collections, type Use } from './collections.ts';
export type { CollectionDeps, Declaration, NameChange, Ref } from './declaration.ts';
export { recordIn, restoredEntry } from './declaration.ts';
export { followName, releaseName } from './names.ts';
