import { tryParseJson } from '../core/base/bytes/index.ts';
import { editJson, type Stored } from './json.ts';
import type { KvMigration } from './kv-migration.ts';

const SCHEDULE = 'lattice/backups';
const DAY_MS = 86_400_000;

export const BACKUP_MIGRATIONS: readonly KvMigration[] = [
  {
    // 0.5.0 asked for a recovery sheet without a deadline. The owner gets a day from the next backup.
    keys: `${SCHEDULE}/snapshots`,
    companion: SCHEDULE,
    migrate(value, _key, schedule = '') {
      const dueMs = Number((tryParseJson(schedule) as Stored)?.dueMs) || 0;
      return editJson((snapshots) => {
        if (snapshots.needsSheet) snapshots.sheetDueMs ??= dueMs + DAY_MS;
      })(value);
    },
  },
  {
    // 0.4.0 checked the disk only when the folder was chosen.
    keys: SCHEDULE,
    migrate: editJson(({ last, isMounted }) => {
      if (last) last.isOffDisk ??= isMounted;
    }),
  },
];
