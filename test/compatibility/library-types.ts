import { execFileSync } from 'node:child_process';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';

/** The library's generated declarations, with their names among the fixtures. The first two import the last. */
const FIXTURES = { 'index.d.ts': 'library.d.ts', 'testing.d.ts': 'library-testing.d.ts', 'shared.d.ts': 'shared.d.ts' };

export function recordLibraryTypes(checkout: string, folder: string): void {
  execFileSync('npm', ['run', '--silent', 'build:types'], { cwd: checkout });
  for (const [built, fixture] of Object.entries(FIXTURES))
    copyFileSync(join(checkout, 'dist/library', built), join(folder, fixture));
}
