import { existsSync, realpathSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { printWarning } from '../core/data-files/index.ts';

/**
 * Resolves a path that a scenario names, relative to the scenario's folder. A file in the working directory takes precedence, as
 * for a path on the command line.
 */
export function pathIn(scenarioFile: string, path: string): string {
  if (isAbsolute(path) || path === '-') return path;
  const beside = join(dirname(scenarioFile), path);
  if (!existsSync(beside)) return path;
  if (!existsSync(path)) return beside;
  if (realpathSync(beside) !== realpathSync(path))
    printWarning(`${scenarioFile}: using ${path} from the working directory, not ${beside}.`);
  return path;
}
