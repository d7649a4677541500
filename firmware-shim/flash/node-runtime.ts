import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { createReadStream, createWriteStream } from 'node:fs';
import { mkdir, mkdtemp, open, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import { createGzip } from 'node:zlib';
import { io } from '../../core/base/command/io.ts';
import { fetchFaultOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';
import { NODE_SHA256, NODE_VERSION } from '../node-release.ts';
import { progressLine } from './progress.ts';

const run = promisify(execFile);
type Architecture = keyof typeof NODE_SHA256;

/** The name of the pinned release's archive, and of the folder in it. */
export const releaseName = (arch: string): string => `node-${NODE_VERSION}-linux-${arch}`;
export const RELEASE = releaseName('arm64');

export interface RuntimeSource {
  url: string;
  sha256: string;
}

/** Nothing is unpacked unless its checksum matches, so a mirror need not be trusted. */
function officialSource(arch: Architecture): RuntimeSource {
  const mirror = (process.env['LATTICE_NODE_MIRROR'] || 'https://nodejs.org/dist').replace(/\/+$/, '');
  return { url: `${mirror}/${NODE_VERSION}/${releaseName(arch)}.tar.gz`, sha256: NODE_SHA256[arch] };
}

/** The ELF magic number, and the offset and AArch64 value of e_machine. */
const ELF = Buffer.from('\x7fELF');
const MACHINE_OFFSET = 18;
const AARCH64 = 183;

/**
 * A gzipped Node for a 64-bit Raspberry Pi: the given binary, or a cached download from nodejs.org. Rejects with
 * RUNTIME_UNAVAILABLE, or USAGE for a binary that a Pi cannot run.
 */
export async function nodeRuntime(cacheDir: string, binary?: string, source?: RuntimeSource): Promise<Uint8Array> {
  if (binary !== undefined) {
    await checkBinary(binary);
    return withFolder(cacheDir, async (folder) => readFile(await gzipped(binary, join(folder, 'node.gz'))));
  }
  const kept = join(cacheDir, `${RELEASE}.gz`);
  try {
    return await readFile(kept);
  } catch {
    await withFolder(cacheDir, async (folder) => {
      const release = await downloadNode('arm64', folder, ['bin/node'], source);
      await rename(await gzipped(join(release, 'bin/node'), join(folder, 'node.gz')), kept);
    });
    return readFile(kept);
  }
}

/** Unpacks `files` of the pinned Node.js below `folder`, and resolves with the folder that has them. Rejects with RUNTIME_UNAVAILABLE. */
export async function downloadNode(
  arch: Architecture,
  folder: string,
  files: string[],
  source = officialSource(arch),
): Promise<string> {
  const paths = files.map((file) => `${releaseName(arch)}/${file}`);
  await run('tar', ['-xzf', await fetchArchive(source, folder), '--no-same-owner', '-C', folder, ...paths]);
  return join(folder, releaseName(arch));
}

async function fetchArchive({ url, sha256 }: RuntimeSource, folder: string): Promise<string> {
  const archive = join(folder, 'node.tar.gz');
  const hash = createHash('sha256');
  try {
    const { ok, status, headers, body } = await fetch(url);
    if (!ok || body === null) throw new Error(`the server returned HTTP ${status}`);
    const sizeBytes = Number(headers.get('content-length'));
    const show = sizeBytes > 0 ? progressLine(sizeBytes, io().stderr) : undefined;
    let doneBytes = 0;
    const watched = async function* (chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
      for await (const chunk of chunks) {
        hash.update(chunk);
        doneBytes += chunk.byteLength;
        show?.('downloading Node.js', doneBytes);
        yield chunk;
      }
    };
    await pipeline(body, watched, createWriteStream(archive));
  } catch (cause) {
    throw new LatticeError('RUNTIME_UNAVAILABLE', `${url}: ${fetchFaultOf(cause)}.`, { cause });
  }
  if (hash.digest('hex') === sha256) return archive;
  throw new LatticeError(
    'RUNTIME_UNAVAILABLE',
    `The download from ${url} does not match the Node.js release checksum.`,
  );
}

async function checkBinary(path: string): Promise<void> {
  const header = Buffer.alloc(MACHINE_OFFSET + 2);
  try {
    const file = await open(path);
    await file.read(header, 0, header.length, 0).finally(() => file.close());
  } catch (cause) {
    throw new LatticeError('USAGE', `--node-binary: ${messageOf(cause)}.`, { cause });
  }
  if (!header.subarray(0, ELF.length).equals(ELF) || header.readUInt16LE(MACHINE_OFFSET) !== AARCH64) {
    throw new LatticeError('USAGE', `--node-binary: ${path} is not a Linux executable for 64-bit ARM.`);
  }
}

async function gzipped(path: string, to: string): Promise<string> {
  await pipeline(createReadStream(path), createGzip(), createWriteStream(to));
  return to;
}

async function withFolder<T>(cacheDir: string, work: (folder: string) => Promise<T>): Promise<T> {
  await mkdir(cacheDir, { recursive: true });
  const folder = await mkdtemp(join(cacheDir, 'new-'));
  try {
    return await work(folder);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
