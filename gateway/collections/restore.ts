import { LatticeError } from '../../core/base/errors/index.ts';
import type { Coordinator, Operation } from '../cluster/coordination/index.ts';
import { type Declaration, type RestoreCause, recordIn, storedValue } from './declaration.ts';

/**
 * Passes a KV entry through its collection's `restored` hook. Returns a list with the entry to keep, or an empty list to drop it. A damaged
 * record is kept, unless its collection grants permissions.
 */
export function restoredEntry<Entry extends { key: string; value: string }>(
  declarations: readonly Declaration[],
  entry: Entry,
  cause: RestoreCause,
): Entry[] {
  const declaration = declarations.find(({ prefix }) => entry.key.startsWith(prefix));
  if (declaration?.restored === undefined) return [entry];
  const record = recordIn(declaration, entry.value);
  if (record === undefined) return declaration.grantsAccess ? [] : [entry];
  const kept = declaration.restored(record, cause);
  return kept === undefined ? [] : [{ ...entry, value: storedValue(declaration, kept) }];
}

/** The options for consensus on etcd or ZooKeeper: which collections to copy to disk, and how to correct records after a rollback. */
export const engineOptions = (declarations: readonly Declaration[]) => ({
  savedPrefixes: declarations.flatMap(({ isSaved, prefix }) => (isSaved ? prefix : [])),
  async onRollback(engine: Coordinator, revision: number): Promise<void> {
    for (const { prefix, head } of declarations.filter(({ restored }) => restored)) {
      for (const { key, value, modRevision } of (await engine.range({ prefix })).keyValues) {
        const [kept] = restoredEntry(declarations, { key, value }, 'rollback');
        if (modRevision > revision || kept?.value === value) continue;
        const success: Operation[] = [kept ? { op: 'put', ...kept } : { op: 'delete', range: { key } }];
        if (head) success.push({ op: 'put', key: head, value: '' });
        const compare = [{ key, target: 'modRevision', op: '=', value: modRevision } as const];
        if (!(await engine.transaction({ compare, success, failure: [] })).succeeded)
          throw new LatticeError('COORDINATION_UNAVAILABLE', `${key} changed during the recovery.`);
      }
    }
  },
});
