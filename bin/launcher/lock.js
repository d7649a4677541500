import { mkdirSync, rmSync, statSync, utimes } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const POLL_MS = 250;
const STALE_MS = 15_000;

/**
 * Takes a lock between processes: a directory that its holder keeps touching. The lock of a killed holder expires.
 * @param {string} path
 * @param {() => void} onWait Called once if another process holds it.
 * @returns {Promise<() => void>} Releases it.
 */
export async function acquireLock(path, onWait) {
  const remove = () => rmSync(path, { recursive: true, force: true });
  for (let attempt = 0; !tryCreate(path); attempt++) {
    const held = statSync(path, { throwIfNoEntry: false });
    if (held !== undefined && Math.abs(Date.now() - held.mtimeMs) > STALE_MS) remove();
    else if (attempt === 0) onWait();
    await sleep(POLL_MS);
  }
  const heartbeat = setInterval(() => utimes(path, new Date(), new Date(), () => {}), POLL_MS);
  return () => {
    clearInterval(heartbeat);
    remove();
  };
}

/** @param {string} path */
function tryCreate(path) {
  try {
    mkdirSync(path);
    return true;
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code === 'EEXIST') return false;
    throw error;
  }
}
