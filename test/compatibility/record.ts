import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { entryOf } from '../../bin/launcher/entry.js';
import { recordAged } from './aged-scenario.ts';
import { recordBarn } from './barn-scenario.ts';
import { recordCopies } from './copies-scenario.ts';
import { recordFeatures } from './feature-scenario.ts';
import { recordFleet } from './fleet-scenario.ts';
import { recordHub } from './hub-scenario.ts';
import { recordLibraryTypes } from './library-types.ts';
import { Outputs } from './outputs.ts';
import { recordData } from './record-data.ts';
import { archiveData, extractData, fixturePath, RELEASES } from './releases.ts';
import { prepareNode, recordedSite, recordServe } from './serve-scenario.ts';
import { surfaceOf } from './surface.ts';

const USAGE = `Usage: node test/compatibility/record.ts CHECKOUT

Records the fixtures of a release from its git checkout, after npm ci there. Add the release to releases.ts first.
Existing fixtures are kept. Afterwards, delete the previous release's surface.json and library*.d.ts, and update released-library.ts.`;

/** Time to wait for a running site's outputs. Longer than the interval of health reports. */
const SETTLE_MS = 6_000;

const [folder] = process.argv.slice(2);
if (folder === undefined || folder.startsWith('-')) {
  console.error(USAGE);
  process.exit(2);
}
const checkout = resolve(folder);
const git = (...args: string[]): string => execFileSync('git', ['-C', checkout, ...args], { encoding: 'utf8' }).trim();

/** Finds an internal export by name, since its file may move between releases. */
async function exported<T>(name: string): Promise<T> {
  const file = git('grep', '-lwE', `^export (const|function) ${name}`, '--', ':!test');
  return (await import(join(checkout, file)))[name];
}

async function recordDashboards(file: string, sets: string[]): Promise<void> {
  const dashboardsOf = await exported<(set: string) => object[]>('dashboardsOf');
  writeFileSync(file, gzipSync(JSON.stringify(sets.flatMap(dashboardsOf))));
}

function recordTrial(release: string, file: string): void {
  const folder = mkdtempSync(join(tmpdir(), 'lattice-trial-'));
  const args = ['restore', fixturePath(release, 'site.backup'), '--trial', '--data', folder];
  execFileSync(process.execPath, [entryOf(checkout), ...args]);
  archiveData(folder, file);
  rmSync(folder, { recursive: true });
}

/** Keeps only the lines common to two runs, since some fields depend on timing. */
async function recordOutputs(release: string, file: string): Promise<void> {
  const runs: Set<string>[] = [];
  while (runs.length < 2) {
    const node = await prepareNode(entryOf(checkout));
    try {
      extractData(release, node.dataDir, 'serve.tar.gz');
      await node.up();
      const outputs = new Outputs(node);
      await setTimeout(SETTLE_MS);
      const stop = await outputs.listen(recordedSite(release, 'serve.tar.gz'));
      await setTimeout(SETTLE_MS);
      await stop();
      await outputs.sample();
      runs.push(outputs.lines);
    } finally {
      await node.destroy();
    }
  }
  writeFileSync(file, `${JSON.stringify([...runs[0]!].filter((line) => runs[1]!.has(line)).sort(), null, 2)}\n`);
}

const release = Object.keys(RELEASES).find((version) => git('rev-parse', 'HEAD').startsWith(RELEASES[version]!));
if (release === undefined) throw new Error(`releases.ts does not list the commit of ${checkout}.`);
const archive = fixturePath(release, 'data.tar.gz');
const snapshot = fixturePath(release, 'surface.json');
mkdirSync(dirname(archive), { recursive: true });
// The recovery keys that `lattice backup` saves belong with the recorded backups.
process.env['XDG_CONFIG_HOME'] = fixturePath(release, 'config');
console.log(`Recording ${release} into ${dirname(archive)}`);
if (!existsSync(snapshot)) writeFileSync(snapshot, `${JSON.stringify(await surfaceOf(checkout), null, 2)}\n`);
if (!existsSync(archive)) await recordData(checkout, archive);
if (!existsSync(fixturePath(release, 'serve.tar.gz'))) await recordServe(checkout, release, false);
if (!existsSync(fixturePath(release, 'serve-encrypted.tar.gz'))) await recordServe(checkout, release, true);
if (!existsSync(fixturePath(release, 'features.tar.gz'))) await recordFeatures(checkout, release);
const copies = fixturePath(release, 'copies.tar.gz');
if (!existsSync(copies)) await recordCopies(checkout, copies);
const dashboards = fixturePath(release, 'dashboards.json.gz');
if (!existsSync(dashboards)) await recordDashboards(dashboards, ['influxql', 'metricsql']);
const embedded = fixturePath(release, 'dashboards-embedded.json.gz');
if (!existsSync(embedded)) await recordDashboards(embedded, ['embedded']);
if (!existsSync(fixturePath(release, 'library.d.ts'))) recordLibraryTypes(checkout, dirname(archive));
const outputs = fixturePath(release, 'outputs.json');
if (!existsSync(outputs)) await recordOutputs(release, outputs);
const trial = fixturePath(release, 'trial.tar.gz');
if (!existsSync(trial)) recordTrial(release, trial);
if (!existsSync(fixturePath(release, 'shop.tar.gz'))) await recordHub(checkout, release);
if (!existsSync(fixturePath(release, 'aged.tar.gz'))) await recordAged(checkout, release);
if (!existsSync(fixturePath(release, 'barn.tar.gz'))) await recordBarn(checkout, release);
if (!existsSync(fixturePath(release, 'fleet.tar.gz'))) await recordFleet(checkout, release);
