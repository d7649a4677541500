import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { LatticeError } from '../../core/base/errors/index.ts';
import { writeFileAtomic } from '../../core/base/files/index.ts';
import type { EngineOptions } from './options.ts';

const FILE = 'separated';
const KEEPS_STORE = 'keep-store';

export const markSeparated = (dataDir: string, keepStore: boolean): Promise<void> =>
  writeFileAtomic(join(dataDir, FILE), keepStore ? KEEPS_STORE : '');

/**
 * Keeps a cloned site from using the original's external servers or floating address, which its copied options may still name. Any
 * address is refused, since one server may have several names.
 */
export function checkSeparated(dataDir: string, options: EngineOptions & { floatingAddress?: string }): void {
  const [file, { store, etcd, zookeeper, floatingAddress }] = [join(dataDir, FILE), options];
  if (!existsSync(file)) return;
  const keepsStore = readFileSync(file, 'utf8') === KEEPS_STORE;
  const given = Object.entries({ store: keepsStore ? '' : store, etcd, zookeeper, 'floating-address': floatingAddress })
    .flatMap(([name, value]) => (value && !['embedded', 'off', 'none'].includes(value) ? `--${name}` : []))
    .join(' and ');
  if (given === '') return;
  throw new LatticeError(
    'REFUSED_FOR_SAFETY',
    `This site was separated from another, and ${given} could mix the two again. Remove ${given} from the command or the service. If the original uses no address given there, delete ${file} instead.`,
  );
}
