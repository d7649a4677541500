import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { syncDirectory } from '../../core/base/files/index.ts';
import type { BrokerContext } from './part.ts';

interface UnlinkedMark {
  from: number;
  /** The id that the journal had when the records before position `from` were written. Empty if unknown. */
  incarnation: string;
  clear: () => void;
}

/**
 * Saves the journal position at which this broker began to run without a link to any peer. If the journal later proves to be restored
 * from an old copy, the records from there on are known to be new, however often the broker has restarted since. Without the file, as
 * on a full disk, the position at the current start is used.
 */
export function markUnlinked({ config, store, foundIncarnation = '' }: BrokerContext): UnlinkedMark {
  const path = join(config.dataDir, 'unlinked-from');
  const end = store.log.nextPosition;
  const clear = (): void =>
    attempt(() => {
      rmSync(path);
      // Sync the deletion. If the file reappeared after a power cut, records that were sent since would count as never sent.
      syncDirectory(config.dataDir).catch(() => {});
    });
  const [, from, incarnation = ''] = attempt(() => /^(\d+) (\w{32})?\n$/.exec(readFileSync(path, 'utf8'))) ?? [];
  if (Number(from) <= end) return { from: Number(from), incarnation, clear };
  if (config.links.peers.length > 0)
    attempt(() => writeFileSync(path, `${end} ${foundIncarnation}\n`, { mode: 0o600, flush: true }));
  return { from: end, incarnation: foundIncarnation, clear };
}

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}
