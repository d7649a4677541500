import { existsSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { cachedNode, NODE_MAJOR } from './cache.js';
import { dropDuplicateSignals, exitBySignal, STOP_SIGNALS } from './signals.js';

const LAUNCHER_PID = 'LATTICE_LAUNCHER_PID';
const LAUNCHER_POLL_MS = 200;
const IS_SUPPORTED = Number.parseInt(process.versions.node, 10) >= NODE_MAJOR;

/** @returns {boolean} Whether ensureNode() has nothing to install. */
export function hasNode() {
  return IS_SUPPORTED || existsSync(cachedNode());
}

/**
 * Resolves only on Node.js 26 or newer. On an older one it runs the same command line on the cached Node.js, which it installs
 * first if necessary, and exits as that process does.
 * @param {{ addToPath?: boolean }} [options] With addToPath, `node` means the cached Node.js for subprocesses too.
 * @returns {Promise<void>}
 */
export async function ensureNode({ addToPath = false } = {}) {
  dieWithLauncher();
  if (IS_SUPPORTED) {
    dropDuplicateSignals();
    return;
  }
  const node = cachedNode();
  try {
    if (!hasNode()) await (await import('./install.js')).installNode(node);
    if (addToPath) process.env['PATH'] = `${dirname(node)}${delimiter}${process.env['PATH']}`;
    await relaunch(node);
  } catch (error) {
    process.stderr.write(
      `Lattice needs Node.js ${NODE_MAJOR} or newer and could not set it up:\n` +
        `${/** @type {Error} */ (error).message.replace(/^/gm, '  ')}\n` +
        `Install Node.js ${NODE_MAJOR} (https://nodejs.org/en/download) and run the command again.\n`,
    );
    process.exit(1);
  }
}

/**
 * Node.js 20 has no exec(), so this process stays as a proxy. The child shares its process group and terminal.
 * @param {string} node
 * @returns {Promise<never>}
 */
async function relaunch(node) {
  const { spawn } = await import('node:child_process');
  for (const signal of /** @type {const} */ ([...STOP_SIGNALS, 'SIGQUIT', 'SIGUSR2'])) {
    process.on(signal, () => child.kill(signal));
  }
  const child = spawn(node, [...process.execArgv, ...process.argv.slice(1)], {
    stdio: 'inherit',
    env: { ...process.env, [LAUNCHER_PID]: String(process.pid) },
  });
  return new Promise((_resolve, reject) => {
    child.on('error', ({ message }) => reject(new Error(`${message}; delete ${dirname(node)} to reinstall it`)));
    child.on('exit', (code, signal) => (signal === null ? process.exit(code) : exitBySignal(signal)));
  });
}

/** The launcher, or `startSite()`, cannot forward SIGKILL, and an orphan would hold on to its ports and data folder. */
function dieWithLauncher() {
  const launcherPid = process.env[LAUNCHER_PID];
  if (launcherPid === undefined) return;
  delete process.env[LAUNCHER_PID];
  setInterval(() => {
    if (process.ppid !== Number(launcherPid)) process.kill(process.pid, 'SIGKILL');
  }, LAUNCHER_POLL_MS).unref();
}
