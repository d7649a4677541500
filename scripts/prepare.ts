import { execFileSync, spawnSync } from 'node:child_process';

/*
 * Run by npm after `npm ci`, before `npm pack`, and for an install from git. Before Node.js 20.19 (and 22.12), npm silently skips
 * rolldown's native binding, which the build and the tests need. This script is on Node.js 24, so installing again brings it.
 */
if (spawnSync(process.execPath, ['--import=rolldown', '--eval=0']).status !== 0) {
  process.stderr.write(`Installing the build's dependencies with Node.js ${process.versions.node} …\n`);
  execFileSync('npm', ['ci', '--ignore-scripts', '--global=false'], { stdio: ['ignore', 2, 2] });
}
await import('./build.ts');
