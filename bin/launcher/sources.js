import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createWriteStream, existsSync, rmSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { NODE_MAJOR } from './cache.js';

/**
 * @typedef {object} Source
 * @property {string} name For messages.
 * @property {(folder: string, signal: AbortSignal) => Promise<string>} install Fills an empty folder; resolves with the executable.
 */

export const RELEASE = 'v26.15.1';
/**
 * SHA-256 of each .tar.gz, from https://nodejs.org/dist/v26.15.1/SHASUMS256.txt
 * @type {Record<string, string>}
 */
export const SHA256 = {
  'darwin-arm64': '61736b6519adcc3142aba5a7cffe0763cd750f96b58a27ea4c95f109d9fe6515',
  'darwin-x64': 'e03baed9ebdf74d98987bff133984d3546458ace517fe6669c6e995ff0c61a32',
  'linux-arm64': '445cbe20f8dd106dabd470c81bcb0f7758684dac81dc2b68dffcb8af6de927b5',
  'linux-x64': '1866b4e5a0116e006cdffd40c32980429760613406df18fa5e8900efd0a662cd',
};

/** @returns {Source[]} conda-forge, through each of its clients on PATH. */
export function condaSources() {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  return ['micromamba', 'mamba', 'conda']
    .filter((client) => folders.some((folder) => existsSync(join(folder, client))))
    .map((client) => ({
      name: `conda-forge with ${client}`,
      async install(folder, signal) {
        const prefix = join(folder, 'env');
        const options = ['--yes', '--quiet', '--prefix', prefix, '--override-channels', '--channel', 'conda-forge'];
        await runProgram(client, ['create', ...options, `nodejs=${NODE_MAJOR}`], signal);
        return join(prefix, 'bin/node');
      },
    }));
}

/**
 * The official release. Nothing is unpacked unless its SHA-256 matches, so a mirror need not be trusted.
 * @param {{ mirror?: string, platform?: string, sha256?: string | undefined, withLicense?: boolean }} [options]
 * @returns {Source}
 */
export function officialSource({
  mirror = process.env['LATTICE_NODE_MIRROR'] || 'https://nodejs.org/dist',
  platform = `${process.platform}-${process.arch}`,
  sha256 = SHA256[platform],
  withLicense = false,
} = {}) {
  const name = `node-${RELEASE}-${platform}`;
  const url = `${mirror.replace(/\/+$/, '')}/${RELEASE}/${name}.tar.gz`;
  return {
    name: url,
    async install(folder, signal) {
      if (sha256 === undefined)
        throw new Error(`no release is pinned for ${platform}, only for ${Object.keys(SHA256).join(', ')}`);
      const archive = join(folder, 'node.tar.gz');
      const actual = await download(url, archive, signal);
      if (actual !== sha256) throw new Error(`SHA-256 mismatch: expected ${sha256}, got ${actual}`);
      const files = [`${name}/bin/node`, ...(withLicense ? [`${name}/LICENSE`] : [])];
      await runProgram('tar', ['-xzf', archive, '--no-same-owner', '-C', folder, ...files], signal);
      rmSync(archive);
      return join(folder, name, 'bin/node');
    },
  };
}

/**
 * @param {string} url
 * @param {string} file
 * @param {AbortSignal} signal
 * @returns {Promise<string>} The file's SHA-256.
 */
async function download(url, file, signal) {
  const { ok, status, body } = await fetch(url, { signal });
  if (!ok || body === null) throw new Error(`HTTP ${status}`);
  const hash = createHash('sha256');
  let bytes = 0;
  const progress = (/** @type {string} */ text) => process.stderr.isTTY && process.stderr.write(`\r\x1b[K${text}`);
  await pipeline(async function* () {
    for await (const chunk of body) {
      hash.update(chunk);
      bytes += chunk.length;
      progress(`${Math.round(bytes / 1e6)} MB`);
      yield chunk;
    }
  }, createWriteStream(file)).finally(() => progress(''));
  return hash.digest('hex');
}

/**
 * Resolves with a program's standard output; rejects with the end of its error output.
 * @param {string} program
 * @param {string[]} args
 * @param {AbortSignal} signal
 * @returns {Promise<string>}
 */
export function runProgram(program, args, signal) {
  return new Promise((resolve, reject) => {
    execFile(program, args, { signal }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const lastLines = stderr
        .trim()
        .split(/\s*\n\s*/)
        .slice(-3)
        .join(' ');
      reject(new Error(lastLines || `${program} failed (${error.code ?? error.signal})`));
    }).stdin?.end();
  });
}
