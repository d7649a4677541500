import { cpSync, promises } from 'node:fs';
import { join, relative } from 'node:path';
import { scratchFolder } from '../core/base/wal/support.ts';
import { Patches } from './in-process/patches.ts';

export interface Cut {
  at: string;
  folder: string;
}

/** Copies `folder` as a power cut would leave it before and after each write of `work`, and of the file `alsoAt` elsewhere. */
export async function cutsOf(folder: string, work: () => Promise<unknown>, alsoAt?: string): Promise<Cut[]> {
  const [cuts, patches, copies] = [[] as Cut[], new Patches(), await scratchFolder()];
  const cut = (when: string, path: string): void => {
    if (!path.startsWith(folder) && path !== alsoAt) return;
    const copy = join(copies, String(cuts.length));
    cpSync(folder, copy, { recursive: true });
    cuts.push({ at: `${when} ${relative(folder, path)}`, folder: copy });
  };
  for (const name of ['rename', 'unlink'] as const) {
    const original = promises[name] as (...paths: string[]) => Promise<void>;
    patches.assign<object>(promises, {
      async [name](...paths: string[]) {
        cut(`before ${name}`, paths.at(-1)!);
        await original(...paths);
        cut(`after ${name}`, paths.at(-1)!);
      },
    });
  }
  await work().finally(() => patches.undo());
  return cuts;
}
