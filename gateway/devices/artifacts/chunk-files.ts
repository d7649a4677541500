import { open, readdir, readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf, LatticeError } from '../../../core/base/errors/index.ts';
import {
  assertRoom,
  decryptBytes,
  encryptBytes,
  freeBytesOf,
  keyFor,
  makePrivateDirectory,
  removeIfThere,
  syncDirectory,
} from '../../../core/base/files/index.ts';
import { chunkHash } from '../../../core/device/artifacts/index.ts';

const CHUNK_NAME = /^[0-9a-f]{64}$/;

export interface ChunkFilesOptions {
  directory: string;
  /** At the limit, new chunks are refused, since a stored chunk may be the last copy. */
  bytesMax: number;
  /** Disk space to leave free. Default: none. */
  keepBytes?: number | undefined;
  /** Awaited before a damaged chunk is deleted. */
  onDamaged?: () => Promise<void>;
}

/** One gateway's chunks, each in a file named by its hash. */
export class ChunkFiles {
  readonly #options: ChunkFilesOptions;
  readonly #sizes: Map<string, number>;
  readonly #writing = new Map<string, Promise<void>>();
  #bytes: number;
  readonly counters = { written: 0, damaged: 0, refusedFull: 0 };

  private constructor(options: ChunkFilesOptions, sizes: Map<string, number>) {
    this.#options = options;
    this.#sizes = sizes;
    this.#bytes = [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  static async open(options: ChunkFilesOptions): Promise<ChunkFiles> {
    const { directory } = options;
    await makePrivateDirectory(directory);
    const sizes = new Map<string, number>();
    for (const name of await readdir(directory)) {
      // Deletes temporary files left by an interrupted write.
      if (name.endsWith('.tmp')) await removeIfThere(join(directory, name));
      else if (CHUNK_NAME.test(name)) sizes.set(name, (await stat(join(directory, name))).size);
    }
    return new ChunkFiles(options, sizes);
  }

  get bytes(): number {
    return this.#bytes;
  }

  get count(): number {
    return this.#sizes.size;
  }

  has(chunk: string): boolean {
    return this.#sizes.has(chunk);
  }

  names(): string[] {
    return [...this.#sizes.keys()];
  }

  /** Undefined for a missing chunk. A damaged chunk is counted and deleted. */
  async read(chunk: string): Promise<Buffer | undefined> {
    if (!this.has(chunk)) return undefined;
    const path = this.#pathOf(chunk);
    try {
      const stored = await readFile(path);
      // Checks the hash before trying to decrypt, because an artifact's own content can look like an encrypted file.
      if (chunkHash(stored) === chunk) return stored;
      const bytes = decryptBytes(stored, () => keyFor(path), path);
      if (chunkHash(bytes) === chunk) return bytes;
    } catch (error) {
      if (!['ENOENT', 'EIO', 'DATA_DAMAGED'].includes(errnoOf(error) ?? '')) throw error;
    }
    // Reports damage only if the chunk was not deliberately removed during the read.
    if (this.has(chunk)) {
      this.counters.damaged++;
      await this.#options.onDamaged?.();
    }
    await this.remove(chunk);
    return undefined;
  }

  /** Resolves once the chunk is durable. Rejects with ARTIFACT_INVALID, ARTIFACT_STORE_FULL or a disk error. */
  async write(chunk: string, bytes: Uint8Array): Promise<void> {
    if (chunkHash(bytes) !== chunk)
      throw new LatticeError('ARTIFACT_INVALID', `The data does not match the chunk hash ${chunk}.`);
    if (this.has(chunk)) return;
    const underWay = this.#writing.getOrInsertComputed(chunk, () =>
      this.#write(chunk, bytes).finally(() => this.#writing.delete(chunk)),
    );
    await underWay;
  }

  async remove(chunk: string): Promise<void> {
    this.#bytes -= this.#sizes.get(chunk) ?? 0;
    this.#sizes.delete(chunk);
    await removeIfThere(this.#pathOf(chunk));
  }

  async #write(chunk: string, plain: Uint8Array): Promise<void> {
    const { directory, bytesMax, keepBytes } = this.#options;
    const key = keyFor(directory);
    const bytes = key === undefined ? plain : encryptBytes(key, plain);
    if (this.#bytes + bytes.length > bytesMax) {
      this.counters.refusedFull++;
      throw new LatticeError('ARTIFACT_STORE_FULL', `${this.#bytes} of ${bytesMax} bytes are in use.`);
    }
    this.#bytes += bytes.length;
    const path = this.#pathOf(chunk);
    try {
      if (keepBytes) assertRoom(directory, await freeBytesOf(directory), bytes.length, keepBytes);
      const file = await open(`${path}.tmp`, 'w', 0o600);
      try {
        await file.writeFile(bytes);
        await file.datasync();
      } finally {
        await file.close();
      }
      await rename(`${path}.tmp`, path);
      await syncDirectory(directory);
    } catch (error) {
      this.#bytes -= bytes.length;
      await removeIfThere(`${path}.tmp`).catch(() => {});
      throw error;
    }
    this.#sizes.set(chunk, bytes.length);
    this.counters.written++;
  }

  #pathOf(chunk: string): string {
    return join(this.#options.directory, chunk);
  }
}
