import { homedir } from 'node:os';
import { join, resolve } from 'node:path';

/** The oldest major version of Node.js that runs Lattice. */
export const NODE_MAJOR = 26;

/** @returns {string} The user's cache directory for Lattice. */
export function cacheDirectory() {
  return resolve(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'lattice');
}

/** @returns {string} The symlink to the cached Node.js. It exists only once an installation is complete. */
export function cachedNode() {
  return join(cacheDirectory(), `node-${NODE_MAJOR}-${process.platform}-${process.arch}`, 'node');
}
