import { execFileSync, spawnSync } from 'node:child_process';

/*
 * Builds the package. npm runs this as `postprepare` after `npm ci` and for an install from git, and as `prepack` before `npm pack`.
 * A `prepare` script would do for all three, but npm warns of it when a user installs the tarball.
 */

// Reinstalls dependencies if rolldown, which the build and the tests need, does not load, as after --omit=dev.
if (spawnSync(process.execPath, ['--import=rolldown', '--eval=0']).status !== 0) {
  process.stderr.write("Installing the build's dependencies …\n");
  execFileSync('npm', ['ci', '--ignore-scripts', '--include=dev', '--global=false', '--prefix=.'], {
    stdio: ['ignore', 2, 2],
  });
}
await import('./build.ts');
// The types take as long as the rest of the build, and only a package needs them. npm sets the second variable for a git URL.
if (process.env['npm_lifecycle_event'] === 'prepack' || process.env['_PACOTE_NO_PREPARE_'] !== undefined)
  await (await import('./library.ts')).buildTypes();
