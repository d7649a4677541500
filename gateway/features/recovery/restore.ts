import { type RestorePolicy, withFields } from '../../collections/index.ts';
import { BACKUPS_KEY, INVENTORY_KEY, inventoryIn, schedulesSnapshots } from '../../jobs/backups/index.ts';

/**
 * Pauses scheduled backups in a restored site. The restore may be only a test while the original site still runs, and must then neither add
 * snapshots to the original's backup destination nor prune the ones there. A trial copy gets no schedule at all.
 */
export const backupsRestore: RestorePolicy<{ hasSchedule?: true | undefined }, { trial?: boolean }> = {
  prefix: BACKUPS_KEY,
  summarize: (entry, facts) => (facts.hasSchedule ||= schedulesSnapshots(entry) || undefined),
  review: ({ hasSchedule }) =>
    hasSchedule &&
    'Unless the original still runs, continue its scheduled snapshots once it runs: lattice backups --resume',
  restored(entry, { trial }) {
    if (trial) return [];
    if (schedulesSnapshots(entry)) return withFields(entry, { isRestored: true });
    if (entry.key !== INVENTORY_KEY) return entry;
    // The snapshots that were thinned since the backup have not vanished.
    return { ...entry, value: JSON.stringify(inventoryIn([entry]).map((one) => ({ ...one, kept: [], faults: [] }))) };
  },
  separated: () => [],
  separation: {
    change: 'Scheduled backups are off.',
    next: ['Give it its own backups', 'backups --schedule daily --folder DIR'],
  },
};
