import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BrokerContext } from './part.ts';

/**
 * Remembers the journal's end at the first start since a peer was last linked. If a peer then proves a rollback, the records from
 * there on are new, however often the broker has restarted alone. Without the file, as on a full disk, the current start counts.
 */
export function markUnlinked({ config, store }: BrokerContext): { from: number; clear: () => void } {
  const path = join(config.dataDir, 'unlinked-from');
  const end = store.log.nextPosition;
  const saved = attempt(() => Number.parseInt(readFileSync(path, 'utf8'), 10));
  const from = saved !== undefined && saved <= end ? saved : end;
  if (from !== saved && config.links.peers.length > 0)
    attempt(() => writeFileSync(path, `${from}\n`, { mode: 0o600, flush: true }));
  return { from, clear: () => attempt(() => rmSync(path, { force: true })) };
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
