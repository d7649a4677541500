import type { KvMigration } from './kv-migration.ts';

/** In base64, AES-GCM's nonce (12 bytes) and tag (16), and the 4 bytes of `null`. Any settings are longer, so no key is needed to tell. */
const ENCRYPTED_NULL = /^[A-Za-z\d+/]{43}=$/;

/** `sso remove` of 0.4.0 stored an encrypted `null` instead of deleting the record. */
export const SSO_MIGRATIONS: KvMigration[] = [
  { keys: 'lattice/sso/v1/settings', migrate: (value) => (ENCRYPTED_NULL.test(value) ? undefined : value) },
];
