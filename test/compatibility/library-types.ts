import { readFileSync, writeFileSync } from 'node:fs';
import { join, posix } from 'node:path';

/** The library's declaration files, with their names among the fixtures. */
const FIXTURES: Record<string, string> = {
  'library/api.d.ts': 'library.d.ts',
  'library/testing-api.d.ts': 'library-testing.d.ts',
  'core/device/definition/types.d.ts': 'library-definition.d.ts',
};

/** Copies them into one folder, and points their imports at the copies. */
export function recordLibraryTypes(checkout: string, folder: string): void {
  for (const [path, fixture] of Object.entries(FIXTURES)) {
    const text = readFileSync(join(checkout, path), 'utf8').replace(/(?<=from ')\.[^']*/g, (imported) => {
      const copy = FIXTURES[posix.join(path, '..', imported)];
      if (copy === undefined) throw new Error(`${path} imports ${imported}, which library-types.ts does not list.`);
      return `./${copy}`;
    });
    writeFileSync(join(folder, fixture), text);
  }
}
