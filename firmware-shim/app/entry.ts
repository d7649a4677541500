import { execFile } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { readFile, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { z } from 'zod';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { LatticeError } from '../../core/base/errors/index.ts';
import { unpackApp } from '../../core/device/apps/index.ts';

export interface Entry {
  /** The program's module, as an absolute path. */
  file: string;
  /** The folder that file names in messages are relative to. */
  root: string;
}

/** Throws CONFIG_UNREADABLE. */
export function localEntry(path: string): Entry {
  const remedy = 'Check the path. `lattice sim --init` writes an example.';
  if (!existsSync(path)) throw new LatticeError('CONFIG_UNREADABLE', `${path} does not exist.`, { remedy });
  const file = realpathSync(path);
  return { file, root: dirname(file) };
}

const markerSchema = z.object({ of: z.string(), entry: z.string().optional() });

/** Unpacks an archive into `folder`, unless it is there already. Undefined if it has no program. Rejects as unpackApp does. */
export async function unpacked(
  archive: string,
  version: number,
  folder: string,
  signal: AbortSignal,
): Promise<Entry | undefined> {
  const [markerFile, of] = [`${folder}.json`, `${version} ${(await stat(archive)).mtimeMs}`];
  let marker = tryParseJson(await readFile(markerFile).catch(() => Buffer.alloc(0)), markerSchema);
  if (marker?.of !== of) {
    for (const path of [markerFile, folder]) await rm(path, { recursive: true, force: true });
    marker = { of, entry: await unpackApp(archive, folder, signal) };
    // The marker must not reach the disk before the files. One sync is much faster than one for each; if it fails, the next start unpacks again.
    await promisify(execFile)('sync', ['-f', archive])
      .then(() => writeFile(markerFile, JSON.stringify(marker)))
      .catch(() => {});
  }
  if (marker.entry === undefined) return undefined;
  const root = await realpath(folder);
  return { root, file: join(root, marker.entry) };
}
