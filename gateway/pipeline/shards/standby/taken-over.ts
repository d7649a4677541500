import { readFile } from 'node:fs/promises';
import { z } from 'zod';
import { tryParseJson } from '../../../../core/bytes/index.ts';
import { writeFileAtomic } from '../../../../core/files/index.ts';

const takenSchema = z.array(z.tuple([z.int().min(0).max(63), z.int().min(0)]));

/**
 * Up to where the messages of each shard have gone into the own buffer. What another shard keeps in front of them keeps them on the disk for longer,
 * and those without a number would be taken again with each restart, and each time that the shard comes back.
 */
export class TakenOver {
  readonly #path: string | undefined;
  readonly #below: Map<number, number>;

  /** Without a path it is forgotten with the process. */
  constructor(path?: string, below: Iterable<readonly [number, number]> = []) {
    this.#path = path;
    this.#below = new Map(below);
  }

  /** `nextPosition`: of the log; positions beyond it are given again. What cannot be read is taken once more. */
  static async load(path: string, nextPosition: number): Promise<TakenOver> {
    const text = await readFile(path, 'utf8').catch(() => '[]');
    const known = tryParseJson(text, takenSchema) ?? [];
    return new TakenOver(
      path,
      known.map(([shard, below]) => [shard, Math.min(below, nextPosition)]),
    );
  }

  has(shard: number, position: number): boolean {
    return position < (this.#below.get(shard) ?? 0);
  }

  /** Resolves when it is on the disk, or the disk does not take it: it only spares work. */
  async note(shards: Iterable<number>, below: number): Promise<void> {
    for (const shard of shards) this.#below.set(shard, below);
    if (this.#path !== undefined) await writeFileAtomic(this.#path, JSON.stringify([...this.#below])).catch(() => {});
  }
}
