import { readFile, writeFile } from 'node:fs/promises';
import { nodeSlotFs, type SlotFs } from '../../../firmware-shim/updates/slot-fs.ts';

/** Skips syncs, for tests without power cuts. */
export const quickFs: SlotFs = { ...nodeSlotFs, async sync() {}, async syncDirectory() {} };

/** Thrown when the simulated power fails. */
export class PowerCut extends Error {}

/**
 * A real file system that loses power after `stepsMax` steps. Unsynced files keep half their bytes, and the interrupted step is
 * half done where possible.
 */
export function cuttingFs(stepsMax: number): { fs: SlotFs; steps: () => number } {
  let steps = 0;
  const unsynced = new Set<string>();
  const cut = async (): Promise<never> => {
    for (const path of unsynced) {
      const bytes = await readFile(path).catch(() => Buffer.alloc(0));
      await writeFile(path, bytes.subarray(0, bytes.length / 2));
    }
    unsynced.clear();
    throw new PowerCut();
  };
  const step = async (): Promise<void> => {
    if (steps >= stepsMax) await cut();
    steps++;
  };
  const fs: SlotFs = {
    ...quickFs,
    async write(path, bytes) {
      await step();
      unsynced.add(path);
      await nodeSlotFs.write(path, bytes);
    },
    async append(path, bytes) {
      await step();
      unsynced.add(path);
      await nodeSlotFs.append(path, bytes);
    },
    async truncate(path, bytes) {
      await step();
      await nodeSlotFs.truncate(path, bytes);
    },
    async sync(path) {
      await step();
      unsynced.delete(path);
    },
    async rename(from, to) {
      await step();
      await nodeSlotFs.rename(from, to);
      if (unsynced.delete(from)) unsynced.add(to);
    },
    async link(target, path) {
      await step();
      await nodeSlotFs.link(target, path);
    },
    async remove(path) {
      await step();
      await nodeSlotFs.remove(path);
      unsynced.delete(path);
    },
    async syncDirectory() {
      await step();
    },
  };
  return { fs, steps: () => steps };
}
