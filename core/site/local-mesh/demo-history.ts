import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** An empty file in the data folder, written just before the demo stores its invented history. */
export const DEMO_HISTORY_MARK = 'demo-history';

/** When the demo invented this folder's history. Undefined if it did not, or once `lattice serve` has taken the folder over. */
export function demoCreatedMs(dataDir: string): number | undefined {
  if (existsSync(join(dataDir, 'node', 'node.json'))) return undefined;
  return statSync(join(dataDir, DEMO_HISTORY_MARK), { throwIfNoEntry: false })?.mtimeMs;
}
