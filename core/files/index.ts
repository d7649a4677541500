export { makePrivateDirectory, removeIfThere, syncDirectory, writeFileAtomic } from './atomic-write.ts';
export {
  checkFileFormat,
  checkJsonVersion,
  type FormatCheck,
  jsonFields,
  onlyFormatErrors,
  unknownJsonKind,
  unknownKind,
  unknownMagicVersion,
  unknownVersion,
} from './format.ts';
export { lockDirectory, machineBoot } from './lock.ts';
