import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { syncDirectory } from '../../core/files/index.ts';
import type { BrokerContext } from './part.ts';

interface UnlinkedMark {
  from: number;
  /** The incarnation that wrote the journal up to `from`. Empty if unknown. */
  incarnation: string;
  clear: () => void;
}

/**
 * Remembers the journal's end at the first start since a peer was last linked. If a peer then proves a rollback, the records from
 * there on are new, however often the broker has restarted alone. Without the file, as on a full disk, the current start counts.
 */
export function markUnlinked({ config, store, foundIncarnation = '' }: BrokerContext): UnlinkedMark {
  const path = join(config.dataDir, 'unlinked-from');
  const end = store.log.nextPosition;
  const clear = (): void =>
    attempt(() => {
      rmSync(path);
      // A mark that came back after a power cut would deny what has been sent since.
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
