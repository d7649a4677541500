export { encryptionKeyFileSchema } from './config.ts';
export { useEncryption } from './enable.ts';
export { type KeyPair, newKeyPair, type Sealed, seal, unseal } from './sealed.ts';
