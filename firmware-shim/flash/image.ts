import { execFile, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { open, readFile, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import type { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { promisify } from 'node:util';
import yauzl from 'yauzl';
import { decoderOf } from '../../core/base/bytes/index.ts';
import { errnoOf, LatticeError, messageOf } from '../../core/base/errors/index.ts';

export interface Image {
  name: string;
  /** Uncompressed size. */
  sizeBytes: number;
  /** Streams the uncompressed bytes from the start. Rejects with IMAGE_UNUSABLE if the image is damaged. */
  chunks(): AsyncIterable<Buffer>;
}

const XZ_MAGIC = Buffer.from([0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00]);
const ZIP_MAGIC = Buffer.from('PK\x03\x04', 'latin1');
const CHUNK_BYTES = 1024 * 1024;

/** Detects the format by magic number, not by file name. Rejects with IMAGE_UNUSABLE. */
export async function openImage(path: string): Promise<Image> {
  const name = basename(path);
  try {
    const magic = await firstBytes(path, XZ_MAGIC.length);
    if (magic.equals(XZ_MAGIC)) return { name, sizeBytes: await xzSize(path), chunks: () => xzChunks(path) };
    if (magic.subarray(0, ZIP_MAGIC.length).equals(ZIP_MAGIC)) return { name, ...(await zipImage(path)) };
    const { size } = await stat(path);
    return { name, sizeBytes: size, chunks: () => createReadStream(path, { highWaterMark: CHUNK_BYTES }) };
  } catch (cause) {
    if (cause instanceof LatticeError) throw cause;
    const needsXz = errnoOf(cause) === 'ENOENT' && messageOf(cause).startsWith('spawn xz');
    const reason = needsXz ? 'xz is not installed (package xz-utils)' : messageOf(cause).trim();
    throw new LatticeError('IMAGE_UNUSABLE', `${path}: ${reason}.`, { cause });
  }
}

/**
 * Checks the downloaded file against the given digest or `IMAGE.sha256`. Resolves with the source used, or undefined if there is
 * none. Rejects with IMAGE_UNUSABLE.
 */
export async function checkDigest(path: string, given?: string): Promise<'given' | 'beside' | undefined> {
  const beside = given === undefined ? await readFile(`${path}.sha256`).catch(() => undefined) : undefined;
  // Only the digest is used, so the file name after it may be in any encoding.
  const wanted = (given ?? (beside && decoderOf(beside, 'utf-8', false).decode(beside)))
    ?.trim()
    .split(/\s/)[0]
    ?.toLowerCase();
  if (wanted === undefined) return undefined;
  if (wanted === '') throw new LatticeError('IMAGE_UNUSABLE', `The checksum for ${path} is empty.`);
  const hash = createHash('sha256');
  await pipeline(createReadStream(path, { highWaterMark: CHUNK_BYTES }), hash);
  const found = hash.digest('hex');
  if (found !== wanted) {
    throw new LatticeError('IMAGE_UNUSABLE', `${path} has SHA-256 ${found}, expected ${wanted}.`);
  }
  return given === undefined ? 'beside' : 'given';
}

async function firstBytes(path: string, length: number): Promise<Buffer> {
  const file = await open(path);
  try {
    const buffer = Buffer.alloc(length);
    await file.read(buffer, 0, length, 0);
    return buffer;
  } finally {
    await file.close();
  }
}

async function xzSize(path: string): Promise<number> {
  const { stdout } = await promisify(execFile)('xz', ['--robot', '--list', path]);
  // Columns: totals, streams, blocks, compressed bytes, uncompressed bytes. See xz(1), "Robot mode".
  const totals = stdout.split('\n').find((line) => line.startsWith('totals'));
  return Number(totals?.split('\t')[4]);
}

async function* xzChunks(path: string): AsyncGenerator<Buffer> {
  const child = spawn('xz', ['--decompress', '--stdout', path], { stdio: ['ignore', 'pipe', 'ignore'] });
  const ended = once(child, 'close');
  try {
    yield* child.stdout;
    const [code] = await ended;
    if (code !== 0) throw new LatticeError('IMAGE_UNUSABLE', `${path} is corrupt: xz exited with ${code}.`);
  } finally {
    child.kill();
  }
}

async function zipImage(path: string): Promise<Omit<Image, 'name'>> {
  const entryOf = async (zip: yauzl.ZipFile): Promise<yauzl.Entry> => {
    const found = new Promise<yauzl.Entry>((resolve, reject) => {
      zip.on('entry', (entry: yauzl.Entry) => {
        if (entry.fileName.endsWith('.img')) resolve(entry);
        else zip.readEntry();
      });
      zip.on('end', () => reject(new LatticeError('IMAGE_UNUSABLE', `${path} contains no .img file.`)));
      zip.on('error', reject);
    });
    zip.readEntry();
    return found;
  };
  const openZip = (): Promise<yauzl.ZipFile> =>
    promisify<string, yauzl.Options, yauzl.ZipFile>(yauzl.open)(path, { lazyEntries: true, autoClose: false });
  const zip = await openZip();
  const { uncompressedSize } = await entryOf(zip).finally(() => zip.close());
  return {
    sizeBytes: uncompressedSize,
    async *chunks() {
      const again = await openZip();
      try {
        const entry = await entryOf(again);
        yield* await new Promise<Readable>((resolve, reject) => {
          again.openReadStream(entry, (error, stream) => (error ? reject(error) : resolve(stream as Readable)));
        });
      } catch (cause) {
        if (cause instanceof LatticeError) throw cause;
        throw new LatticeError('IMAGE_UNUSABLE', `${path} is corrupt: ${messageOf(cause)}.`, { cause });
      } finally {
        again.close();
      }
    },
  };
}
