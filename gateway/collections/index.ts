export { Collection, type Target } from './collection.ts';
export { Collections } from './collections.ts';
export type { CollectionDeps, Declaration, NameChange, Ref } from './declaration.ts';
export { assertRevision, recordIn, revisionOf, withRevision } from './declaration.ts';
export { followName, movedScope, scopeRefs } from './names.ts';
export { engineOptions, restoredEntry } from './restore.ts';
export { type RestorePolicy, withFields } from './restore-policy.ts';
export { type Call, type Plan, type Section, section } from './section.ts';
