import { execFileSync } from 'node:child_process';
import { existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { recordData } from './record-data.ts';
import { fixturePath } from './releases.ts';
import { type Modules, surfaceOf } from './surface.ts';

const USAGE = `Usage: node test/compatibility/record.ts CHECKOUT

Records the fixtures of a release from its git checkout, after npm ci there. Existing fixtures are kept.`;

const [folder] = process.argv.slice(2);
if (folder === undefined || folder.startsWith('-')) {
  console.error(USAGE);
  process.exit(2);
}
const checkout = resolve(folder);
const git = (...args: string[]): string => execFileSync('git', ['-C', checkout, ...args], { encoding: 'utf8' }).trim();

/** Finds an internal export by name, since its file may move between releases. */
async function exported<T>(name: string, pathspec = ':!test'): Promise<T> {
  const file = git('grep', '-lwE', `^export (const|function) ${name}`, '--', pathspec);
  return (await import(join(checkout, file)))[name];
}

async function recordSurface(file: string): Promise<void> {
  const parts: Modules['parts'] = {};
  for (const index of globSync('*/index.ts', { cwd: checkout }))
    parts[dirname(index)] = await import(join(checkout, index));
  const surface = await surfaceOf(join(checkout, 'lattice.ts'), {
    parts,
    errors: await import(join(checkout, 'core', 'errors', 'index.ts')),
    storeConfigSchema: await exported('storeConfigSchema'),
    fillRepairMetrics: await exported('fillRepairMetrics'),
    sensorMetrics: await exported('METRICS', 'core'),
    fillSimMetrics: await exported('fillMetrics', 'device-sim'),
  });
  writeFileSync(file, `${JSON.stringify(surface, null, 2)}\n`);
}

const release = git('rev-parse', '--short=7', 'HEAD');
const archive = fixturePath(release, 'data.tar.gz');
const snapshot = fixturePath(release, 'surface.json');
mkdirSync(dirname(archive), { recursive: true });
console.log(`Recording ${release} into ${dirname(archive)}`);
if (!existsSync(snapshot)) await recordSurface(snapshot);
if (!existsSync(archive)) await recordData(checkout, archive);
