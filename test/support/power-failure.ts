import promises from 'node:fs/promises';
import { Patches } from './in-process/patches.ts';

/** Runs `work`, in which the first write of the file at `path` throws, just before or just after the new content is on disk. */
export async function interruptedAt<T>(when: 'before' | 'after', path: string, work: () => Promise<T>): Promise<T> {
  const [patches, { rename }] = [new Patches(), promises];
  let hasFailed = false;
  patches.assign(promises, {
    async rename(from, to) {
      if (to !== path || hasFailed) return rename(from, to);
      hasFailed = true;
      if (when === 'after') await rename(from, to);
      throw new Error('power failure');
    },
  });
  return work().finally(() => patches.undo());
}
