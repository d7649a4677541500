export { encryptionKeyFileSchema } from './config.ts';
export { useEncryption } from './enable.ts';
