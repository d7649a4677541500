export { makePrivateDirectory, type Owner, removeIfThere, syncDirectory, writeFileAtomic } from './atomic-write.ts';
export { acknowledgeDamage, type Damage, damageProblems, recordDamage } from './damage.ts';
export {
  checkEncryptedHeader,
  decryptBytes,
  decryptStream,
  ENCRYPTED_HEADER_BYTES,
  encryptBytes,
  encryptStream,
  isEncrypted,
} from './encrypted-file.ts';
export {
  CIPHER_OVERHEAD_BYTES,
  EncryptionKey,
  KEY_BYTES,
  KEY_ID_BYTES,
  missingKey,
  requireKey,
  wrongKey,
} from './encryption-key.ts';
export {
  credentialFile,
  findKeyNote,
  KEY_CREDENTIAL,
  KEY_NOTE,
  keyFor,
  keyToRead,
  readKeyFile,
  writeKeyNote,
} from './folder-key.ts';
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
export { hasLock, lockDirectory, machineBoot, mayBeAlive, mayBeSameBoot, startOf } from './lock.ts';
export { MIRROR_SUFFIX, type SmallChange } from './mirror.ts';
export {
  existsMirrored,
  loadMirrored,
  type MirrorOptions,
  readMirrored,
  removeMirrored,
  writeMirrored,
} from './mirrored-file.ts';
export { certificatesIn, readPem, type TlsFiles } from './pem.ts';
export { diskFailureOf, probeDisk } from './probe.ts';
export {
  isRefusedData,
  readProtectedFile,
  readProtectedFileSync,
  streamProtectedFile,
  writeProtectedFile,
} from './protected-file.ts';
export { serviceFolder, serviceOwnerOf } from './service-folder.ts';
export { assertRoom, FREE_BYTES_MIN, freeBytesOf, isSameDisk, keepBytesFor } from './space.ts';
export { checkStateFiles, type StateFile, stateFile, versioned } from './state-file.ts';
