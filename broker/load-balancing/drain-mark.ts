import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errnoOf } from '../../core/base/errors/index.ts';
import { writeFileAtomic } from '../../core/base/files/index.ts';
import { serial } from '../../core/base/structures/index.ts';

/** A marker file that keeps a broker draining across restarts. */
export class DrainMark {
  readonly #path: string;
  /** Serializes writes, so that the last one wins. */
  readonly #writing = serial();

  constructor(directory: string) {
    this.#path = join(directory, 'draining');
  }

  async isSet(): Promise<boolean> {
    try {
      await readFile(this.#path);
      return true;
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return false;
      throw error;
    }
  }

  /** Resolves once on disk. */
  set(isDraining: boolean): Promise<void> {
    const write = (): Promise<void> =>
      isDraining
        ? writeFileAtomic(this.#path, 'lattice drain --undo takes this away\n')
        : rm(this.#path, { force: true });
    return this.#writing(write);
  }
}
