import { ALERT_MIGRATIONS } from './alerts.ts';
import { AUTOMATION_MIGRATIONS } from './automations.ts';
import { BACKUP_MIGRATIONS } from './backups.ts';
import { type KvMigration, migratedEntry } from './kv-migration.ts';
import { PRICE_MIGRATIONS } from './prices.ts';
import { SSO_MIGRATIONS } from './sso.ts';

/** Applied in this order. */
export const KV_MIGRATIONS: readonly KvMigration[] = [
  ...ALERT_MIGRATIONS,
  ...AUTOMATION_MIGRATIONS,
  ...PRICE_MIGRATIONS,
  ...SSO_MIGRATIONS,
  ...BACKUP_MIGRATIONS,
];

/** Migrates the entries of a whole KV store, such as a backup's. */
export function migratedEntries<Entry extends { key: string; value: string }>(entries: readonly Entry[]): Entry[] {
  const stored = new Map(entries.map(({ key, value }) => [key, value]));
  return entries.flatMap((entry) => migratedEntry(KV_MIGRATIONS, entry, (key) => stored.get(key)) ?? []);
}
