export type { EditEvent } from './events.ts';
export { deletedBy, type IsDeleted, replacements } from './latest.ts';
export {
  type Deletion,
  type Edit,
  EditLog,
  type FieldChanges,
  finishedEdits,
  type Move,
  type Replacement,
} from './log.ts';
export { DeviceNames, type NameUse } from './names.ts';
export { devicesIn, levelsIn, sourceOf } from './queries.ts';
export { usesOf } from './results.ts';
export { EditRunner } from './runner.ts';
export { type AddMove, type Requester, SiteEdits } from './site-edits.ts';
export { editedStores } from './stores.ts';
