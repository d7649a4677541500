/** Converts old records of the KV store. It runs on every read, so it must leave today's form unchanged, and must never throw. */
export interface KvMigration {
  /** A key, or a prefix if it ends in a slash. */
  keys: string;
  /** Another key, whose stored value `migrate` gets too. List its own migration later, since it may delete that key. */
  companion?: string;
  /** Returns today's form of the value, or undefined if the key is obsolete. */
  migrate(value: string, key: string, companion?: string): string | undefined;
}

export const covers = ({ keys }: KvMigration, key: string): boolean =>
  keys.endsWith('/') ? key.startsWith(keys) : key === keys;

/** The entry in today's form, or undefined if it is obsolete. `storedAt` gives the unmigrated value of a companion key. */
export function migratedEntry<Entry extends { key: string; value: string }>(
  migrations: readonly KvMigration[],
  entry: Entry,
  storedAt: (key: string) => string | undefined,
): Entry | undefined {
  let value: string | undefined = entry.value;
  for (const migration of migrations) {
    if (!covers(migration, entry.key)) continue;
    value = migration.migrate(value, entry.key, migration.companion && storedAt(migration.companion));
    if (value === undefined) return undefined;
  }
  return value === entry.value ? entry : { ...entry, value };
}
