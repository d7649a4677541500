import type { Chunk } from '../codec/index.ts';
import type { ChunkFile } from './file.ts';

/** An upper bound on the chunks in a file, used to combine a file id and a chunk index into one cache key. */
const CHUNKS_PER_FILE = 2 ** 24;

/** An LRU cache of decoded chunks. */
export class ChunkCache {
  readonly #bytesMax: number;
  readonly #chunks = new Map<number, { chunk: Chunk; bytes: number; isUsed: boolean }>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  read(file: ChunkFile, at: number): Chunk | undefined {
    // A cached copy of a damaged chunk would hide the loss from a comparison, but only until it is evicted.
    if (file.damaged.has(at)) return undefined;
    const key = file.id * CHUNKS_PER_FILE + at;
    const known = this.#chunks.get(key);
    if (known !== undefined) {
      this.#chunks.delete(key);
      this.#chunks.set(key, known);
      known.isUsed = true;
      return known.chunk;
    }
    const chunk = file.read(at);
    if (chunk === undefined) return undefined;
    this.#chunks.set(key, { chunk, bytes: 0, isUsed: true });
    chunk.onDecoded = () => this.#account(key);
    this.#account(key);
    return chunk;
  }

  /** Counts a chunk at its present size, and evicts others to make room. */
  #account(key: number): void {
    const grown = this.#chunks.get(key);
    if (grown === undefined) return;
    this.#bytes += grown.chunk.bytes - grown.bytes;
    grown.bytes = grown.chunk.bytes;
    for (const [oldest, entry] of this.#chunks) {
      if (this.#bytes <= this.#bytesMax) break;
      if (oldest === key) continue;
      this.#chunks.delete(oldest);
      this.#bytes -= entry.bytes;
    }
  }

  /** Drops the chunks that were not read since the last call. */
  dropIdle(): void {
    for (const [key, entry] of this.#chunks) {
      if (!entry.isUsed && this.#chunks.delete(key)) this.#bytes -= entry.bytes;
      entry.isUsed = false;
    }
  }

  forget(file: ChunkFile): void {
    for (const [key, entry] of this.#chunks) {
      if (Math.floor(key / CHUNKS_PER_FILE) !== file.id) continue;
      this.#chunks.delete(key);
      this.#bytes -= entry.bytes;
    }
  }
}
