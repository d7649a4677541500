import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { entryOf } from '../../bin/launcher/entry.js';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** The unbundled entry point, for tests that hook into a dependency, which the bundle would inline. */
export const SOURCE_ENTRY = join(ROOT, 'lattice.ts');
/** What the launcher would run: the bundle if it is up to date, which starts in half the time, and otherwise the source. */
export const ENTRY = entryOf(ROOT);
