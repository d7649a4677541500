import { execFileSync, spawnSync } from 'node:child_process';

/*
 * Builds the package. npm runs this as `postprepare` after `npm ci` and for an install from git, and as `prepack` before `npm pack`.
 * A `prepare` script would do for all three, but npm warns of it when a user installs the tarball.
 */

// Refuses a global install from a git URL. npm runs `npm install` in a temporary clone, which inherits --global: it installs no
// dependencies, and replaces the package's destination with a link to the clone, which is deleted afterwards.
const gitUrl = process.env['_PACOTE_NO_PREPARE_'];
if (gitUrl !== undefined && process.env['npm_config_global'] === 'true') {
  process.stderr.write(
    `npm cannot build a git URL with --global. Run: npm install -g "./$(npm pack --silent '${gitUrl}')"\n`,
  );
  process.exit(1);
}

// Reinstalls dependencies if rolldown, which the build and the tests need, does not load, as after --omit=dev.
if (spawnSync(process.execPath, ['--import=rolldown', '--eval=0']).status !== 0) {
  process.stderr.write("Installing the build's dependencies …\n");
  execFileSync('npm', ['ci', '--ignore-scripts', '--include=dev', '--global=false', '--prefix=.'], {
    stdio: ['ignore', 2, 2],
  });
}
await import('./build.ts');
