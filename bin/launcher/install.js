import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { NODE_MAJOR } from './cache.js';
import { acquireLock } from './lock.js';
import { exitBySignal, STOP_SIGNALS } from './signals.js';
import { condaSources, officialSource, runProgram } from './sources.js';

/** @typedef {import('./sources.js').Source} Source */

const PREFIX = 'install-';

/**
 * Installs Node.js from the first source that works, and points the symlink `link` at it. Rejects with a line for each failed
 * source. Concurrent callers wait for the first.
 * @param {string} link
 * @param {Source[]} [sources]
 * @param {(line: string) => void} [report]
 * @returns {Promise<void>}
 */
export async function installNode(link, sources = [...condaSources(), officialSource()], report = console.error) {
  const home = dirname(link);
  report(`Lattice runs on Node.js ${NODE_MAJOR}; this is ${process.versions.node}. Installing it once into ${home}`);
  mkdirSync(home, { recursive: true });
  const unlock = await acquireLock(join(home, 'lock'), () =>
    report('Waiting for another process that is installing it …'),
  );
  const aborter = new AbortController();
  const abort = (/** @type {NodeJS.Signals} */ signal) => aborter.abort(signal);
  for (const signal of STOP_SIGNALS) process.on(signal, abort);
  try {
    if (existsSync(link)) return;
    // Left by a process that was killed.
    for (const name of readdirSync(home)) if (name.startsWith(PREFIX)) remove(join(home, name));
    const failures = [];
    for (const source of sources) {
      report(`${failures.length === 0 ? 'Downloading from' : 'That failed; trying'} ${source.name} …`);
      try {
        report(`Node.js ${await installFrom(source, link, aborter.signal)} is ready.`);
        return;
      } catch (error) {
        if (aborter.signal.aborted) return;
        const { message, cause } = /** @type {Error} */ (error);
        failures.push(`${source.name}: ${(cause instanceof Error && cause.message) || message}`);
      }
    }
    throw new Error(failures.join('\n'));
  } finally {
    unlock();
    for (const signal of STOP_SIGNALS) process.off(signal, abort);
    if (aborter.signal.aborted) exitBySignal(aborter.signal.reason);
  }
}

/**
 * A conda environment cannot be moved, so each attempt keeps its own folder, and only the symlink is renamed into place.
 * @param {Source} source
 * @param {string} link
 * @param {AbortSignal} signal
 * @returns {Promise<string>} The installed version.
 */
async function installFrom(source, link, signal) {
  const folder = mkdtempSync(join(dirname(link), PREFIX));
  try {
    const node = await source.install(folder, signal);
    const version = (await runProgram(node, ['--version'], signal)).trim().slice(1);
    if (!(Number.parseInt(version, 10) >= NODE_MAJOR)) throw new Error(`it installed version ${version}`);
    symlinkSync(relative(dirname(link), node), join(folder, 'link'));
    renameSync(join(folder, 'link'), link);
    return version;
  } catch (error) {
    remove(folder);
    throw error;
  }
}

/** @param {string} folder */
function remove(folder) {
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
